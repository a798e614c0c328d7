// Runs every built-in scenario briefly with three seeds, using the compiled code, and prints the trace
// digests as JSON. It imports no Node module, so any JavaScript engine that has a `process` global can run
// it.

/**
 * The path is computed, so that the type check does not need the compiled code.
 * @param {string} path
 */
const compiled = (path) => import(`../dist/${path}.js`);
/** @type {typeof import('../scenarios/catalogue.ts')} */
const { allScenarios } = await compiled('scenarios/catalogue');
/** @type {typeof import('../sim/run/run.ts')} */
const { runScenario } = await compiled('sim/run/run');

/** @param {{ machines: object }} scenario */
const short = ({ machines }) => ({ members: 3, clients: 3, durationMs: 'etcd' in machines ? 6000 : 15_000 });
/** @type {Record<string, string[]>} */
const digests = {};
for (const scenario of allScenarios) {
  digests[scenario.name] = ['1', '2', '3'].map(
    (seed) => runScenario({ scenario, seed, ...short(scenario) }).info.digest,
  );
}
process.stdout.write(`${JSON.stringify(digests)}\n`);
