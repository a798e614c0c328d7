/**
 * The lab's own properties. The consensus checks (sim/checkers/consensus) cover safety, which a solution that
 * does nothing has too. These cover the rest.
 */
import { msg, type StructuredMessage } from '../../sim/base/message.ts';
import { hintDetail, type Property, type ViolationDetail } from '../../sim/trace/violation.ts';
import { guideOf, type StageName } from './stages.ts';

/** The most committed entries that a member may keep in its log, once it takes snapshots. */
export const committedEntriesMax = 50;
/** The most bytes that a member may then keep on its disk. */
export const diskBytesMax = 20_000;

/** A property, with the help that its violations get. */
export interface LabProperty extends Property {
  /** The first stage that checks it. */
  readonly stage: StageName;
  /** The rule of the Raft paper that a violating solution has probably missed. */
  readonly rule: StructuredMessage;
}

/** The properties, by name. */
export const labProperties = {
  publishedState: {
    id: 'lab/published-state',
    guarantee: 'Each member publishes the state that the stage checks.',
    stage: 'elections',
    rule: msg(
      'lab-rule/publish',
      'The checks read the state of figure 2 of the Raft paper from the status that a member passes to machine.show. Use null for no vote.',
    ),
  },
  election: {
    id: 'lab/election',
    kind: 'liveness',
    guarantee: 'A connected majority elects a leader, and all of its members follow it (Raft paper 5.2).',
    stage: 'elections',
    rule: msg(
      'lab-rule/election',
      'Raft paper 5.2: a follower or a candidate starts an election whenever its randomized timeout expires. It leads once a majority has voted for it, and every member adopts a higher term that it sees.',
    ),
  },
  stableLeader: {
    id: 'lab/stable-leader',
    guarantee: 'Without faults, a leader stays in office (Raft paper 5.2 and 5.6).',
    stage: 'elections',
    rule: msg(
      'lab-rule/heartbeats',
      "Raft paper 5.2 and 5.6: a leader sends heartbeats much more often than the election timeout, and each one restarts the follower's timer. A leader starts no election.",
    ),
  },
  progress: {
    id: 'lab/progress',
    kind: 'liveness',
    guarantee: 'A leader with a connected majority commits requests and responds to them (Raft paper 5.3).',
    stage: 'replication',
    rule: msg(
      'lab-rule/progress',
      'Raft paper 5.3: a leader appends a request to its log, and sends it until each follower has it. Once a majority has it, the leader commits it, applies it and responds.',
    ),
  },
  catchUp: {
    id: 'lab/catch-up',
    kind: 'liveness',
    guarantee: 'Every connected member receives and commits all committed entries (Raft paper 5.3 and 7).',
    stage: 'replication',
    rule: msg(
      'lab-rule/catch-up',
      "Raft paper 5.3 and 7: after a rejection, a leader retries from an earlier entry, or sends its snapshot if it has discarded that entry. Each AppendEntries has the leader's commit index.",
    ),
  },
  responses: {
    id: 'lab/responses',
    guarantee:
      'A request that got a response is committed, and a refused one never is (Raft paper 5.3 and 8).',
    stage: 'replication',
    rule: msg(
      'lab-rule/responses',
      "Raft paper 5.3 and 8: a leader responds once it has applied the request's own entry. Until an entry is committed at that index, a later leader may still commit the request or replace it.",
    ),
  },
  exactlyOnce: {
    id: 'lab/exactly-once',
    guarantee: 'A request takes effect once, however often its client sends it (Raft paper 8).',
    stage: 'clients',
    rule: msg(
      'lab-rule/sessions',
      "Raft paper 8: the state machine keeps each client's last sequence number and response, and skips a repeated request when it applies it. A snapshot has to include that table.",
    ),
  },
  compaction: {
    id: 'lab/compaction',
    guarantee: "A member's log and disk stay bounded (Raft paper 7).",
    stage: 'snapshots',
    rule: msg(
      'lab-rule/compaction',
      'Raft paper 7: each member takes snapshots on its own, and discards the entries that they cover, in memory and on disk. It does not wait for members that lag.',
    ),
  },
  snapshotSuffix: {
    id: 'lab/snapshot-suffix',
    guarantee: 'A member keeps the entries after a snapshot if and only if they continue it (Raft paper 7).',
    stage: 'snapshots',
    rule: msg(
      'lab-rule/snapshot-suffix',
      "Raft paper, figure 13: a follower that has the snapshot's last entry, with the same term, keeps the entries after it, because it may have acknowledged them. Any other follower discards its whole log.",
    ),
  },
} as const satisfies Record<string, LabProperty>;

/** The rule for a history that is not linearizable. */
export const linearizabilityRule = msg(
  'lab-rule/reads',
  "Raft paper 8: a leader may have been replaced without knowing it, so a read has to go through the log, or wait until a majority has confirmed the leader. Each write takes effect once, and the response is the key's value after it.",
);

/** Returns the last lines of a violation. */
export function helpFor(rule: StructuredMessage, stage: StageName): ViolationDetail[] {
  const guide = msg('lab/read-on', 'Read on in {guide}.', { guide: guideOf(stage) });
  return [{ ...rule, role: 'rule' }, hintDetail(guide)];
}
