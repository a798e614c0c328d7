/** States the results of an explanation's experiments, for the terminal and the viewer. */
import { msg, type StructuredMessage } from '../../base/message.ts';
import { formatShortTime } from '../../faults/schedule.ts';
import type { CitedStep, DecidingCondition, Experiments, NeededLoss } from '../experiments.ts';
import type { Explanation, Step } from '../explanation.ts';

/** One statement of an experiment. */
export interface Finding {
  /** The experiment that has made it. */
  readonly experiment: keyof Experiments;
  /** The statement. It ends with a colon if `steps` follow. */
  readonly statement: StructuredMessage;
  /** The steps that it refers to, in time order. */
  readonly steps: readonly CitedStep[];
}

/**
 * Returns the statements of the experiments, in the order in which to show them. A loss does not repeat its
 * steps if they are all among those that the same screen has `shown` (default: none).
 */
export function describeExperiments(
  { experiments = {}, faults }: Explanation,
  shown: readonly Step[] = [],
): Finding[] {
  const { window, losses, condition } = experiments;
  const findings: Finding[] = [];
  const fault = window && faults[window.fault];
  if (window !== undefined && fault !== undefined) {
    const statement = msg(
      'experiment/window',
      'The fault at {time} must land between these steps. Just before or after them, the run passes:',
      { time: formatShortTime(fault.atNs) },
    );
    findings.push({ experiment: 'window', statement, steps: [window.opens, window.closes] });
  }
  for (const loss of losses?.needed ?? []) {
    const steps = [loss.syncStart, loss.sync, loss.change]
      .filter((step) => step !== undefined)
      .sort((a, b) => (a.event ?? 0) - (b.event ?? 0));
    const need = describeNeed(loss, losses?.lostCount ?? 1, losses?.needed.length ?? 1);
    const fields = { need, history: describeHistory(loss) };
    const isNew = ({ event }: CitedStep): boolean =>
      !shown.some(({ kind, events }) => kind === 'file' && events[0] === event);
    if (steps.some(isNew))
      findings.push({
        experiment: 'losses',
        statement: msg('experiment/loss', '{need} {history}:', fields),
        steps,
      });
    else {
      const statement = steps.length === 0 ? need : msg('experiment/shown-loss', '{need} {history}.', fields);
      findings.push({ experiment: 'losses', statement, steps: [] });
    }
  }
  if (condition !== undefined)
    findings.push({ experiment: 'condition', statement: describeCondition(condition), steps: [] });
  return findings;
}

function describeNeed({ kind, path, machine, wasTorn }: NeededLoss, count: number, neededCount: number) {
  const file = { path, machine };
  const loss = {
    contents: wasTorn
      ? msg('experiment/torn-contents', 'a part of a write to {path} on {machine}', file)
      : msg('experiment/contents', 'the contents of {path} on {machine}', file),
    create: msg('experiment/create', 'the creation of {path} on {machine}', file),
    rename: msg('experiment/rename', 'the rename to {path} on {machine}', file),
    remove: msg('experiment/remove', 'the removal of {path} on {machine}', file),
  }[kind];
  if (count === 1) return msg('experiment/needed-loss', 'The failure needs the loss of {loss}.', { loss });
  const fields = { count, neededCount, loss };
  return neededCount === 1
    ? msg(
        'experiment/only-loss',
        'Of {count} lost files and names, the failure needs only the loss of {loss}.',
        { count, loss },
      )
    : msg(
        'experiment/several-losses',
        'Of {count} lost files and names, the failure needs the loss of {neededCount}, including {loss}.',
        fields,
      );
}

function describeHistory(loss: NeededLoss): StructuredMessage {
  const { kind, sync, syncStart, wasSyncing, wasLie, wasTorn } = loss;
  if (wasLie) return msg('experiment/lie', 'It was synced, but the syncs of that disk persisted nothing');
  if (syncStart)
    return msg(
      'experiment/early-sync',
      'Its last completed sync began before a change, and does not cover that',
    );
  // A power loss can tear a write before any program could sync it, so no sync need be missing.
  if (wasTorn) return msg('experiment/torn', 'The power loss tore it, and left the rest in the file');
  if (wasSyncing) return msg('experiment/syncing', 'The sync of this change had started, but not completed');
  if (kind === 'contents')
    return sync === undefined
      ? msg('experiment/never-synced', 'No sync of that file had completed')
      : msg('experiment/write-unsynced', 'Its last sync began before its last write');
  return sync === undefined
    ? msg('experiment/directory-never-synced', 'No sync of its directory had completed')
    : msg('experiment/name-unsynced', 'The last sync of its directory began before that');
}

function describeCondition(condition: DecidingCondition): StructuredMessage {
  const { code, source, passesIf: value, atNs, otherRuns: count } = condition;
  const place = `${source.file}:${source.line}`;
  const runs =
    count === 0
      ? msg('experiment/this-run', 'this run passes')
      : msg('experiment/these-runs', 'this run and {count} like it pass', { count });
  return msg(
    'experiment/condition',
    'If `{code}` ({place}) is {value} from {time} on, {runs}. That locates the decision, and is no fix.',
    { runs, code, place, value, time: formatShortTime(atNs) },
  );
}
