/** Runs rows natively, and prints their trials as JSON. main.ts starts it, for partitions under `unshare`. */
import { experiments, isPartition, streamExperiments, type Trial } from './experiments.ts';
import { startLoopback } from './firewall.ts';
import { measureNative, measureNativeStreams } from './native.ts';

const clustersAtOnce = 5;

const [etcd = '', client = '', trials, ...names] = process.argv.slice(2);
const waiting = [...experiments, ...streamExperiments].filter(({ name }) => names.includes(name));
if (waiting.some(isPartition)) startLoopback();

const results: Record<string, Trial[]> = {};
async function runWaiting(): Promise<void> {
  for (let row = waiting.shift(); row !== undefined; row = waiting.shift())
    results[row.name] = await ('clients' in row
      ? measureNativeStreams(row, Number(trials), { etcd, client })
      : measureNative(row, Number(trials), { etcd, client }));
}
// The clusters mostly wait, so a few share the machine.
await Promise.all(Array.from({ length: clustersAtOnce }, runWaiting));
process.stdout.write(JSON.stringify(results));
