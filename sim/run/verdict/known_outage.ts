/**
 * Notices that a known failure keeps a process down although the faults are healed. The system then cannot
 * return to normal, so the run stops waiting for that:
 *
 *     faults    |------|                                   deadline
 *     process   ----x      x   x     x                        |
 *                                    ^ the third known crash since the healing: the outage is certain enough
 *
 * Only the recovery goes unchecked in such a run. Crashes, invariants and the final checks still count.
 */
import { nsPerMs } from '../../../core/limits.ts';
import { createViolation, type Violation } from '../../trace/violation.ts';
import { noFailure } from '../machines/process.ts';
import type { ProcessMachine, SupervisedProcess } from '../machines/process_machine.ts';
import { describeCrashLoop } from '../normal/processes.ts';
import type { World } from '../world/world.ts';

/** One or two crashes may only mean that a dependency was still starting. */
const loopExitsMin = 3;

/** Whether a violation says that a process has not come back after the faults. */
export function isProcessDown({ id, subject }: Violation): boolean {
  return id === 'process/keeps-running' || subject?.kind === 'process:crashLoop';
}

/** Calls `onOutage` once, with the known violation that keeps a process down. Call it at the healing. */
export function watchForKnownOutage(
  world: World,
  machines: readonly ProcessMachine[],
  onOutage: (known: Violation) => void,
): void {
  const findCause = (): Violation | undefined => {
    const { violations } = world;
    const crashes = violations.filter(({ id }) => id === noFailure.id);
    // A repeated crash is recorded only once, so a process's crash is known if all are.
    if (crashes.some((each) => world.isNew(each))) return undefined;
    const down = machines
      .flatMap(({ supervised }) => supervised)
      .find((process) => isDownForCrashes(world, process));
    const own = crashes.findLast(({ fields }) => fields['machine'] === down?.lastExit?.machine);
    if (down !== undefined) return own ?? crashes.at(-1);
    return violations.find((each) => isProcessDown(each) && !world.isNew(each));
  };
  let [seenCount, hasFound] = [0, false];
  const look = (): void => {
    const count = world.exits.length + world.violations.length;
    if (hasFound || count === seenCount) return;
    seenCount = count;
    for (const process of machines.flatMap(({ supervised }) => supervised)) reportKnownLoop(world, process);
    const known = findCause();
    hasFound = known !== undefined;
    if (known !== undefined) onOutage(known);
  };
  world.observe(look);
  look();
}

/** Whether a process has crashed, and will not be restarted or keeps exiting. */
function isDownForCrashes(world: World, process: SupervisedProcess): boolean {
  return process.lastExit?.host.hasCrashed === true && (process.isFinished || keepsExiting(world, process));
}

/** A loop of exits that are no crashes is a violation only at the deadline. A known one need not wait. */
function reportKnownLoop(world: World, process: SupervisedProcess): void {
  const { lastExit } = process;
  if (lastExit === undefined || lastExit.host.hasCrashed || !keepsExiting(world, process)) return;
  const name = lastExit.machine + (lastExit.process === undefined ? '' : `/${lastExit.process}`);
  const { message, context } = describeCrashLoop(name, process);
  if (!world.isNew(createViolation(noFailure, message, world.scheduler.nowNs, context)))
    world.report(noFailure, message, context);
}

function keepsExiting(world: World, { host, lastExit }: SupervisedProcess): boolean {
  if (host !== null || lastExit === undefined || lastExit.code === 0) return false;
  const exits = world.exits.filter(
    ({ machine, process, atMs, code }) =>
      machine === lastExit.machine &&
      process === lastExit.process &&
      code !== 0 &&
      atMs * nsPerMs > world.healedNs,
  );
  return exits.length >= loopExitsMin;
}
