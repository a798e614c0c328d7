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

/** The checks of one run. A step returns false once the run has a violation. */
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
  afterHealing(): void {
    const { world, injector, members } = this.context;
    if (!this.isDue || !this.checkPublished() || !this.awaitStableLeader()) return;
    if (!this.awaitResponse() || !this.awaitCatchUp()) return;
    const leader = this.leader()?.number;
    if (leader === undefined) return;
    const others = this.readMembers().flatMap(({ number }) => (number === leader ? [] : number));
    this.partitioned = [leader, ...others].slice(0, Math.floor((members.length - 1) / 2));
    const minority = members.filter((_, at) => this.partitioned.includes(at + 1));
    const majority = members.filter((each) => !minority.includes(each));
    injector.applyUnrecorded({ kind: 'partition', from: minority, to: majority });
    injector.applyUnrecorded({ kind: 'partition', from: majority, to: minority });
    for (const member of minority)
      world.addServiceEvent(
        member,
        msg('lab/partitioned', "is partitioned from the majority by the stage's last check"),
      );
    if (this.awaitLeader() && this.awaitResponse()) this.awaitLag();
    this.partitioned = [];
    injector.restore();
  }

  /** Runs the steps after the final requests. Returns whether all checks so far have passed. */
  afterRequests(): boolean {
    return this.isDue && this.awaitLeader() && this.awaitCatchUp();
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

  /** Runs the world until the condition holds or the run has a violation. Returns whether it holds. */
  private waitFor(condition: () => boolean, timeoutMs: number): boolean {
    const { world } = this.context;
    let isLate = false;
    world.after(timeoutMs * nsPerMs, () => (isLate = true));
    if (!condition()) world.run(Infinity, () => isLate || world.violations.length > 0 || condition());
    return condition();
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

  private fail(property: LabProperty, message: StructuredMessage, stage = property.stage): false {
    const members = property === labProperties.publishedState ? [] : this.connected();
    const details = [...members.map((each) => this.describeMember(each)), ...helpFor(property.rule, stage)];
    if (this.isDue) this.context.world.report(property, message, { details });
    return false;
  }

  private checkPublished(): boolean {
    const findMissing = () =>
      fieldsByStage.filter(
        ([stage, field]) =>
          includesStage(this.stage, stage) &&
          this.connected().some(({ status }) => status[field] === undefined),
      );
    // A member that has just been restarted needs a moment.
    if (this.waitFor(() => findMissing().length === 0, stableMs)) return this.checkFirstEntry();
    const missing = findMissing();
    return this.fail(
      labProperties.publishedState,
      msg('lab/not-published', 'the status of a member lacks {fields}', {
        fields: missing.map(([, field]) => `\`${field}\``),
      }),
      missing[0]?.[0],
    );
  }

  /** No leader has the term 0, so such an entry is a placeholder, which shifts all indexes. */
  private checkFirstEntry(): boolean {
    const isShifted = ({ status }: NodeState): boolean =>
      status.log?.[0]?.term === 0 && status.firstIndex === undefined;
    if (!includesStage(this.stage, 'replication') || !this.connected().some(isShifted)) return this.isDue;
    return this.fail(
      labProperties.publishedState,
      msg(
        'lab/placeholder',
        'the published log starts with an entry of term 0, but `log[0]` counts as index 1: if it is a placeholder, add `firstIndex: 0` to the status',
      ),
      'replication',
    );
  }

  private awaitLeader(): boolean {
    if (this.waitFor(() => this.leader() !== undefined, electionMs)) return this.isDue;
    const members = this.connected();
    const fields = { seconds: electionMs / 1000, situation: this.situation };
    const leader = members.find(({ status }) => status.role === 'leader');
    const isUntouched = members.every((each) => termOf(each) === 0 && each.status.role === 'follower');
    return this.fail(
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
  private awaitStableLeader(): boolean {
    const { scheduler } = this.context.world;
    const endNs = scheduler.nowNs + electionMs * nsPerMs;
    for (let count = 1; this.awaitLeader(); count++) {
      const term = this.leader()?.status.term;
      if (!this.waitFor(() => this.leader()?.status.term !== term, stableMs)) return this.isDue;
      if (scheduler.nowNs > endNs)
        return this.fail(
          labProperties.stableLeader,
          msg(
            'lab/leader-changes',
            'without any fault, none of {count} successive leaders was followed by all members for {seconds} s',
            { count, seconds: stableMs / 1000 },
          ),
        );
    }
    return false;
  }

  /** Like `waitFor`, but it also stops if the clients have no more requests, as in a shrunk run. */
  private waitWithClients(condition: () => boolean, timeoutMs: number): boolean {
    const { operations } = this.context.world.counts;
    const count = (): number => operations.ok + operations.fail + operations.unknown;
    for (let leftMs = timeoutMs, before = -1; leftMs > 0 && count() > before; leftMs -= clientIdleMsMax) {
      before = count();
      if (this.waitFor(condition, Math.min(leftMs, clientIdleMsMax))) return true;
    }
    return false;
  }

  private awaitResponse(): boolean {
    if (!includesStage(this.stage, 'replication')) return this.isDue;
    const { operations } = this.context.world.counts;
    const before = { ...operations };
    const { scheduler } = this.context.world;
    const endNs = scheduler.nowNs + replicationMs * nsPerMs;
    // A response or two may have been on their way already.
    if (this.waitWithClients(() => operations.ok > before.ok + 3, replicationMs)) return this.isDue;
    const [refused, unknown] = [operations.fail - before.fail, operations.unknown - before.unknown];
    if (scheduler.nowNs < endNs || refused + unknown < failuresMin) return this.isDue;
    return this.fail(
      labProperties.progress,
      msg(
        'lab/no-response',
        'the clients were not served in {seconds} s {situation}: {refused} requests were refused, and {unknown} got no response',
        { seconds: replicationMs / 1000, situation: this.situation, refused, unknown },
      ),
    );
  }

  private awaitCatchUp(): boolean {
    if (!includesStage(this.stage, 'replication')) return this.isDue;
    const index = this.leader()?.status.commitIndex ?? 0;
    const findLagging = (): NodeState[] =>
      this.connected().filter(({ status }) => Math.min(status.commitIndex ?? 0, lastIndexOf(status)) < index);
    if (this.waitFor(() => findLagging().length === 0, replicationMs)) return this.isDue;
    const { snapshotIndex = 0 } = this.leader()?.status ?? {};
    return this.fail(
      labProperties.catchUp,
      msg(
        'lab/lagging',
        '{members} did not commit entry {index} in {seconds} s without any fault, although the leader had',
        {
          members: findLagging().map(({ number }) => this.nameOf(number)),
          index,
          seconds: replicationMs / 1000,
        },
      ),
      findLagging().some(({ status }) => (status.commitIndex ?? 0) < snapshotIndex)
        ? 'snapshots'
        : 'replication',
    );
  }

  /** Waits until the leader has discarded entries that the partitioned members lack. */
  private awaitLag(): void {
    if (!includesStage(this.stage, 'snapshots')) return;
    const lagging = this.readMembers().filter(({ number }) => this.partitioned.includes(number));
    const lastIndex = Math.max(...lagging.map(({ status }) => lastIndexOf(status)));
    this.waitWithClients(() => (this.leader()?.status.snapshotIndex ?? 0) > lastIndex, lagMs);
  }
}
