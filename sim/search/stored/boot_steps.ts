/**
 * Adapts stored fault steps for use in a nemesis script. The steps count their waits from time 0, but a
 * script starts only after the boot and setup phases. So the waiting that falls into the boot must go.
 *
 * An `until` step waits for the `nth` I/O boundary that matches its anchor, such as "n1 writes to wal/".
 */
import { nsPerMs } from '../../../core/limits.ts';
import { type Anchor, type FaultStep, hasKindAndText, hasTarget } from '../../faults/steps.ts';
import { openRun, type RunRequest } from '../../run/run.ts';
import type { Boundary } from '../../world/boundaries.ts';

interface TimedBoundary extends Boundary {
  readonly name: string;
  readonly atNs: number;
}

/**
 * Returns the steps without the waits, or the parts of a wait, that pass before a script starts. After a boot
 * of 300 ms, "sleep 1000 ms, kill" becomes "sleep 700 ms, kill". Unless `isExact`, a sleep that was rounded
 * for readers stays round.
 */
export function fromNemesisStart(
  base: RunRequest,
  steps: readonly FaultStep[],
  isExact = false,
): readonly FaultStep[] {
  const boot = observeBoot(base);
  const isBootInstant = boot.endNs === 0;
  if (isBootInstant) return steps;
  // These steps only name the leader. They take no time, and later faults need them.
  const leaderSteps: FaultStep[] = [];
  for (const [index, step] of steps.entries()) {
    if ('leader' in step) {
      leaderSteps.push(step);
      continue;
    }
    const partAfterBoot = boot.consume(step, isExact);
    // A step that ends during the boot gives null, and is dropped. The script starts with the first other.
    if (partAfterBoot !== null) return [...leaderSteps, partAfterBoot, ...steps.slice(index + 1)];
  }
  return leaderSteps;
}

/** The part of a recorded boot that no step has waited for yet. */
class RemainingBoot {
  /** The time at which a script starts. */
  readonly endNs: number;
  private nowNs = 0;
  private boundaries: readonly TimedBoundary[];

  constructor(boundaries: readonly TimedBoundary[], endNs: number) {
    this.boundaries = boundaries;
    this.endNs = endNs;
  }

  /** Advances past a step that ends during the boot, and returns null. Else returns the rest of the step. */
  consume(step: FaultStep, isExact: boolean): FaultStep | null {
    if ('sleepMs' in step) return this.consumeSleep(step.sleepMs, isExact);
    // A fault is kept whole, and so lands when the script starts.
    return 'until' in step ? this.consumeWait(step.until) : step;
  }

  /** Returns the part of a sleep that outlasts the boot. If none does, advances to the sleep's end. */
  private consumeSleep(durationMs: number, isExact: boolean): FaultStep | null {
    const wakeNs = this.nowNs + Math.round(durationMs * nsPerMs);
    const leftMs = (wakeNs - this.endNs) / nsPerMs;
    const sleepMs = !isExact && Number.isInteger(durationMs) ? Math.round(leftMs) : leftMs;
    if (sleepMs > 0) return { sleepMs };
    this.nowNs = wakeNs;
    this.boundaries = this.boundaries.filter(({ atNs }) => atNs >= wakeNs);
    return null;
  }

  /**
   * Returns the part of a wait that outlasts the boot: after a boot with two writes, "the third write"
   * becomes "the first write". If the wait ends during the boot, advances to its end and returns null.
   */
  private consumeWait({ nth = 1, ...anchor }: Anchor): FaultStep | null {
    const occurrences = this.boundaries.filter((each) => matchesAnchor(anchor, each));
    const awaited = occurrences[nth - 1];
    if (awaited === undefined) {
      const nthAfterBoot = nth - occurrences.length;
      return { until: nthAfterBoot > 1 ? { ...anchor, nth: nthAfterBoot } : anchor };
    }
    this.nowNs = awaited.atNs;
    this.boundaries = this.boundaries.slice(this.boundaries.indexOf(awaited) + 1);
    return null;
  }
}

/**
 * Runs the boot without faults, and records the I/O boundaries that it passes. If the boot never ends, it
 * stops at the time limit of the fault phase.
 */
function observeBoot(base: RunRequest): RemainingBoot {
  const run = openRun({ ...base, faultSchedule: [] });
  const boundaries: TimedBoundary[] = [];
  run.world.boundaries.listen(({ machine, kind, target, text }) => {
    boundaries.push({ machine, kind, target, text, name: run.world.nameOf(machine), atNs: run.nowNs });
  });
  // Advance from event to event, in order to stop exactly where the boot ends. Each step takes at least 1 ns,
  // because `runUntil` does nothing for the current time.
  while (run.isBooting && run.nextNs < run.world.faultsEndNs)
    run.runUntil(Math.max(run.nextNs, run.nowNs + 1));
  // A script starts 1 ns after a boot that takes any time (`startNemesis` in sim/run/phases/faults.ts).
  const scriptStartNs = run.nowNs === 0 ? 0 : run.nowNs + 1;
  run.dispose();
  return new RemainingBoot(boundaries, scriptStartNs);
}

/** Whether a wait for the anchor would count this boundary. */
function matchesAnchor(anchor: Anchor, boundary: TimedBoundary): boolean {
  if (boundary.name !== anchor.machine || !hasKindAndText(anchor, boundary)) return false;
  // An anchor without a target accepts any peer or path.
  return anchor.target === undefined || hasTarget(anchor, boundary);
}
