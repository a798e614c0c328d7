/**
 * Zab, ZooKeeper's atomic broadcast protocol (Junqueira, Reed and Serafini 2011). The leader assigns each
 * change a zxid (an epoch and a counter), and all members apply changes in zxid order.
 *
 *     election          members vote for the highest (epoch, last zxid, id) until a majority agrees
 *     discovery         join -> newEpoch -> promise   a majority promises to reject older epochs
 *     synchronisation   sync -> ack                   followers truncate or extend their logs to match
 *     broadcast         propose -> ack -> commit      followers ack after a sync; a majority commits
 *
 * To emulate TCP, messages from an older connection are dropped and gaps are retransmitted.
 *
 * Differences from ZooKeeper: there are no snapshots, so the whole log is kept. A tick is 100 ms instead of 2
 * s, so that short runs include elections.
 */
import type { Machine } from '../../sim/runtimes/callback/callback.ts';

const tickMs = 100;
/**
 * `syncLimit`: the ticks after which a leader without a majority, or a follower without a leader, starts an
 * election. 5 in ZooKeeper's sample configuration.
 */
const syncTicks = 5;
/** `initLimit`: the same limit for a member that is still joining. 10 in ZooKeeper's sample configuration. */
const joinTicks = 10;
/**
 * How long to wait for a better vote before concluding an election. As in ZooKeeper, this is a small fraction
 * of a tick.
 */
const lastVotesMs = 20;

const epochUnit = 2 ** 32;
export const epochOf = (zxid: number): number => Math.floor(zxid / epochUnit);
/** Formats a zxid as `epoch.counter`, such as `2.14`. */
export const formatZxid = (zxid: number): string => `${epochOf(zxid)}.${zxid % epochUnit}`;

/** A change with its zxid and the id of the request that caused it. */
export interface Transaction<Change> {
  readonly zxid: number;
  readonly request: string;
  readonly change: Change;
}

/**
 * A line of the log file. Each process appends a `start` line when it starts. If a crash tore a line, loading
 * skips everything from there to the next `start` line.
 */
type LogRecord<Change> =
  | Transaction<Change>
  | { readonly accepted: number }
  | { readonly current: number }
  | { readonly cutAfter: number }
  | { readonly start: true };

interface Vote {
  readonly epoch: number;
  readonly last: number;
  readonly id: number;
}

type Phase = 'electing' | 'following' | 'leading';

/**
 * A message between a follower and its leader. It is sent with a `link` number that identifies the
 * connection.
 */
type LinkMessage<Change> =
  | { readonly type: 'join'; readonly accepted: number }
  | { readonly type: 'newEpoch' }
  | { readonly type: 'promise'; readonly isNew: boolean; readonly current: number; readonly last: number }
  | {
      readonly type: 'sync' | 'propose';
      readonly after: number;
      readonly list: readonly Transaction<Change>[];
    }
  | { readonly type: 'ack' | 'missing'; readonly last: number; readonly news: readonly number[] }
  | { readonly type: 'commit'; readonly committed: number }
  | { readonly type: 'request'; readonly request: string; readonly change: Change }
  /**
   * These implement ZooKeeper's `sync` request: `catchUp` asks for the leader's last zxid, and `upTo` returns
   * it.
   */
  | { readonly type: 'catchUp' | 'upTo'; readonly request: string; readonly last: number };

type Message<Change> =
  | ({ readonly type: 'vote'; readonly phase: Phase; readonly round: number } & Vote)
  | (LinkMessage<Change> & { readonly link: number; readonly epoch: number });

/** A follower's progress, as the leader tracks it. */
interface Follower {
  readonly link: number;
  lastContactMs: number;
  /** The follower's last zxid when it promised the epoch, or null before that. */
  from: number | null;
  /** The last zxid on the follower's disk, or null until it is synchronised. */
  acked: number | null;
}

/** The callbacks of the application that runs on Zab. */
export interface ZabApplication<Change> {
  /** Applies a committed transaction. Called in the same order on all machines. */
  readonly apply: (transaction: Transaction<Change>) => void;
  /**
   * Returns data to piggyback on this member's next acknowledgement. The leader receives it in `onPiggyback`.
   */
  readonly news: () => readonly number[];
  readonly onPiggyback: (news: readonly number[]) => void;
  /** Called on every tick while this member leads. */
  readonly tick: () => void;
  /** Called when the member loses or changes its leader. Pending requests may never complete. */
  readonly onLeaderChange: () => void;
}

