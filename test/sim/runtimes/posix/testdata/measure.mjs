// `node measure.mjs SEED...`: runs the lost-update example with a Redis next to it, under the default faults.
// Prints one line of JSON for each run.
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { node, postgres, redis, run, scenario } from 'detcd';

const example = '../../../../../examples/lost-update';
const env = { DATABASE_URL: 'postgres://postgres@db/postgres' };
const tickets = scenario({
  machines: {
    db: postgres({ setup: `${example}/schema.sql` }),
    cache: redis({ replicas: 1 }),
    api: node(`${example}/tickets.ts`, { count: 2, env }),
  },
  durationMs: 5000,
  recoveryMs: 0,
});

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc');

for (const [index, seed] of process.argv.slice(2).entries()) {
  const { digest, violations } = run(tickets, { seed: Number(seed) });
  // A full collection is slow, so only every 20th line has the memory.
  const isMeasured = index % 20 === 19;
  if (isMeasured) collectGarbage();
  const { rss, heapUsed } = isMeasured ? process.memoryUsage() : {};
  const failures = violations.map(({ id }) => id);
  process.stdout.write(`${JSON.stringify({ digest, failures, rss, heapUsed })}\n`);
}
