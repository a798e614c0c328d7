// The first import of each bundled entry point of the library. It throws, because the process is the user's.
import { oldNodeMessage } from '../cli/node_version.mjs';

if (oldNodeMessage !== undefined) throw new Error(oldNodeMessage);
