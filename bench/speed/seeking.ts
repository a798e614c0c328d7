import { nsPerMs } from '../../core/limits.ts';
import type { EtcdScenario } from '../../sim/services/etcd/service.ts';
import { Keyframes } from '../../sim/search/keyframes.ts';
import { cpuSecondsOf, type Figure } from './measure.ts';

const seeks = 50;

/**
 * Measures the time to seek to points across a run. Between seeks, `refill` rebuilds the paused copies of the
 * simulation, which is not timed. The slowest seek is one that triggers a full GC.
 */
export function benchSeeking(scenario: EtcdScenario): Figure[] {
  const keyframes = new Keyframes({ scenario, seed: '1' }, { clock: () => performance.now() });
  while (keyframes.refill());
  const megabytes = (process.memoryUsage().heapUsed + process.memoryUsage().arrayBuffers) / 1e6;
  const found = Array.from({ length: seeks }, (_, i) => {
    // Visit every part of the run once, in scattered order: 21 and 50 are coprime.
    const atMs = (((i * 21) % seeks) + 0.5) * (scenario.durationMs / seeks);
    const ms = 1000 * cpuSecondsOf(() => void keyframes.seek(atMs * nsPerMs));
    while (keyframes.refill());
    return ms;
  }).toSorted((a, b) => a - b);
  const name = `seeking anywhere in ${scenario.durationMs / 1000} s of that`;
  return [
    {
      name: `${name}, the slowest of ${seeks}`,
      unit: 'CPU ms',
      value: found.at(-1) ?? 0,
      target: 100,
      lower: true,
    },
    { name: `${name}, the median`, unit: 'CPU ms', value: found[seeks >> 1] ?? 0 },
    { name: `the ${keyframes.copyCount} worlds for that`, unit: 'MB', value: megabytes },
  ];
}