export class Zab<Change> {
  phase: Phase = 'electing';
  /** True if the member may serve reads: it is synchronised with a leader and still in contact with it. */
  isServing = false;
  /**
   * `accepted` is the highest epoch that this member has promised. `current` is the epoch of the last leader
   * that it synchronised its log with.
   */
  private accepted = 0;
  private current = 0;
  readonly log: Transaction<Change>[] = [];
  /** The number of applied transactions. */
  appliedCount = 0;
  private readonly machine: Machine;
  private readonly user: ZabApplication<Change>;
  private readonly majority: number;
  /** Incremented on each phase change, so that callbacks from an earlier phase are ignored. */
  private generation = 0;
  private hasFailed = false;
  private lastContactMs = 0;

  private round = 0;
  private vote: Vote;
  private readonly votes = new Map<number, Vote>();

  private leader = 0;
  private link = 0;
  /** The current leader's epoch, or 0 until it is known. */
  private epoch = 0;
  /**
   * True if this member's promise to the current leader was its first for that epoch. Only such a promise
   * counts towards the leader's majority.
   */
  private hasPromised = false;
  private isSynchronising = false;
  private isSynchronised = false;
  /** The last zxid synced to disk. */
  private durable = 0;
  private committed = -1;
  /** Requests that wait for a zxid to be applied. */
  private readonly waiting = new Map<string, { readonly zxid: number; readonly done: () => void }>();

  private readonly followers = new Map<number, Follower>();
  /**
   * `joined` holds the epoch that each joining member had accepted. `promised` holds the members that
   * promised the new epoch.
   */
  private readonly joined = new Map<number, number>();
  private readonly promised = new Set<number>();
  /** The ids of this epoch's requests, for dropping duplicates. */
  private readonly taken = new Set<string>();

  constructor(machine: Machine, user: ZabApplication<Change>) {
    this.machine = machine;
    this.user = user;
    this.majority = Math.floor(machine.members.length / 2) + 1;
    this.load();
    this.vote = this.ownVote();
    // Sync first, because the data just read may exist only in the page cache.
    this.save([{ start: true }], () => {
      this.elect();
      this.tick();
    });
  }

  get last(): number {
    return this.log.at(-1)?.zxid ?? 0;
  }

  get applied(): number {
    return this.log[this.appliedCount - 1]?.zxid ?? 0;
  }

  // --- storage: one append-only file

  private load(): void {
    let isTorn = false;
    for (const text of (this.machine.disk.readText('log') ?? '').split('\n')) {
      const line = text === '' ? undefined : lineOf<Change>(text);
      if (line === null) isTorn = true;
      else if (line !== undefined && 'start' in line) isTorn = false;
      else if (line !== undefined && !isTorn) this.take(line);
    }
  }

  private take(line: LogRecord<Change>): void {
    if ('zxid' in line) this.log.push(line);
    else if ('accepted' in line) this.accepted = line.accepted;
    else if ('current' in line) this.current = line.current;
    else if ('cutAfter' in line) this.log.length = this.countUpTo(line.cutAfter);
  }

  /**
   * Appends and syncs `lines`, then calls `then`, unless the member has entered a new phase or any sync has
   * failed.
   */
  private save(lines: readonly LogRecord<Change>[], then: () => void): void {
    const { generation, machine } = this;
    for (const line of lines) this.take(line);
    machine.disk.append('log', `\n${lines.map((line) => JSON.stringify(line)).join('\n')}\n`);
    machine.disk.sync('log', (error) => {
      // After a failed sync the disk's contents are unknown, so the member stops participating.
      if (error !== null) this.hasFailed = true;
      else if (generation === this.generation && !this.hasFailed) then();
    });
  }

  /** Returns the number of transactions up to and including `zxid`. */
  private countUpTo(zxid: number): number {
    let count = this.log.length;
    while (count > 0 && (this.log[count - 1] as Transaction<Change>).zxid > zxid) count--;
    return count;
  }

  // --- phases

  private enter(phase: Phase, leader: number): void {
    this.generation++;
    this.phase = phase;
    this.leader = leader;
    this.link = this.machine.random.between(1, 2 ** 30);
    this.epoch = 0;
    this.committed = -1;
    this.isServing = this.hasPromised = this.isSynchronising = this.isSynchronised = false;
    this.lastContactMs = this.machine.nowMs();
    for (const each of [this.waiting, this.followers, this.joined, this.promised, this.taken]) each.clear();
    this.user.onLeaderChange();
    this.show();
  }

