/**
 * The lab's liveness checks. They run once the faults are healed, while the clients go on:
 *
 *     all members       a leader is elected and stays, requests succeed, every member catches up
 *     a bare majority   the leader is partitioned away: another one is elected, and requests succeed
 *     all members       after the final requests, every member catches up, if need be from a snapshot
 *
 * Each step has a deadline of its own, so the shrinker may shorten the fault phase and remove requests. The
 * deadlines are generous: they allow for timeouts of 1 s, and for backing off by one entry per heartbeat.
 */
import { nsPerMs } from '../../core/limits.ts';
import { msg, type StructuredMessage } from '../../sim/base/message.ts';
import type { NodeStatus } from '../../sim/run/machines/status.ts';
import type { ServiceContext } from '../../sim/run/scenario/service.ts';
import type { NodeState } from '../../sim/runtimes/callback/callback.ts';
import { clientIdleMsMax } from './clients.ts';
import { helpFor, labProperties, type LabProperty } from './properties.ts';
import { includesStage, type StageName } from './stages.ts';
import type { RecoveryGoal, RecoveryScript } from '../../sim/run/recovery/goals.ts';
import { waitAtMost, waitedSeconds, withBareMajority } from '../../sim/run/recovery/steps.ts';

const electionMs = 10_000;
/** Twice the longest election timeout that the guide allows. */
const stableMs = 2000;
const replicationMs = 20_000;
/** The longest wait for a snapshot that the partitioned members will need. */
const lagMs = 5000;
/** With fewer failed requests than this, the shrinker may have ended the workload during an election. */
const failuresMin = 15;

const fieldsByStage: readonly (readonly [StageName, keyof NodeStatus])[] = [
  ['elections', 'term'],
  ['elections', 'vote'],
  ['replication', 'log'],
  ['replication', 'commitIndex'],
  ['snapshots', 'snapshotIndex'],
];

const termOf = ({ status }: NodeState): number => status.term ?? 0;

function lastIndexOf({ log = [], snapshotIndex = 0, firstIndex = snapshotIndex + 1 }: NodeStatus): number {
  return Math.max(snapshotIndex, firstIndex + log.length - 1);
}

/** The checks of one run. Once the run has a violation, every goal counts as met. */
export class RecoveryChecks {
  private readonly context: ServiceContext;
  private readonly stage: StageName;
  private readonly readMembers: () => readonly NodeState[];
  /** The members that are partitioned from the others, by their numbers in the group. */
  private partitioned: readonly number[] = [];

  constructor(context: ServiceContext, stage: StageName, readMembers: () => readonly NodeState[]) {
    this.context = context;
    this.stage = stage;
    this.readMembers = readMembers;
  }

  /** Runs the steps before the final requests. */
  *withRequests(): RecoveryScript<void> {
    const { injector, members } = this.context;
    yield* this.published();
    yield* this.stableLeader();
    yield* this.responses();
    yield* this.catchUp();
    const leader = this.leader()?.number;
    if (leader === undefined || !this.isDue) return;
    const others = this.readMembers().flatMap(({ number }) => (number === leader ? [] : number));
    this.partitioned = [leader, ...others].slice(0, Math.floor((members.length - 1) / 2));
    const minority = members.filter((_, at) => this.partitioned.includes(at + 1));
    const majority = members.filter((each) => !minority.includes(each));
    yield* withBareMajority(injector, majority, minority, this.failover());
    this.partitioned = [];
  }

  /** Runs the steps after the final requests. Returns whether all checks so far have passed. */
  *afterRequests(): RecoveryScript<boolean> {
    yield this.election();
    yield* this.catchUp();
    return this.isDue;
  }

  /** The shrinker also tries smaller clusters, which a solution need not support. */
  private get isDue(): boolean {
    return this.context.members.length >= 3 && this.context.world.violations.length === 0;
  }

  private connected(): NodeState[] {
    return this.readMembers().filter(({ number }) => !this.partitioned.includes(number));
  }

