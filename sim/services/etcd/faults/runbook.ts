/** An operator's commands as faults: maintenance requests, and the two ways to rebuild a cluster. */
import * as z from 'zod';
import { wholeNumber } from '../../../base/input.ts';
import { msg } from '../../../base/message.ts';
import { faultFor } from '../../../faults/fault.ts';
import { aMember } from '../../../faults/fields.ts';
import { type EtcdFaultContext, type EtcdFaultTraits, whyNotServing } from './context.ts';

const tasks = {
  compact: msg('fault/compact-now', 'compact at the current revision'),
  defragment: msg('fault/defragment', 'defragment'),
  disarmAlarms: msg('fault/disarm-alarms', 'disarm all alarms'),
  saveSnapshot: msg('fault/save-snapshot', 'save a snapshot'),
};

/** A command of etcdctl that needs one running member. */
export type MaintenanceTask = keyof typeof tasks;

/** Carries out the faults. `cause` is the fault's trace event. */
export interface OperatorCommands {
  readonly hasSnapshot: boolean;
  maintain(member: number, task: MaintenanceTask, cause: number): void;
  restoreSnapshot(bumpRevision: number, cause: number): void;
  /** Whether the machine has the readable data directory of a voter. */
  canForce(member: number): boolean;
  forceNewCluster(member: number, cause: number): void;
}

const runbookFault = faultFor<EtcdFaultContext & { readonly operator: OperatorCommands }, EtcdFaultTraits>();

const isInvisible = 'A client of a healthy cluster cannot notice them.';
const losesWrites = 'They lose acknowledged writes.';

const maintain = runbookFault('maintain', {
  member: aMember,
  task: z.enum(Object.keys(tasks) as MaintenanceTask[]),
})({
  does: 'makes a member compact, defragment, disarm all alarms or save a snapshot, as etcdctl does',
  disturbs: 'nothing',
  whyNotDrawn: { saveSnapshot: isInvisible, disarmAlarms: isInvisible },
  waitsForTurn: true,
  whyImpossible: (world, { member }) => whyNotServing(world, member),
  apply: ({ operator }, { member, task }, cause) => operator.maintain(member, task, cause),
  describe: ({ member, task }, nameOf) =>
    msg('fault/admin', 'request to {via}: {request}', { via: nameOf(member), request: tasks[task] }),
  draw: (_, { machine, random }) => ({
    kind: 'maintain',
    member: machine,
    task: random.pick(['compact', 'compact', 'compact', 'defragment']),
  }),
});

/** The limit keeps revisions exact as numbers, even after many restores. */
export const aRevisionBump = wholeNumber(0, 1e12);

const restoreSnapshot = runbookFault('restoreSnapshot', { bumpRevision: aRevisionBump })({
  does: 'kills all members, and starts the initial ones from the last saved snapshot. `bumpRevision` raises its revision and marks it compacted',
  disturbs: 'cluster',
  whyNotDrawn: losesWrites,
  waitsForTurn: true,
  whyImpossible: ({ operator }) =>
    operator.hasSnapshot ? undefined : msg('fault/no-snapshot', 'no snapshot was saved'),
  apply: ({ operator }, { bumpRevision }, cause) => operator.restoreSnapshot(bumpRevision, cause),
  describe: ({ bumpRevision }) =>
    bumpRevision === 0
      ? msg('fault/restore-snapshot', 'restore the snapshot')
      : msg('fault/restore-bumped', 'restore the snapshot, and bump its revision by {bumpRevision}', {
          bumpRevision,
        }),
  shrink: (action) => (action.bumpRevision === 0 ? [] : [{ ...action, bumpRevision: 0 }]),
});

const forceNewCluster = runbookFault('forceNewCluster', { member: aMember })({
  does: 'kills all members, and starts one with `--force-new-cluster`',
  disturbs: 'member',
  whyNotDrawn: losesWrites,
  waitsForTurn: true,
  whyImpossible: ({ operator }, { member }) =>
    operator.canForce(member)
      ? undefined
      : msg('fault/no-data-directory', 'n{member} has no readable data directory of a voter', { member }),
  apply: ({ operator }, { member }, cause) => operator.forceNewCluster(member, cause),
  describe: ({ member }, nameOf) =>
    msg('fault/force-new-cluster', 'force a new cluster from {machine}', { machine: nameOf(member) }),
});

export const runbookFaults = [maintain, restoreSnapshot, forceNewCluster] as const;
