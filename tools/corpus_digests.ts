// Runs every built-in scenario briefly with three seeds, and prints the trace digests as JSON. It imports no
// Node module, so any engine that runs TypeScript and has a `process` global can run it.
import { allScenarios } from '../scenarios/catalogue.ts';
import { runScenario } from '../sim/run/run.ts';

// The engine stands for a browser's, which has no modules of Node. Bun walks its whole heap for each reading
// of `node:v8`'s statistics, so the memory gauge would take most of the time.
Reflect.set(process, 'getBuiltinModule', undefined);

const short = ({ machines }: { machines: object }) => ({
  members: 3,
  clients: 3,
  durationMs: 'etcd' in machines ? 6000 : 15_000,
});
const digests: Record<string, string[]> = {};
for (const scenario of allScenarios) {
  digests[scenario.name] = ['1', '2', '3'].map(
    (seed) => runScenario({ scenario, seed, ...short(scenario) }).info.digest,
  );
}
process.stdout.write(`${JSON.stringify(digests)}\n`);
