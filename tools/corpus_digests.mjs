// Runs every built-in scenario briefly with three seeds, using the compiled code, and prints the trace
// digests as JSON. It imports no Node module, so any JavaScript engine that has a `process` global can run
// it.
import { allScenarios } from '../dist/scenarios/catalogue.js';
import { runScenario } from '../dist/sim/run/run.js';

const short = ({ machines }) => ({ members: 3, clients: 3, durationMs: 'etcd' in machines ? 6000 : 15_000 });
const digests = {};
for (const scenario of allScenarios) {
  digests[scenario.name] = ['1', '2', '3'].map(
    (seed) => runScenario({ scenario, seed, ...short(scenario) }).info.digest,
  );
}
process.stdout.write(`${JSON.stringify(digests)}\n`);
