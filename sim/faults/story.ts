/**
 * The vocabulary a scenario's nemesis is written in: `story.crash(leader); yield* story.sleep(200); story.restart(leader);`. Members are numbers
 * from 1, clients too.
 *
 * Each fault brings its own verbs (the records in this folder). This class adds what a story sees, how it waits, and what is made of several
 * faults: shapes of partitions, restarts one after the other, strikes at whoever leads. A story that asks for what its run has not is told so
 * at once, with a StoryError.
 */
import type { BugId } from '../../core/bugs.ts';
import type { CrashMode } from '../world/disk/faults.ts';
import type { RandomStream } from '../world/random.ts';
import { type Script, sleep, until } from '../world/script.ts';
import { actionFault } from './check.ts';
import {
  type ClusterRequest,
  type DiskView,
  isUpTo,
  machinesIn,
  membersText,
  type Nemesis,
  type RunSizes,
} from './fault.ts';
import { faults, type InterventionAction } from './intervention.ts';

/** A story asked for what no run of its size can do. */
export class StoryError extends Error {
  override readonly name = 'StoryError';
}

/** What a nemesis may see of the world and do to it. */
export interface StoryHost {
  /** Who is in the cluster now, voters and learners, ascending. */
  readonly members: readonly number[];
  /** Machines that were never members. */
  readonly spares: readonly number[];
  isLearner(member: number): boolean;
  /** A client's number on the network. */
  endpointOfClient(client: number): number;
  /** Asks a member to change the cluster; returns the call's number, 0 if it can't be asked now. */
  ask(request: ClusterRequest, member: number, via: number): number;
  /** `ok`, an error's text, or null as long as there is no answer. */
  adminAnswer(call: number): string | null;
  readonly clientCount: number;
  /** Applies the fault now and records it in the run's list. False if nothing was done: it makes no sense now, or the atlas forbids it. */
  intervene(action: InterventionAction): boolean;
  disk(member: number): DiskView;
  /** The running leader of the highest term, or 0. */
  leader(): number;
  /** Whether the member itself thinks it leads, rightly or not; a paused one may. */
  believesToLead(member: number): boolean;
  isUp(member: number): boolean;
  isPaused(member: number): boolean;
  commitIndex(member: number): number;
  /** Planted bugs that the member's program has from its next start on. */
  bugsOf(member: number): readonly BugId[];
  /** Where a member can be ended: etcd's names. */
  readonly failpointSites: readonly string[];
  reached(goal: string): void;
  note(text: string): void;
}

/** A request to change the cluster is answered within this time, or never. */
const adminTimeoutMs = 8000;

/** A member that is asked to end does so within this time, or its disk stands still. */
const stopTimeoutMs = 10_000;

/** How often a story looks who leads. */
const leaderPollMs = 20;

/** How fast a disk syncs where no story has made it slow. */
export const usualDisk = { syncMinMs: 0.3, syncMeanMs: 1.7 };

type VerbsOf<Of> = Of extends { readonly verbs?: infer Verbs }
  ? unknown extends Verbs
    ? never
    : NonNullable<Verbs>
  : never;
type All<Union> = (Union extends unknown ? (each: Union) => void : never) extends (all: infer Each) => void
  ? Each
  : never;

/** The verbs of all faults. */
type FaultVerbs = All<VerbsOf<(typeof faults)[number]>>;

/** What the faults' verbs are added to: they draw from its random stream. */
class StoryVerbs {
  readonly random: RandomStream;

  constructor(random: RandomStream) {
    this.random = random;
  }
}
for (const fault of faults) if ('verbs' in fault) Object.assign(StoryVerbs.prototype, fault.verbs);
const WithVerbs = StoryVerbs as new (random: RandomStream) => StoryVerbs & FaultVerbs;

export class Story extends WithVerbs implements Nemesis {
  private readonly host: StoryHost;
  private readonly sizes: RunSizes;

  constructor(host: StoryHost, sizes: RunSizes, random: RandomStream) {
    super(random);
    this.host = host;
    this.sizes = sizes;
  }

