// Ends a command with a usage error if Node is too old. It must run before any TypeScript is loaded.
import { oldNodeMessage } from './node_version.mjs';

if (oldNodeMessage !== undefined) {
  process.stderr.write(`${oldNodeMessage}\n`);
  process.exit(2);
}
