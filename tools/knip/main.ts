// Part of `npm run lint`: fails if nothing uses a file, an export or a dependency. A second pass leaves out the tests
// and the tools, and so finds the product's code that only they use. If a test must call such code, because it needs
// a module's private state, tag it `@internal`.
import { join } from 'node:path';
import { install, run } from '../setup.ts';

const folder = import.meta.dirname;
install(folder);
const knip = [
  join(folder, 'node_modules/knip/bin/knip.js'),
  '--config',
  'tools/knip/knip.jsonc',
  '--no-progress',
];
run(process.execPath, knip);
run(process.execPath, [...knip, '--production']);