  /** The member, if the run has it: says to a story's author what is wrong with a number, before the world stumbles over it. */
  private checked(member: number): number {
    if (isUpTo(member, machinesIn(this.sizes))) return member;
    if (typeof member === 'string')
      throw new StoryError(
        `expected the number of a machine, found "${String(member)}": of a program that is story.machine(name)`,
      );
    const none = member === 0 ? '; leader() and untilLeader() give 0 when nobody leads' : '';
    throw new StoryError(`there is no member ${String(member)}: ${membersText(this.sizes)}${none}`);
  }

  /** Does a fault, as its verbs do. False if nothing was done: it makes no sense now, or the atlas forbids it. */
  intervene(action: Parameters<Nemesis['intervene']>[0]): boolean {
    const fault = actionFault({ ...action }, this.sizes);
    if (fault !== null) throw new StoryError(fault);
    return this.host.intervene(action as InterventionAction);
  }

  // --- what it sees

  get members(): readonly number[] {
    // A copy: types do not keep a person's story from sorting it.
    return [...this.host.members];
  }

  /** Members in the smallest majority. */
  get majority(): number {
    return Math.floor(this.members.length / 2) + 1;
  }

  /** The running leader of the highest term, or 0 when there is none. */
  leader(): number {
    return this.host.leader();
  }

  /** Whether the member itself thinks it leads; several may at once, in different terms. */
  believesToLead(member: number): boolean {
    return this.host.believesToLead(this.checked(member));
  }

  isUp(member: number): boolean {
    return this.host.isUp(this.checked(member));
  }

  isPaused(member: number): boolean {
    return this.host.isPaused(this.checked(member));
  }

  isLearner(member: number): boolean {
    return this.host.isLearner(this.checked(member));
  }

  disk(member: number): DiskView {
    return this.host.disk(this.checked(member));
  }

  bugsOf(member: number): readonly BugId[] {
    return this.host.bugsOf(this.checked(member));
  }

  /** Nobody, member 0, knows nothing. */
  commitIndex(member: number): number {
    return member === 0 ? 0 : this.host.commitIndex(this.checked(member));
  }

  followers(): number[] {
    const leader = this.leader();
    return this.members.filter((member) => member !== leader);
  }

  others(...members: readonly number[]): number[] {
    return this.members.filter((member) => !members.includes(member));
  }

  /** A random choice of `count` members. */
  some(count: number, from: readonly number[] = this.members): number[] {
    return this.random.shuffle(from).slice(0, count);
  }

  /** Machines that were never members, and can be added. */
  get spares(): readonly number[] {
    return this.host.spares;
  }

  /** How many clients there are; they are numbered from 1. */
  get clientCount(): number {
    return this.host.clientCount;
  }

  /** A client's number on the network, where clients come after the members. */
  endpointOfClient(client: number): number {
    const { clients } = this.sizes;
    if (isUpTo(client, clients)) return this.host.endpointOfClient(client);
    throw new StoryError(`there is no client ${String(client)}: the run has ${clients}, counted from 1`);
  }

  /** Those of all clients. */
  get clientEndpoints(): number[] {
    return Array.from({ length: this.clientCount }, (_, at) => this.endpointOfClient(at + 1));
  }

  // --- how it waits and speaks

  sleep(ms: number): Script {
    return sleep(ms);
  }

  /** Sleeps a random whole number of milliseconds from `lowMs` to `highMs`. */
  sleepBetween(lowMs: number, highMs: number): Script {
    return sleep(this.random.between(lowMs, highMs));
  }

  until(condition: () => boolean, timeoutMs: number): Script<boolean> {
    return until(condition, timeoutMs);
  }

  /** Waits for a leader (other than `not`) and returns it, or 0 after the timeout. */
  *untilLeader(timeoutMs = 10_000, not = 0): Script<number> {
    yield* until(() => this.leader() !== 0 && this.leader() !== not, timeoutMs);
    const leader = this.leader();
    return leader === not ? 0 : leader;
  }

  /** Waits until the member knows to be committed what any member knows now; false if it does not in time. */
  *untilCaughtUp(member: number, timeoutMs = 10_000): Script<boolean> {
    const target = Math.max(...this.members.map((each) => this.commitIndex(each)));
    return yield* until(() => this.commitIndex(member) >= target, timeoutMs);
  }