  private show(): void {
    const { phase, leader, epoch, isServing, machine } = this;
    const role =
      phase === 'following' ? 'follower' : phase === 'leading' && isServing ? 'leader' : 'candidate';
    machine.show({ role, epoch: Math.max(epoch, this.current), leader });
  }

  private tick(): void {
    if (this.hasFailed) return;
    this.machine.after(tickMs, () => this.tick());
    if (this.phase === 'electing') this.sendVote();
    else if (this.phase === 'leading') this.tickLeader();
    else if (this.isOverdue(this.lastContactMs)) this.elect();
    else if (this.isSynchronised) this.acknowledge(this.durable);
    else this.sendOnLink(this.leader, { type: 'join', accepted: this.accepted });
  }

  private isOverdue(lastContactMs: number): boolean {
    return this.machine.nowMs() - lastContactMs > (this.isServing ? syncTicks : joinTicks) * tickMs;
  }

  onMessage(message: Message<Change>, from: number): void {
    if (this.hasFailed || this.generation === 0) return;
    if (message.type === 'vote') this.onVote(message, from);
    else if (this.phase === 'leading') this.onFollower(message, from);
    else if (this.phase === 'following' && from === this.leader && message.link === this.link)
      this.onLeader(message);
  }

  private sendOnLink(to: number, message: LinkMessage<Change>): void {
    const link = this.followers.get(to)?.link ?? this.link;
    this.machine.send(to, { ...message, link, epoch: this.epoch });
  }

  // --- election

  private ownVote(): Vote {
    return { epoch: this.current, last: this.last, id: this.machine.number };
  }

  private elect(): void {
    this.enter('electing', 0);
    this.round++;
    this.votes.clear();
    this.support(this.ownVote());
    this.conclude();
  }

  private support(vote: Vote): void {
    this.vote = vote;
    this.votes.set(this.machine.number, vote);
    this.sendVote();
  }

  private sendVote(to: readonly number[] = this.machine.members): void {
    const { phase, round, vote, machine } = this;
    for (const other of to) {
      if (other !== machine.number) machine.send(other, { type: 'vote', phase, round, ...vote });
    }
  }

  private onVote({ phase, round, epoch, last, id }: Message<Change> & { type: 'vote' }, from: number): void {
    const vote = { epoch, last, id };
    if (this.phase !== 'electing') {
      if (phase === 'electing') this.sendVote([from]);
      return;
    }
    if (phase !== 'electing') {
      // The sender is not in an election. If it is the leader, follow it.
      if (phase === 'leading') this.follow(from);
      return;
    }
    if (round < this.round) {
      this.sendVote([from]);
      return;
    }
    if (round > this.round) {
      this.round = round;
      this.votes.clear();
      const own = this.ownVote();
      this.support(isNewer(vote, own) ? vote : own);
    } else if (isNewer(vote, this.vote)) this.support(vote);
    this.votes.set(from, vote);
    this.conclude();
  }

  private conclude(): void {
    const { generation, vote: mine } = this;
    if (!this.isElected()) return;
    this.machine.after(lastVotesMs, () => {
      if (generation !== this.generation || mine !== this.vote || !this.isElected()) return;
      if (mine.id === this.machine.number) this.lead();
      else this.follow(mine.id);
    });
  }

  private isElected(): boolean {
    return [...this.votes.values()].filter(({ id }) => id === this.vote.id).length >= this.majority;
  }

  // --- follower

  private follow(leader: number): void {
    this.enter('following', leader);
    this.sendOnLink(leader, { type: 'join', accepted: this.accepted });
  }

  private onLeader(message: Message<Change> & { readonly link: number }): void {
    const { epoch } = message;
    if (epoch < this.accepted) return;
    this.lastContactMs = this.machine.nowMs();
    if (message.type === 'newEpoch') this.promise(epoch);
    else if (message.type === 'sync') this.synchronise(message.after, message.list);
    else if (!this.isSynchronised) return;
    else if (message.type === 'propose') this.onProposal(message.after, message.list);
    else if (message.type === 'commit') this.commit(message.committed);
    else if (message.type === 'upTo') this.reach(message.request, message.last);
  }

