/** The strategies that inject `preempt` faults by default. They run alongside the scenario's nemesis. */
import { durationMsMax } from '../../../core/limits.ts';
import type { Nemesis } from '../../faults/nemesis.ts';
import { targetsOf } from '../../faults/strategies/default_nemesis.ts';
import type { Strategy } from '../../faults/strategy.ts';
import type { WorkloadContext } from '../../run/workload/workload_program.ts';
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
export function preemptionStrategies(
  nemesis: Nemesis,
  machines: readonly number[],
  isTarget = (_machine: number) => true,
): Strategy[] {
  const row = { name: 'preemption', families: ['preemption'], isDrawn: nemesis.random.chance(3, 4) };
  return machines.map((machine) => ({
    ...row,
    *run() {
      if (isTarget(machine)) yield* preemptRepeatedly(nemesis, machine);
    },
  }));
}

/** Returns the same rows for the default nemesis, which stalls only its targets. */
export function defaultPreemptionStrategies(nemesis: Nemesis, machines: readonly number[]): Strategy[] {
  const isTarget = (machine: number): boolean =>
    targetsOf(nemesis, nemesis.internals.strategies.selection).generic.includes(machine);
  return preemptionStrategies(nemesis, machines, isTarget).map((row) => ({ ...row, isDefault: true }));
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

/** This is enough to reorder goroutines. */
const reordering = { oneIn: 1, stallMs: 0.05 };
/**
 * The stalls of the seeds from 1 on, which then repeat. They grow, so that a test's first failing seed is
 * likely to have the mildest stalls that fail it. A large test would time out if all its lines stalled for
 * long, and a small one would rarely stall if only a few did.
 */
const testIntensities = [
  null,
  reordering,
  { oneIn: 1, stallMs: 2 },
  { oneIn: 100, stallMs: 150 },
  { oneIn: 10, stallMs: 20 },
  { oneIn: 1, stallMs: 20 },
  { oneIn: 10, stallMs: 150 },
  { oneIn: 1, stallMs: 150 },
];

/**
 * Preempts the Go tests on all clients from their start. It has no family, so it also applies without faults.
 * Only then are flaky tests the subject, and stalls may be long. They spare the tests' timeouts, unless
 * `allowsOverruns` is set.
 */
export function testPreemptionStrategies(
  nemesis: Nemesis,
  { seed, settings }: WorkloadContext,
  allowsOverruns: boolean,
): Strategy[] {
  function* run(): Script {
    const rung = testIntensities[(Number(seed) - 1) % testIntensities.length];
    const own = rung === undefined ? nemesis.random.pick(testIntensities) : rung;
    const intensity = settings.injectsFaults ? reordering : own;
    for (const client of nemesis.clientMachines)
      if (intensity !== null)
        nemesis.preempt(client, {
          ...intensity,
          decays: true,
          ...(!allowsOverruns && { sparesTimeouts: true }),
          forMs: durationMsMax,
        });
    yield* [];
  }
  return [{ name: 'preemption', isDrawn: true, isDefault: true, run }];
}