  /** Waits until the member is down (it ended at a failpoint, or by itself); false if it is not in time. */
  untilDown(member: number, timeoutMs: number): Script<boolean> {
    return until(() => !this.isUp(member), timeoutMs);
  }

  /** Marks one of the scenario's "sometimes" goals as reached. */
  reached(goal: string): void {
    this.host.reached(goal);
  }

  /** Leaves a sentence on the timeline. */
  note(text: string): void {
    this.host.note(text);
  }

  // --- shapes of partitions; `heal` ends them

  /** Cuts every link between the groups, both ways. Links within a group are left as they are. */
  partition(...groups: readonly (readonly number[])[]): void {
    for (const from of groups) {
      for (const to of groups) if (from !== to) this.cutOneWay(from, to);
    }
  }

  isolate(member: number): void {
    this.partition([member], this.others(member));
  }

  /** Splits the members at random into so many groups, none of them empty, and cuts every link between two groups. */
  split(groups = 2): readonly (readonly number[])[] {
    const shuffled = this.random.shuffle(this.members);
    const count = Math.min(groups, shuffled.length);
    const parts = shuffled.slice(0, count).map((member) => [member]);
    for (const member of shuffled.slice(count)) this.random.pick(parts).push(member);
    this.partition(...parts);
    return parts;
  }

  /** Arranges the members in a ring at random: each one reaches its two neighbours, and nobody else. Returns the order. */
  ring(): readonly number[] {
    const order = this.random.shuffle(this.members);
    const size = order.length;
    for (const [place, member] of order.entries()) {
      const neighbours = [order[(place + 1) % size], order[(place + size - 1) % size]];
      const far = order.filter((other) => other !== member && !neighbours.includes(other));
      if (far.length > 0) this.cutOneWay([member], far);
    }
    return order;
  }

  /** Splits the others in two halves that reach each other only by way of this member. */
  bridge(member: number): void {
    const others = this.random.shuffle(this.others(member));
    const half = Math.floor(others.length / 2);
    if (half > 0) this.partition(others.slice(0, half), others.slice(half));
  }

  /** Cuts a client off from some members, or from all, until `heal`. On the network clients have the numbers after the members. */
  cutOffClient(client: number, members: readonly number[] = this.members): void {
    this.partition([this.endpointOfClient(client)], members);
  }

  /** Every client loses these members; between the members all is well. */
  cutOffClients(members: readonly number[]): void {
    const clients = Array.from({ length: this.clientCount }, (_, i) => this.endpointOfClient(i + 1));
    this.partition(clients, members);
  }

  /** Members leave the network one by one in random order, and come back one by one in another; each step takes up to `stepMsMax`. */
  *swizzle(members: readonly number[], stepMsMax: number): Script {
    for (const member of this.random.shuffle(members)) {
      this.isolate(member);
      yield* this.sleepBetween(1, stepMsMax);
    }
    const back = this.random.shuffle(members);
    for (const [place, member] of back.entries()) {
      const inside = this.others(...back.slice(place));
      this.release([member], inside);
      this.release(inside, [member]);
      yield* this.sleepBetween(1, stepMsMax);
    }
  }

  // --- ends and starts

  /** Crash, wait, restart. */
  *bounce(member: number, downMs: number, mode: CrashMode = 'random'): Script {
    this.crash(member, mode);
    yield* sleep(downMs);
    this.restart(member);
  }

  /** Asks it to end, waits until it has and as long again as told, starts it. False if it did not end within 10 s. */
  *restartGracefully(member: number, downMs: number): Script<boolean> {
    if (!this.stop(member)) return false;
    const ended = yield* until(() => !this.isUp(member), stopTimeoutMs);
    yield* sleep(downMs);
    this.restart(member);
    return ended;
  }

  /** Restarts the members one by one, each when the one before has caught up, or after 10 s. */
  *rollingRestart(how: 'graceful' | 'crash', downMs: number): Script {
    for (const member of this.random.shuffle(this.members)) {
      if (how === 'graceful') yield* this.restartGracefully(member, downMs);
      else yield* this.bounce(member, downMs);
      yield* this.untilCaughtUp(member);
    }
  }

