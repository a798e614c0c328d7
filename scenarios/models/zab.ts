/**
 * Zab, ZooKeeper's protocol (Junqueira, Reed and Serafini 2011): one leader gives every change a number, and all apply them in that order.
 *
 *     election          everybody votes for the newest history: the highest (epoch, last zxid, id) that a majority has
 *     discovery         join -> newEpoch -> promise       a majority promises never to follow an older epoch
 *     synchronisation   sync -> ack                       followers cut what the leader never had, and get what they miss
 *     broadcast         propose -> ack -> commit          a follower acknowledges what is safe on its disk; a majority commits
 *
 * A zxid is an epoch and a counter. Messages of an older connection are dropped, and gaps are sent again, as TCP does it for the original.
 * Different from the original: no snapshots (the log is kept whole), and ticks of 100 ms, not 2 s, so that short runs see elections.
 */
import type { Machine } from '../../sim/runtimes/callback/callback.ts';

const tickMs = 100;
/** Ticks without a majority (the leader) or without the leader (followers) until it is given up: `syncLimit`, 5 in the original's example. */
const syncTicks = 5;
/** The same for who still joins: `initLimit`, 10 there. */
const joinTicks = 10;
/** A better vote may still be on its way: 200 ms, a tenth of a tick, in the original. */
const lastVotesMs = 20;

const epochUnit = 2 ** 32;
export const epochOf = (zxid: number): number => Math.floor(zxid / epochUnit);
/** `2.14`: epoch and counter. */
export const zxidText = (zxid: number): string => `${epochOf(zxid)}.${zxid % epochUnit}`;

/** A change with its number, and the request that it came from. */
export interface Transaction<Change> {
  readonly zxid: number;
  readonly request: string;
  readonly change: Change;
}

/** A line of the log file. Whatever a crash tore is left out up to the next start. */
type Line<Change> =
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

/** Between a follower and its leader. `link` is the connection. */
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
  /** "Tell me when I have seen all that you know", and up to where that is. */
  | { readonly type: 'whereTo' | 'upTo'; readonly request: string; readonly last: number };

type Message<Change> =
  | ({ readonly type: 'vote'; readonly phase: Phase; readonly round: number } & Vote)
  | (LinkMessage<Change> & { readonly link: number; readonly epoch: number });

/** A follower, as its leader knows it. */
interface Follower {
  readonly link: number;
  heardMs: number;
  /** Where its log ended when it promised; null: not yet. */
  from: number | null;
  /** The last zxid on its disk; null until it is synchronised. */
  acked: number | null;
}

/** Who uses the protocol. */
export interface User<Change> {
  /** In the same order on all machines. */
  readonly apply: (transaction: Transaction<Change>) => void;
  /** What the leader is to hear from this member with the next acknowledgement. */
  readonly news: () => readonly number[];
  readonly heard: (news: readonly number[]) => void;
  /** Of a leader, and only while it leads. */
  readonly tick: () => void;
  /** It no longer belongs to a leader, or does so anew: what was asked of the old one may never be answered. */
  readonly moved: () => void;
}

export class Zab<Change> {
  phase: Phase = 'electing';
  /** Reads may be answered: it has been brought up to date by a leader that it still hears. */
  isServing = false;
  /** Highest epoch promised, and that of the history in the log. */
  private accepted = 0;
  private current = 0;
  readonly log: Transaction<Change>[] = [];
  /** How many of the log are applied. */
  appliedCount = 0;
  private readonly machine: Machine;
  private readonly user: User<Change>;
  private readonly majority: number;
  /** Grows with each phase: what was begun in an older one has no effect any more. */
  private turn = 0;
  private hasFailed = false;
  private heardMs = 0;

  private round = 0;
  private vote: Vote;
  private readonly votes = new Map<number, Vote>();

  private leader = 0;
  private link = 0;
  /** The epoch of the present leader; 0 until it is known. */
  private epoch = 0;
  /** It has promised this epoch to this very leader, and nobody else: only then it counts. */
  private hasPromised = false;
  private isSynchronising = false;
  private isSynchronised = false;
  /** The last zxid that is safe on its disk. */
  private durable = 0;
  private committed = -1;
  /** Who waits until all up to a zxid is applied. */
  private readonly waiting = new Map<string, { readonly zxid: number; readonly done: () => void }>();

  private readonly followers = new Map<number, Follower>();
  /** The epochs that those who joined had promised before, and who promised the new one. */
  private readonly joined = new Map<number, number>();
  private readonly promised = new Set<number>();
  /** Requests of this epoch: the network may bring one twice. */
  private readonly taken = new Set<string>();