  /** Returns the leader, if every other connected member is a follower in its term. */
  private leader(): NodeState | undefined {
    const members = this.connected();
    const leader = members.find(({ isUp, status }) => isUp && status.role === 'leader');
    const follows = (each: NodeState): boolean =>
      each === leader || (each.status.role === 'follower' && each.status.term === leader?.status.term);
    return members.every(follows) ? leader : undefined;
  }

  private goal(defaultMs: number, holds: () => boolean, report: (seconds: number) => void): RecoveryGoal {
    return {
      defaultMs,
      isMet: () => !this.isDue || holds(),
      onMissed: (waitedMs) => report(waitedSeconds(waitedMs)),
    };
  }

  private wait(ms: number, holds: () => boolean): RecoveryGoal {
    return waitAtMost(ms, () => !this.isDue || holds());
  }

  private nameOf(number: number): string {
    return this.context.world.nameOf(this.context.members[number - 1] ?? 0);
  }

  /** The phrase that says since when, and with which members, a step has waited. */
  private get situation(): StructuredMessage {
    return this.partitioned.length === 0
      ? msg('lab/without-faults', 'without any fault')
      : msg('lab/with-majority', 'after the stage had partitioned {members} from the majority', {
          members: this.partitioned.map((number) => this.nameOf(number)),
        });
  }

  private describeMember({ number, isUp, status }: NodeState): StructuredMessage {
    const { role, term = 0, commitIndex = 0 } = status;
    const fields = { member: this.nameOf(number), role, term };
    if (!isUp) return msg('lab/member-down', '{member} is down.', { member: fields.member });
    if (!includesStage(this.stage, 'replication'))
      return msg('lab/member-role', '{member} is a {role} in term {term}.', fields);
    return msg(
      'lab/member-log',
      '{member} is a {role} in term {term}. Its last index is {lastIndex}, and its commit index is {commitIndex}.',
      { ...fields, lastIndex: lastIndexOf(status), commitIndex },
    );
  }

  private fail(property: LabProperty, message: StructuredMessage, stage = property.stage): void {
    const members = property === labProperties.publishedState ? [] : this.connected();
    const details = [...members.map((each) => this.describeMember(each)), ...helpFor(property.rule, stage)];
    if (this.isDue) this.context.world.report(property, message, { details });
  }

  private *published(): RecoveryScript<void> {
    const findMissing = () =>
      fieldsByStage.filter(
        ([stage, field]) =>
          includesStage(this.stage, stage) &&
          this.connected().some(({ status }) => status[field] === undefined),
      );
    // A member that has just been restarted needs a moment.
    if (yield this.wait(stableMs, () => findMissing().length === 0)) return this.checkFirstEntry();
    const missing = findMissing();
    this.fail(
      labProperties.publishedState,
      msg('lab/not-published', 'the status of a member lacks {fields}', {
        fields: missing.map(([, field]) => `\`${field}\``),
      }),
      missing[0]?.[0],
    );
  }

  /** No leader has the term 0, so such an entry is a placeholder, which shifts all indexes. */
  private checkFirstEntry(): void {
    const isShifted = ({ status }: NodeState): boolean =>
      status.log?.[0]?.term === 0 && status.firstIndex === undefined;
    if (!includesStage(this.stage, 'replication') || !this.connected().some(isShifted)) return;
    this.fail(
      labProperties.publishedState,
      msg(
        'lab/placeholder',
        'the published log starts with an entry of term 0, but `log[0]` counts as index 1: if it is a placeholder, add `firstIndex: 0` to the status',
      ),
      'replication',
    );
  }

  private election(): RecoveryGoal {
    const isElected = (): boolean => this.leader() !== undefined;
    return this.goal(electionMs, isElected, (seconds) => this.reportNoLeader(seconds));
  }

  private reportNoLeader(seconds: number): void {
    const members = this.connected();
    const fields = { seconds, situation: this.situation };
    const leader = members.find(({ status }) => status.role === 'leader');
    const isUntouched = members.every((each) => termOf(each) === 0 && each.status.role === 'follower');
    this.fail(
      labProperties.election,
      isUntouched
        ? msg(
            'lab/no-election',
            'no member ever started an election: each one needs an election timer, which makes it a candidate in the next term',
          )
        : leader === undefined
          ? msg('lab/no-leader', 'no leader was elected in {seconds} s {situation}', fields)
          : msg(
              'lab/not-followed',
              '{leader} is a leader, but the others did not all become followers in its term in {seconds} s {situation}',
              { ...fields, leader: this.nameOf(leader.number) },
            ),
    );
  }