  /** Kills a member again and again: each time soon after its start, when it may still be recovering. */
  *killInALoop(member: number, times: number, upMsMax: number): Script {
    for (let i = 0; i < times; i++) {
      this.crash(member);
      yield* this.sleepBetween(1, 100);
      if (!this.restart(member)) return;
      yield* this.sleepBetween(1, upMsMax);
    }
  }

  /** Strikes whoever leads, as soon as somebody does, so many times; `strike` undoes itself what it did. */
  *huntLeaders(times: number, strike: (leader: number) => Script): Script {
    for (let i = 0; i < times; i++) {
      const leader = yield* this.untilLeader();
      if (leader !== 0) yield* strike(leader);
    }
  }

  /** For so long, the disk of whoever leads is slow, and of nobody else. */
  *slowLeaderDisk(
    forMs: number,
    change: { readonly syncMinMs: number; readonly syncMeanMs: number },
  ): Script {
    let slow = 0;
    let overMs = 0;
    for (; overMs < forMs; overMs += leaderPollMs) {
      const leader = this.leader();
      if (leader !== 0 && leader !== slow) {
        if (slow !== 0) this.slowDisk(slow, usualDisk);
        this.slowDisk(leader, change);
        slow = leader;
      }
      yield* sleep(leaderPollMs);
    }
    if (slow !== 0) this.slowDisk(slow, usualDisk);
  }

  /** What the pause of a virtual machine does: the process stops, and when it goes on its clock has missed the time. */
  suspend(member: number): void {
    if (!this.isUp(member) || this.isPaused(member)) return;
    this.pause(member);
    this.freezeClock(member);
  }

  unsuspend(member: number): void {
    this.thawClock(member);
    this.resume(member);
  }

  /** Lets every member's clock run at a speed of its own, up to so many parts per million too fast or too slow. */
  driftClocks(ppmMax: number): void {
    for (const member of this.members) this.clockDrift(member, this.random.between(-ppmMax, ppmMax));
  }

  // --- failpoints

  /**
   * Arms a quarter of all failpoints of these members, drawn anew for each; each that is armed ends the member with one chance in four
   * at every pass (FoundationDB's buggify), so after so many passes as a geometric draw says. Returns how many it armed.
   */
  armFailpoints(members: readonly number[] = this.members): number {
    let armed = 0;
    for (const member of members) {
      for (const site of this.host.failpointSites) {
        if (!this.random.chance(1, 4)) continue;
        let skip = 0;
        while (!this.random.chance(1, 4)) skip++;
        this.failpoint(member, site, skip);
        armed++;
      }
    }
    return armed;
  }

  /** Takes back what was armed and has not fired. */
  disarmFailpoints(members: readonly number[] = this.members): void {
    for (const member of members) this.intervene({ kind: 'disarm', member });
  }

  // --- changes of the cluster

  /** Asks `via` (a random member unless told) to change the cluster. Returns `ok`, the error's text, or `no answer`. */
  *admin(request: ClusterRequest, member: number, via = this.random.pick(this.members)): Script<string> {
    const call = this.host.ask(request, this.checked(member), this.checked(via));
    if (call === 0) return 'no answer';
    yield* until(() => this.host.adminAnswer(call) !== null, adminTimeoutMs);
    return this.host.adminAnswer(call) ?? 'no answer';
  }

  /** Asks `via` to change the cluster and goes on at once, whatever it says. False if it can't be asked now. */
  ask(request: ClusterRequest, member: number, via: number): boolean {
    return this.host.ask(request, this.checked(member), this.checked(via)) !== 0;
  }

  /** Adds a machine to the cluster and starts it. Returns what was answered; if that is open, it is started all the same. */
  *addMember(member: number, how: 'addMember' | 'addLearner' = 'addMember'): Script<string> {
    const answer = yield* this.admin(how, member);
    if (answer === 'ok' || this.members.includes(member)) this.restart(member);
    return answer;
  }
}
