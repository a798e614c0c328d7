/**
 * Finds the unsynced files and names whose loss a failure needs. Trials spare more and more of them from the
 * power losses, for as long as the run still fails. The control is that sparing all of them avoids the
 * violation.
 */
import { parentOf } from '../../core/ports.ts';
import type { LaneId } from '../base/lane.ts';
import type { Run } from '../run/run.ts';
import type { NeededLoss } from '../trace/experiments.ts';
import { argument, Kind } from '../trace/kinds.ts';
import type { Loss } from '../world/disk/power_loss.ts';
import type { Capture } from './action.ts';
import { changeOf } from './files.ts';
import type { Trial, Trials } from './trials.ts';

/** A loss in one of the run's power losses. */
export interface PlacedLoss extends Pick<Loss, 'kind' | 'path'> {
  readonly lane: LaneId;
  /** The `crash` event, and the number of earlier ones on its machine. */
  readonly event: number;
  readonly ordinal: number;
  /** Whether the file has kept a part of its unsynced data. */
  readonly isTorn: boolean;
}

/** More needed losses than this name no cause. */
const neededMax = 3;

/** Returns what the power losses up to `endNs` have undone. Equal changes to one name count as one. */
export function lossesUpTo({ recorder, trace }: Capture, endNs: number): PlacedLoss[] {
  const crashes = [...recorder.crashes].filter(([event]) => (trace.timesNs[event] as number) <= endNs);
  return [...Map.groupBy(crashes, ([event]) => trace.lanes[event] as LaneId)].flatMap(([lane, own]) =>
    own.flatMap(([event, { losses }], ordinal) =>
      [...Map.groupBy(losses, ({ kind, path }) => `${kind} ${path}`).values()].map(([loss]) => ({
        kind: loss.kind,
        path: loss.path,
        isTorn: loss.kind === 'contents' && loss.isTorn,
        lane,
        event,
        ordinal,
      })),
    ),
  );
}

/**
 * Returns those of the `losses` that the failure needs: it happens with only these, and not if any of them is
 * spared too, although it survives placebos at the first of them. Returns none if it needs no loss, and
 * undefined if the trials do not show which.
 */
export function findNeededLosses(trials: Trials, losses: readonly PlacedLoss[]): PlacedLoss[] | undefined {
  const results = new Map<string, Trial['result']>();
  const resultWithOnly = (lost: readonly PlacedLoss[]): Trial['result'] =>
    results.getOrInsertComputed(lost.map((each) => losses.indexOf(each)).join(), () => {
      const spared = losses.filter((each) => !lost.includes(each));
      const trial = trials.run({}, { onOpen: (run) => spare(run, spared) });
      // A checker that looks ahead, such as etcd's simulated power loss, reports the same bug either way.
      return trials.avoidsViolation(trial) ? 'passes' : trial.result;
    });
  const withoutLosses = resultWithOnly([]);
  if (withoutLosses !== 'passes') return withoutLosses === 'fails' ? [] : undefined;
  let needed = [...losses];
  const without = (part: readonly PlacedLoss[]) => needed.filter((each) => !part.includes(each));
  const narrow = (part: readonly PlacedLoss[]): void => {
    if (resultWithOnly(without(part)) === 'fails') needed = without(part);
    else if (part.length > 1) {
      narrow(part.slice(0, part.length >> 1));
      narrow(part.slice(part.length >> 1));
    }
  };
  narrow(losses);
  const isConfirmed =
    needed.length <= neededMax && needed.every((each) => resultWithOnly(without([each])) === 'passes');
  if (!isConfirmed) return undefined;
  const firstNs = Math.min(...needed.map(({ event }) => trials.failing.trace.timesNs[event] as number));
  const spared = losses.filter((each) => !needed.includes(each));
  return trials.survivesPlacebos(firstNs, (run) => spare(run, spared)) ? needed : undefined;
}

function spare({ machines }: Run, spared: readonly PlacedLoss[]): void {
  for (const machine of machines) {
    const own = spared.filter(({ lane }) => lane === machine.number);
    let crashCount = 0;
    machine.disk.nextSpared = () => {
      const ordinal = crashCount++;
      return own.filter((each) => each.ordinal === ordinal);
    };
  }
}

/** The trace events that show why a change was not durable. */
interface LossHistory extends Pick<NeededLoss, 'wasSyncing' | 'wasLie'> {
  readonly change?: number | undefined;
  readonly syncStart?: number | undefined;
  readonly sync?: number | undefined;
}

/**
 * Returns the last change that a loss has undone, and the last completed sync of its file or directory. If
 * that sync was a lie, it returns a lie, preferably one of the `shown` events, and the last change that this
 * should have covered. Returns nothing if an honest sync should have covered the change.
 */
export function historyOf(capture: Capture, loss: PlacedLoss, shown: readonly number[]): LossHistory {
  const { trace } = capture;
  const isContents = loss.kind === 'contents';
  let syncPath = isContents ? loss.path : parentOf(loss.path);
  // Newest first, and back to the start of an honest sync.
  const [changes, starts, syncs, lies]: [number[], number[], number[], number[]] = [[], [], [], []];
  // The cause of a sync's completion, and of its lie, is its start.
  const startOf = (event: number): number => trace.causes[event] as number;
  const isHonest = (sync: number): boolean => !lies.some((lie) => startOf(lie) === startOf(sync));
  for (let event = loss.event - 1; event >= 0; event--) {
    if (trace.lanes[event] !== loss.lane) continue;
    // The data that survived an earlier power loss is durable.
    if (trace.kinds[event] === Kind.crash && changes.length === 0) break;
    if (
      trace.kinds[event] === Kind.syncStart &&
      trace.text(event, argument('syncStart', 'file')) === syncPath
    ) {
      starts.push(event);
      if (changes.length > 0 && syncs.some((sync) => startOf(sync) === event && isHonest(sync))) break;
    }
    const found = changeOf(capture, event);
    if (found?.path === syncPath && found.kind === 'sync') syncs.push(event);
    if (found?.path === syncPath && found.kind === 'lyingSync') lies.push(event);
    if (found?.path !== (isContents ? syncPath : loss.path)) continue;
    const changesContents = ['write', 'writeText', 'truncate'].includes(found.kind);
    if (isContents ? changesContents : found.kind === loss.kind) changes.push(event);
    // Before a rename the file had another name, and before a removal the name was another file's.
    if (isContents && found.kind === 'rename') syncPath = found.from;
    if (isContents && found.kind === 'remove') break;
  }
  const lie = lies.find((each) => shown.includes(each)) ?? lies[0];
  const covered = lie === undefined ? undefined : changes.find((each) => each < startOf(lie));
  if (covered !== undefined) return { change: covered, sync: lie, wasLie: true };
  const [sync] = syncs;
  // A change during the sync comes first, because the program may have taken it for synced.
  const overlapped =
    sync === undefined ? undefined : changes.findLast((each) => startOf(sync) < each && each < sync);
  const change = overlapped ?? changes[0];
  if (change === undefined || (sync !== undefined && startOf(sync) > change)) return {};
  return {
    change,
    sync,
    // Without its start, a sync that completes after the change would seem to cover it.
    ...(sync !== undefined && overlapped !== undefined && { syncStart: startOf(sync) }),
    ...(starts.some((start) => start > change) && { wasSyncing: true }),
  };
}
