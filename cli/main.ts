import { afterOutput } from '../core/host/printing.ts';
import { warnOfUntestedNode } from '../sim/runtimes/node/versions.ts';
import { runCommandLine } from './command_line.ts';

// The reader of a pipe may exit early, as `| head` does. That is not an error.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') throw error;
  process.exit();
});
warnOfUntestedNode();
process.exitCode = await runCommandLine(process.argv.slice(2));

// A scenario file may import a module that listens or sets an interval, which would keep this process alive.
const exitDelayMs = 1000;
setTimeout(() => afterOutput(() => process.exit()), exitDelayMs).unref();
