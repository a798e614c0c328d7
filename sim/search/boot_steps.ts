/** Stored steps start with the run, but a script starts after the boot and setup phases. */
import { nsPerMs } from '../../core/limits.ts';
import { type Anchor, type FaultStep, hasKindAndText, targetsPeer } from '../faults/steps.ts';
import { openRun, type RunRequest } from '../run/run.ts';
import type { Boundary } from '../world/boundaries.ts';

interface Sighting extends Boundary {
  readonly name: string;
  readonly atNs: number;
}

/** Returns the steps without the waits, or the parts of a wait, that pass before a script starts. */
export function fromNemesisStart(base: RunRequest, steps: readonly FaultStep[]): readonly FaultStep[] {
  const { sightings, startNs } = observeBoot(base);
  if (startNs === 0) return steps;
  const leaders: FaultStep[] = [];
  let [nowNs, ahead] = [0, sightings];
  for (const [at, step] of steps.entries()) {
    const startingWith = (first: FaultStep): FaultStep[] => [...leaders, first, ...steps.slice(at + 1)];
    if ('inject' in step) return startingWith(step);
    if ('leader' in step) leaders.push(step);
    else if ('sleepMs' in step) {
      const endNs = nowNs + Math.round(step.sleepMs * nsPerMs);
      const leftMs = (endNs - startNs) / nsPerMs;
      const sleepMs = Number.isInteger(step.sleepMs) ? Math.round(leftMs) : leftMs;
      if (sleepMs > 0) return startingWith({ sleepMs });
      [nowNs, ahead] = [endNs, ahead.filter(({ atNs }) => atNs >= endNs)];
    } else {
      const { nth = 1, ...anchor } = step.until;
      const passed = ahead.filter((each) => matches(anchor, each));
      const found = passed[nth - 1];
      const left = nth - passed.length;
      if (found === undefined) return startingWith({ until: { ...anchor, ...(left > 1 && { nth: left }) } });
      [nowNs, ahead] = [found.atNs, ahead.slice(ahead.indexOf(found) + 1)];
    }
  }
  return leaders;
}

/** Returns the boundaries that the boot passes, and the time at which a script starts. */
function observeBoot(base: RunRequest): { sightings: Sighting[]; startNs: number } {
  const run = openRun({ ...base, faultSchedule: [] });
  const sightings: Sighting[] = [];
  run.world.boundaries.listen(({ machine, kind, target, text }) => {
    sightings.push({ machine, kind, target, text, name: run.world.nameOf(machine), atNs: run.nowNs });
  });
  while (run.isBooting && run.nextNs < run.world.faultsEndNs)
    run.runUntil(Math.max(run.nextNs, run.nowNs + 1));
  // See `startNemesis` in sim/run/run.ts.
  const startNs = run.nowNs === 0 ? 0 : run.nowNs + 1;
  run.dispose();
  return { sightings, startNs };
}

function matches(anchor: Anchor, sighting: Sighting): boolean {
  const { machine, kind, target } = anchor;
  if (sighting.name !== machine || !hasKindAndText(anchor, sighting)) return false;
  return (
    target === undefined ||
    (targetsPeer(kind) ? sighting.target === target : sighting.target.startsWith(target))
  );
}
