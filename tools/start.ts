// `npm start [-- [SCENARIO] OPTIONS]`: installs, builds and runs one chaos scenario. The arguments go to
// `detcd run`, which builds the report's page after it has printed the verdict.
import { build } from './build_targets.ts';
import { root, run } from './setup.ts';

await build('quick-program');
const given = process.argv.slice(2);
const namesScenario = given.length > 0 && !given[0]?.startsWith('-');
const args = namesScenario ? given : ['leader-failover', ...given];
run(process.execPath, [`${root}/cli/detcd.mjs`, 'run', ...args], { cwd: process.cwd() });
if (given.length === 0)
  process.stdout.write(`
Open the report in a browser to follow the elections. Then try:
  npm run example        finds a race in a Node service
  npx detcd list         lists the other scenarios
  npx detcd view --home  opens the lessons and a live cluster
`);