  private promise(epoch: number): void {
    if (this.isSynchronising) return;
    this.epoch = epoch;
    if (epoch > this.accepted) this.hasPromised = true;
    this.save(epoch > this.accepted ? [{ accepted: epoch }] : [], () => this.sendPromise(this.last));
  }

  private sendPromise(last: number): void {
    this.sendOnLink(this.leader, { type: 'promise', isNew: this.hasPromised, current: this.current, last });
  }

  /**
   * Replaces the log from the point where it diverges from the leader's. Only then does the member adopt the
   * new epoch.
   */
  private synchronise(after: number, list: readonly Transaction<Change>[]): void {
    if (this.isSynchronising || this.epoch === 0) return;
    const count = this.countUpTo(after);
    const known = this.log[count - 1]?.zxid ?? 0;
    if (known !== after) {
      // This log does not contain `after`, so ask the leader to synchronise from the last zxid before it.
      this.sendPromise(known);
      return;
    }
    if (count < this.appliedCount)
      throw new Error(`the leader truncated ${formatZxid(this.applied)}, which was committed`);
    this.isSynchronising = true;
    this.save([{ cutAfter: after }, ...list, { current: this.epoch }], () => {
      this.isSynchronised = true;
      this.durable = this.last;
      this.acknowledge(this.durable);
    });
  }

  private acknowledge(last: number): void {
    this.sendOnLink(this.leader, { type: 'ack', last, news: this.user.news() });
  }

  private onProposal(after: number, list: readonly Transaction<Change>[]): void {
    if (after > this.last) {
      this.sendOnLink(this.leader, { type: 'missing', last: this.last, news: [] });
      return;
    }
    const fresh = list.filter(({ zxid }) => zxid > this.last);
    if (fresh.length === 0) return;
    const last = fresh.at(-1)?.zxid ?? 0;
    this.save(fresh, () => {
      this.durable = last;
      this.acknowledge(last);
    });
  }

  /** Applies the transactions up to `committed`, as far as this member's log has them. */
  private commit(committed: number): void {
    const count = this.countUpTo(committed);
    while (this.appliedCount < count) this.user.apply(this.log[this.appliedCount++] as Transaction<Change>);
    if (!this.isServing && this.applied === committed) {
      this.isServing = true;
      this.show();
    }
    for (const [request, { zxid, done }] of this.waiting) {
      if (zxid > this.applied) continue;
      this.waiting.delete(request);
      done();
    }
  }

  // --- leader

  private lead(): void {
    this.enter('leading', this.machine.number);
    this.joined.set(this.machine.number, this.accepted);
    this.discover();
  }

  private tickLeader(): void {
    const { followers } = this;
    // Drop silent followers. They rejoin on a new connection.
    for (const [from, { lastContactMs }] of followers)
      if (this.isOverdue(lastContactMs)) followers.delete(from);
    if (followers.size + 1 < this.majority && (this.isServing || this.isOverdue(this.lastContactMs))) {
      this.elect();
      return;
    }
    for (const [to, { acked }] of followers) if (acked !== null && acked < this.last) this.propose(to, acked);
    this.sendCommit();
    if (this.isServing) this.user.tick();
  }

  private onFollower(message: LinkMessage<Change> & { link: number; epoch: number }, from: number): void {
    if (message.type === 'join') {
      this.onJoin(from, message.link, message.accepted);
      return;
    }
    const follower = this.followers.get(from);
    if (follower?.link !== message.link || message.epoch !== this.epoch) return;
    follower.lastContactMs = this.machine.nowMs();
    if (message.type === 'promise') this.onPromise(from, follower, message);
    else if (message.type === 'missing') this.propose(from, message.last);
    else if (message.type === 'request') this.order(message.request, message.change);
    else if (message.type === 'catchUp') this.sendOnLink(from, { ...message, type: 'upTo', last: this.last });
    else if (message.type === 'ack') {
      this.user.onPiggyback(message.news);
      follower.acked = Math.max(follower.acked ?? 0, message.last);
      this.tally();
    }
  }

  private onJoin(from: number, link: number, accepted: number): void {
    const lastContactMs = this.machine.nowMs();
    const known = this.followers.get(from);
    if (known?.link === link) known.lastContactMs = lastContactMs;
    else this.followers.set(from, { link, lastContactMs, from: null, acked: null });
    this.joined.set(from, accepted);
    if (this.epoch === 0) this.discover();
    else this.sendOnLink(from, { type: 'newEpoch' });
  }

