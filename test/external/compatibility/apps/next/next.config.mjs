import { resolve } from 'node:path';

// The app is built in test/external/compatibility/dist/next, two levels below its node_modules.
export default { output: 'standalone', outputFileTracingRoot: resolve('../..') };