  /** The fault phase may still cause an election, so the first leader need not stay. */
  private *stableLeader(): RecoveryScript<void> {
    const { scheduler } = this.context.world;
    const endNs = scheduler.nowNs + electionMs * nsPerMs;
    for (let count = 1; this.isDue && (yield this.election()); count++) {
      const term = this.leader()?.status.term;
      if (!(yield this.wait(stableMs, () => this.leader()?.status.term !== term))) return;
      if (scheduler.nowNs > endNs)
        this.fail(
          labProperties.stableLeader,
          msg(
            'lab/leader-changes',
            'without any fault, none of {count} successive leaders was followed by all members for {seconds} s',
            { count, seconds: stableMs / 1000 },
          ),
        );
    }
  }

  /** Extends a condition to hold if the clients have no more requests, as in a shrunk run. */
  private orIdle(holds: () => boolean): () => boolean {
    const { counts, scheduler } = this.context.world;
    let [count, activeNs] = [-1, 0];
    return () => {
      const { ok, fail, unknown } = counts.operations;
      if (ok + fail + unknown > count) [count, activeNs] = [ok + fail + unknown, scheduler.nowNs];
      return holds() || scheduler.nowNs - activeNs > clientIdleMsMax * nsPerMs;
    };
  }

  private *responses(): RecoveryScript<void> {
    if (!includesStage(this.stage, 'replication')) return;
    const { operations } = this.context.world.counts;
    const before = { ...operations };
    // A response or two may have been on their way already.
    const areServed = this.orIdle(() => operations.ok > before.ok + 3);
    yield this.goal(replicationMs, areServed, (seconds) => {
      const [refused, unknown] = [operations.fail - before.fail, operations.unknown - before.unknown];
      if (refused + unknown < failuresMin) return;
      this.fail(
        labProperties.progress,
        msg(
          'lab/no-response',
          'the clients were not served in {seconds} s {situation}: {refused} requests were refused, and {unknown} got no response',
          { seconds, situation: this.situation, refused, unknown },
        ),
      );
    });
  }

  private *catchUp(): RecoveryScript<void> {
    if (!includesStage(this.stage, 'replication')) return;
    const index = this.leader()?.status.commitIndex ?? 0;
    const findLagging = (): NodeState[] =>
      this.connected().filter(({ status }) => Math.min(status.commitIndex ?? 0, lastIndexOf(status)) < index);
    const haveCaughtUp = (): boolean => findLagging().length === 0;
    yield this.goal(replicationMs, haveCaughtUp, (seconds) => {
      const { snapshotIndex = 0 } = this.leader()?.status ?? {};
      const needsSnapshot = findLagging().some(({ status }) => (status.commitIndex ?? 0) < snapshotIndex);
      this.fail(
        labProperties.catchUp,
        msg(
          'lab/lagging',
          '{members} did not commit entry {index} in {seconds} s without any fault, although the leader had',
          { members: findLagging().map(({ number }) => this.nameOf(number)), index, seconds },
        ),
        needsSnapshot ? 'snapshots' : 'replication',
      );
    });
  }

  /** The majority must serve. It goes on until its leader has discarded entries that the others lack. */
  private *failover(): RecoveryScript<void> {
    yield this.election();
    yield* this.responses();
    if (!includesStage(this.stage, 'snapshots')) return;
    const lagging = this.readMembers().filter(({ number }) => this.partitioned.includes(number));
    const lastIndex = Math.max(...lagging.map(({ status }) => lastIndexOf(status)));
    const isAhead = (): boolean => (this.leader()?.status.snapshotIndex ?? 0) > lastIndex;
    yield this.wait(lagMs, this.orIdle(isAhead));
  }
}
