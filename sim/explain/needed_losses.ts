/**
 * Finds the unsynced files and names whose loss a failure needs. Trials spare more and more of them from the
 * power losses, for as long as the run still fails. The control is that sparing all of them avoids the
 * violation.
 */
import { parentOf } from '../../core/ports.ts';
import type { LaneId } from '../base/lane.ts';
import type { Run } from '../run/run.ts';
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
}

/** More needed losses than this name no cause. */
const neededMax = 3;

/** Returns what the power losses up to `endNs` have undone. Equal changes to one name count as one. */
export function lossesUpTo({ recorder, trace }: Capture, endNs: number): PlacedLoss[] {
  const crashes = [...recorder.crashes].filter(([event]) => (trace.timesNs[event] as number) <= endNs);
  return [...Map.groupBy(crashes, ([event]) => trace.lanes[event] as LaneId)].flatMap(([lane, own]) =>
    own.flatMap(([event, { losses }], ordinal) =>
      [...Map.groupBy(losses, ({ kind, path }) => `${kind} ${path}`).values()].map(([{ kind, path }]) => ({
        kind,
        path,
        lane,
        event,
        ordinal,
      })),
    ),
  );
}

/**
 * Returns those of the `losses` that the failure needs: it happens with only these, and not if any of them is
 * spared too. Returns none if it needs no loss, and undefined if the trials do not show which.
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
  return isConfirmed ? needed : undefined;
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

/**
 * Returns the trace events of the last change that a loss has undone, and of the last completed sync of its
 * file or directory. Returns neither if a sync should have covered the change, as on a disk that lies.
 */
export function historyOf(
  capture: Capture,
  loss: PlacedLoss,
): { change?: number; sync?: number; wasSyncing?: true } {
  const { trace } = capture;
  const isContents = loss.kind === 'contents';
  let syncPath = isContents ? loss.path : parentOf(loss.path);
  let [change, sync]: (number | undefined)[] = [];
  let wasSyncing = false;
  for (let event = loss.event - 1; event >= 0 && (change === undefined || sync === undefined); event--) {
    const found = trace.lanes[event] === loss.lane ? changeOf(capture, event) : undefined;
    // The data that survived an earlier power loss is durable.
    if (trace.lanes[event] === loss.lane && trace.kinds[event] === Kind.crash && change === undefined) break;
    if (change === undefined && trace.lanes[event] === loss.lane && trace.kinds[event] === Kind.syncStart)
      wasSyncing ||= trace.text(event, argument('syncStart', 'file')) === syncPath;
    if (found?.kind === 'sync' && found.path === syncPath) sync ??= event;
    if (found?.path !== (isContents ? syncPath : loss.path)) continue;
    const changesContents = ['write', 'writeText', 'truncate'].includes(found.kind);
    if (isContents ? changesContents : found.kind === loss.kind) change ??= event;
    // Before a rename the file had another name, and before a removal the name was another file's.
    if (isContents && found.kind === 'rename') syncPath = found.from;
    if (isContents && found.kind === 'remove') break;
  }
  // The cause of a sync's completion is its start.
  if (change === undefined || (sync !== undefined && (trace.causes[sync] as number) > change)) return {};
  return { change, ...(sync !== undefined && { sync }), ...(wasSyncing && { wasSyncing }) };
}
