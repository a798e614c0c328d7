/** The strategy that injects `preempt` faults by default. It runs alongside the scenario's nemesis. */
import type { Nemesis } from '../../faults/nemesis.ts';
import type { Strategy } from '../../faults/strategy.ts';
import type { Script } from '../../world/script.ts';

/**
 * Short stalls reorder goroutines. Long ones let a timer fire, a sync complete or a message arrive while a
 * goroutine is between two steps. The longer they are, the rarer they must be for the program to make
 * progress.
 */
const intensities = [
  { oneIn: 4, stallMs: 0.2 },
  { oneIn: 8, stallMs: 2 },
  { oneIn: 30, stallMs: 15 },
  { oneIn: 30, stallMs: 15 },
  { oneIn: 300, stallMs: 100 },
] as const;

/** Preempts the goroutines of these machines for most of the fault phase, in three seeds out of four. */
export function preemptionStrategies(nemesis: Nemesis, machines: readonly number[]): Strategy[] {
  const row = { name: 'preemption', families: ['preemption'], isDrawn: nemesis.random.chance(3, 4) };
  return machines.map((machine) => ({ ...row, run: () => preemptRepeatedly(nemesis, machine) }));
}

function* preemptRepeatedly(nemesis: Nemesis, machine: number): Script {
  const { random } = nemesis;
  for (;;) {
    yield* nemesis.sleepBetween(1, 500);
    const forMs = random.between(1000, 5000);
    if (nemesis.isUp(machine)) nemesis.preempt(machine, { ...random.pick(intensities), forMs });
    yield* nemesis.sleep(nemesis.isUp(machine) ? forMs : 0);
  }
}