  constructor(machine: Machine, user: User<Change>) {
    this.machine = machine;
    this.user = user;
    this.majority = Math.floor(machine.members.length / 2) + 1;
    this.load();
    this.vote = this.ownVote();
    // What was read may be in the page cache only.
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

  // --- the disk: one file, to which lines are added

  private load(): void {
    let isTorn = false;
    for (const text of (this.machine.disk.readText('log') ?? '').split('\n')) {
      const line = text === '' ? undefined : lineOf<Change>(text);
      if (line === null) isTorn = true;
      else if (line !== undefined && 'start' in line) isTorn = false;
      else if (line !== undefined && !isTorn) this.take(line);
    }
  }

  private take(line: Line<Change>): void {
    if ('zxid' in line) this.log.push(line);
    else if ('accepted' in line) this.accepted = line.accepted;
    else if ('current' in line) this.current = line.current;
    else if ('cutAfter' in line) this.log.length = this.countUpTo(line.cutAfter);
  }

  /** `then` is called when all lines are safe, unless this phase is over. */
  private save(lines: readonly Line<Change>[], then: () => void): void {
    const { turn, machine } = this;
    for (const line of lines) this.take(line);
    machine.disk.append('log', `\n${lines.map((line) => JSON.stringify(line)).join('\n')}\n`);
    machine.disk.sync('log', (error) => {
      // Nobody knows now what the disk holds: it says nothing more.
      if (error !== null) this.hasFailed = true;
      else if (turn === this.turn && !this.hasFailed) then();
    });
  }

  /** How many transactions have this zxid or a lower one. */
  private countUpTo(zxid: number): number {
    let count = this.log.length;
    while (count > 0 && (this.log[count - 1] as Transaction<Change>).zxid > zxid) count--;
    return count;
  }

  // --- phases

  private enter(phase: Phase, leader: number): void {
    this.turn++;
    this.phase = phase;
    this.leader = leader;
    this.link = this.machine.random.between(1, 2 ** 30);
    this.epoch = 0;
    this.committed = -1;
    this.isServing = this.hasPromised = this.isSynchronising = this.isSynchronised = false;
    this.heardMs = this.machine.nowMs();
    for (const each of [this.waiting, this.followers, this.joined, this.promised, this.taken]) each.clear();
    this.user.moved();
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
    if (this.phase === 'electing') this.tellVote();
    else if (this.phase === 'leading') this.tickLeader();
    else if (this.isOverdue(this.heardMs)) this.elect();
    else if (this.isSynchronised) this.acknowledge(this.durable);
    else this.tell(this.leader, { type: 'join', accepted: this.accepted });
  }

  private isOverdue(heardMs: number): boolean {
    return this.machine.nowMs() - heardMs > (this.isServing ? syncTicks : joinTicks) * tickMs;
  }

  onMessage(message: Message<Change>, from: number): void {
    if (this.hasFailed || this.turn === 0) return;
    if (message.type === 'vote') this.onVote(message, from);
    else if (this.phase === 'leading') this.onFollower(message, from);
    else if (this.phase === 'following' && from === this.leader && message.link === this.link)
      this.onLeader(message);
  }

  private tell(to: number, message: LinkMessage<Change>): void {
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
    this.tellVote();
  }

  private tellVote(to: readonly number[] = this.machine.members): void {
    const { phase, round, vote, machine } = this;
    for (const other of to) {
      if (other !== machine.number) machine.send(other, { type: 'vote', phase, round, ...vote });
    }
  }

  private onVote({ phase, round, epoch, last, id }: Message<Change> & { type: 'vote' }, from: number): void {
    const vote = { epoch, last, id };
    if (this.phase !== 'electing') {
      if (phase === 'electing') this.tellVote([from]);
      return;
    }
    if (phase !== 'electing') {
      // Whoever comes late joins the leader that there is.
      if (phase === 'leading') this.follow(from);
      return;
    }
    if (round < this.round) {
      this.tellVote([from]);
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
    const { turn, vote: mine } = this;
    if (!this.isElected()) return;
    this.machine.after(lastVotesMs, () => {
      if (turn !== this.turn || mine !== this.vote || !this.isElected()) return;
      if (mine.id === this.machine.number) this.lead();
      else this.follow(mine.id);
    });
  }

  private isElected(): boolean {
    return [...this.votes.values()].filter(({ id }) => id === this.vote.id).length >= this.majority;
  }

  // --- a follower

  private follow(leader: number): void {
    this.enter('following', leader);
    this.tell(leader, { type: 'join', accepted: this.accepted });
  }

  private onLeader(message: Message<Change> & { readonly link: number }): void {
    const { epoch } = message;
    if (epoch < this.accepted) return;
    this.heardMs = this.machine.nowMs();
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
    this.save(epoch > this.accepted ? [{ accepted: epoch }] : [], () => this.tellPromise(this.last));
  }

  private tellPromise(last: number): void {
    this.tell(this.leader, { type: 'promise', isNew: this.hasPromised, current: this.current, last });
  }

  /** The leader's history replaces its own from where they part; only then does it belong to the new epoch. */
  private synchronise(after: number, list: readonly Transaction<Change>[]): void {
    if (this.isSynchronising || this.epoch === 0) return;
    const count = this.countUpTo(after);
    const known = this.log[count - 1]?.zxid ?? 0;
    if (known !== after) {
      // It has never had that one: from the one before, please.
      this.tellPromise(known);
      return;
    }
    if (count < this.appliedCount)
      throw new Error(`a leader cuts ${zxidText(this.applied)}, which was committed`);
    this.isSynchronising = true;
    this.save([{ cutAfter: after }, ...list, { current: this.epoch }], () => {
      this.isSynchronised = true;
      this.durable = this.last;
      this.acknowledge(this.durable);
    });
  }

  private acknowledge(last: number): void {
    this.tell(this.leader, { type: 'ack', last, news: this.user.news() });
  }

  private onProposal(after: number, list: readonly Transaction<Change>[]): void {
    if (after > this.last) {
      this.tell(this.leader, { type: 'missing', last: this.last, news: [] });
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

  /** Applies what a majority has, as far as it is here. */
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

  // --- a leader

  private lead(): void {
    this.enter('leading', this.machine.number);
    this.joined.set(this.machine.number, this.accepted);
    this.discover();
  }

  private tickLeader(): void {
    const { followers } = this;
    // Whoever is silent has lost its connection, and comes back with a new one.
    for (const [from, { heardMs }] of followers) if (this.isOverdue(heardMs)) followers.delete(from);
    if (followers.size + 1 < this.majority && (this.isServing || this.isOverdue(this.heardMs))) {
      this.elect();
      return;
    }
    for (const [to, { acked }] of followers) if (acked !== null && acked < this.last) this.propose(to, acked);
    this.tellCommitted();
    if (this.isServing) this.user.tick();
  }

  private onFollower(message: LinkMessage<Change> & { link: number; epoch: number }, from: number): void {
    if (message.type === 'join') {
      this.onJoin(from, message.link, message.accepted);
      return;
    }
    const follower = this.followers.get(from);
    if (follower?.link !== message.link || message.epoch !== this.epoch) return;
    follower.heardMs = this.machine.nowMs();
    if (message.type === 'promise') this.onPromise(from, follower, message);
    else if (message.type === 'missing') this.propose(from, message.last);
    else if (message.type === 'request') this.order(message.request, message.change);
    else if (message.type === 'whereTo') this.tell(from, { ...message, type: 'upTo', last: this.last });
    else if (message.type === 'ack') {
      this.user.heard(message.news);
      follower.acked = Math.max(follower.acked ?? 0, message.last);
      this.tally();
    }
  }

  private onJoin(from: number, link: number, accepted: number): void {
    const heardMs = this.machine.nowMs();
    const known = this.followers.get(from);
    if (known?.link === link) known.heardMs = heardMs;
    else this.followers.set(from, { link, heardMs, from: null, acked: null });
    this.joined.set(from, accepted);
    if (this.epoch === 0) this.discover();
    else this.tell(from, { type: 'newEpoch' });
  }

  /** The new epoch is higher than any that a majority has promised. */
  private discover(): void {
    if (this.joined.size < this.majority) return;
    this.epoch = Math.max(...this.joined.values()) + 1;
    this.save([{ accepted: this.epoch }], () => {
      this.promised.add(this.machine.number);
      this.begin();
    });
    for (const to of this.followers.keys()) this.tell(to, { type: 'newEpoch' });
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
    // The election saw to it that this is rare: votes get old.
    if (isNewer({ epoch: current, last, id: 0 }, { ...this.ownVote(), id: 0 })) this.elect();
    else {
      this.promised.add(from);
      this.begin();
    }
  }

  /** With a majority's promises no older leader can commit anything: its own history is the history. */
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
    this.tell(to, { type: 'sync', after: this.log[count - 1]?.zxid ?? 0, list: this.log.slice(count) });
  }

  private propose(to: number, after: number): void {
    this.tell(to, { type: 'propose', after, list: this.log.slice(this.countUpTo(after)) });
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
    this.tellCommitted();
  }

  private tellCommitted(): void {
    const { committed } = this;
    if (committed < 0) return;
    for (const [to, { acked }] of this.followers)
      if (acked !== null) this.tell(to, { type: 'commit', committed });
  }

  // --- what a member asks for

  /** Has the leader order a change. `request` comes back with it, if it ever does. */
  submit(request: string, change: Change): void {
    if (this.phase === 'leading') this.order(request, change);
    else this.tell(this.leader, { type: 'request', request, change });
  }

  /** Calls back when all is applied here that the leader knows of. It trusts the leader's belief to lead. */
  catchUp(request: string, done: () => void): void {
    this.waiting.set(request, { zxid: Infinity, done });
    if (this.phase === 'leading') this.reach(request, this.last);
    else this.tell(this.leader, { type: 'whereTo', request, last: 0 });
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

/** Null for what a crash has torn. */
function lineOf<Change>(text: string): Line<Change> | null {
  try {
    return JSON.parse(text) as Line<Change>;
  } catch {
    return null;
  }
}