  /** Once a majority has joined, picks an epoch higher than any that they have accepted. */
  private discover(): void {
    if (this.joined.size < this.majority) return;
    this.epoch = Math.max(...this.joined.values()) + 1;
    this.save([{ accepted: this.epoch }], () => {
      this.promised.add(this.machine.number);
      this.begin();
    });
    for (const to of this.followers.keys()) this.sendOnLink(to, { type: 'newEpoch' });
  }

  private onPromise(
    from: number,
    follower: Follower,
    { isNew, current, last }: LinkMessage<Change> & { type: 'promise' },
  ): void {
    follower.from = last;
    if (this.isSynchronising) {
      this.bringUpToDate(from, last);
      return;
    }
    if (!isNew) return;
    // The follower has a newer history. This is rare, and happens when the election used stale votes.
    if (isNewer({ epoch: current, last, id: 0 }, { ...this.ownVote(), id: 0 })) this.elect();
    else {
      this.promised.add(from);
      this.begin();
    }
  }

  /**
   * Starts synchronisation once a majority has promised. No older leader can commit after that, so this
   * leader's log is authoritative.
   */
  private begin(): void {
    if (this.promised.size < this.majority || this.isSynchronising) return;
    this.isSynchronising = true;
    const { last } = this;
    this.save([{ current: this.epoch }], () => {
      this.isSynchronised = true;
      this.durable = last;
      this.tally();
    });
    for (const [to, { from }] of this.followers) if (from !== null) this.bringUpToDate(to, from);
  }

  private bringUpToDate(to: number, last: number): void {
    const count = this.countUpTo(last);
    this.sendOnLink(to, { type: 'sync', after: this.log[count - 1]?.zxid ?? 0, list: this.log.slice(count) });
  }

  private propose(to: number, after: number): void {
    this.sendOnLink(to, { type: 'propose', after, list: this.log.slice(this.countUpTo(after)) });
  }

  private order(request: string, change: Change): void {
    if (!this.isServing || this.taken.has(request)) return;
    this.taken.add(request);
    const after = this.last;
    const zxid = Math.max(after, this.epoch * epochUnit) + 1;
    this.save([{ zxid, request, change }], () => {
      this.durable = zxid;
      this.tally();
    });
    for (const [to, { acked }] of this.followers) if (acked !== null) this.propose(to, after);
  }

  private tally(): void {
    const safe = [...this.followers.values()].flatMap(({ acked }) => acked ?? []);
    if (this.isSynchronised) safe.push(this.durable);
    const committed = safe.sort((a, b) => b - a)[this.majority - 1] ?? -1;
    if (committed <= this.committed) return;
    this.committed = committed;
    this.commit(committed);
    this.sendCommit();
  }

  private sendCommit(): void {
    const { committed } = this;
    if (committed < 0) return;
    for (const [to, { acked }] of this.followers)
      if (acked !== null) this.sendOnLink(to, { type: 'commit', committed });
  }

  // --- application interface

  /** Submits a change to the leader. If it commits, the applied transaction carries `request`. */
  submit(request: string, change: Change): void {
    if (this.phase === 'leading') this.order(request, change);
    else this.sendOnLink(this.leader, { type: 'request', request, change });
  }

  /**
   * Calls `done` once this member has applied the leader's whole log. The leader does not confirm that it
   * still leads.
   */
  catchUp(request: string, done: () => void): void {
    this.waiting.set(request, { zxid: Infinity, done });
    if (this.phase === 'leading') this.reach(request, this.last);
    else this.sendOnLink(this.leader, { type: 'catchUp', request, last: 0 });
  }

  private reach(request: string, zxid: number): void {
    const waiting = this.waiting.get(request);
    if (waiting === undefined) return;
    this.waiting.set(request, { ...waiting, zxid });
    this.commit(this.applied);
  }
}

function isNewer(a: Vote, b: Vote): boolean {
  return (a.epoch - b.epoch || a.last - b.last || a.id - b.id) > 0;
}

/** Parses a log line. Returns null if a crash tore it. */
function lineOf<Change>(text: string): LogRecord<Change> | null {
  try {
    return JSON.parse(text) as LogRecord<Change>;
  } catch {
    return null;
  }
}
