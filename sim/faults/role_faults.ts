/**
 * The part of the default nemesis that follows roles. Faults at random times cause a few elections in a run,
 * and the logs converge between them. The subtle bugs of consensus need several elections in a row, each
 * before the previous leader has replicated its entries (Raft paper, figure 8):
 *
 *     n1  leads, isolated, takes writes . . . . . . . . . . . .  leads again, replicates its old entries
 *     n2                                  leads, isolated, takes a write . . . . . . . . . . . . .  leads
 *
 * Each attack here is a short script that waits for the boundaries `term`, `vote` and `lead`. It knows no
 * message types and no timeouts, so it applies to any service whose processes publish their roles.
 *
 * The draws come from streams of their own. A seed without attacks is the same as if there were no roles.
 */
import type { RandomStream } from '../world/random.ts';
import type { Script } from '../world/script.ts';
import { pauseLeader, powerLosses } from './member_faults.ts';
import type { Nemesis } from './nemesis.ts';
import { pickWeighted } from './trigger_picker.ts';

/** Longer than an election takes with the usual timeouts of one or two seconds. */
const electionMsMax = 6000;

/** Ends an attack, because the members have elected no leader. */
class NoLeader extends Error {}

/** The steps from which the attacks on one group are built. */
class Moves {
  /** Its `members` are the group's. */
  readonly nemesis: Nemesis;
  readonly random: RandomStream;
  /** A link whose messages are held across the moves, or null. */
  private held: { readonly from: number; readonly to: number } | null = null;
  /** The members that only other members can reach. */
  private readonly hidden = new Set<number>();

  constructor(nemesis: Nemesis) {
    this.nemesis = nemesis;
    this.random = nemesis.random;
  }

  /** The clients, and the machines of other services. */
  private get outsiders(): number[] {
    return [...this.nemesis.others(...this.nemesis.members), ...this.nemesis.clientEndpoints];
  }

  /** Connects these members with each other, and partitions every other member from all members. */
  connectOnly(connected: readonly number[]): void {
    const { nemesis, held } = this;
    const without = (member: number): number[] => connected.filter((each) => each !== member);
    const rest = nemesis.peers(...connected);
    if (rest.length > 0) nemesis.partitionOneWay(rest, nemesis.members);
    if (rest.length > 0 && connected.length > 0) nemesis.partitionOneWay(connected, rest);
    if (connected.length < 2) return;
    if (held === null || !connected.includes(held.from)) return nemesis.release(connected, connected);
    nemesis.release(without(held.from), connected);
    nemesis.release([held.from], without(held.to));
  }

  /** Keeps the clients' requests from these members, and lets them reach all others. */
  hideOnly(...members: readonly number[]): void {
    const { nemesis, hidden, outsiders } = this;
    if (outsiders.length === 0) return;
    const shown = [...hidden].filter((member) => !members.includes(member));
    const added = members.filter((member) => !hidden.has(member));
    if (shown.length > 0) nemesis.release(outsiders, shown);
    if (added.length > 0) nemesis.partitionOneWay(outsiders, added);
    for (const member of shown) hidden.delete(member);
    for (const member of added) hidden.add(member);
  }

  /** Returns a smallest majority that has the members `including`, and lacks `excluded`. */
  quorum(including: readonly number[], excluded = 0): number[] {
    const { nemesis } = this;
    const others = nemesis.some(nemesis.majority, nemesis.peers(...including, excluded));
    return [...including, ...others].slice(0, nemesis.majority);
  }

  /** Connects only these members, and returns the next leader among them, at the end of its turn. */
  *elect(voters: readonly number[]): Script<number> {
    this.connectOnly(voters);
    const boundary = yield* this.nemesis.untilBoundary({ kind: 'lead', machine: voters }, electionMsMax);
    if (boundary === null) throw new NoLeader();
    return boundary.machine;
  }

  /** Lets a leader take requests that it cannot replicate, while the others cannot elect another one. */
  *strand(leader: number, ms: number): Script {
    this.hideOnly();
    if (ms > 0) {
      this.connectOnly([]);
      yield* this.nemesis.sleep(ms);
    }
    if (ms > 0 && this.random.chance(3, 4)) this.hideOnly(leader);
  }

  /** Waits until a member has passed `count` boundaries of a kind. It gives up if they are not a burst. */
  *afterBoundaries(
    machine: number,
    kind: 'send' | 'receive',
    count: number,
    peers: readonly number[],
  ): Script {
    const names = peers.map((peer) => this.nemesis.lane(peer).name);
    let left = count;
    if (count > 0)
      yield* this.nemesis.untilBoundary(
        { machine, kind, where: ({ target }) => names.includes(target) && --left === 0 },
        100,
      );
  }

  /** Holds the messages on one link, whichever members are connected, until `releaseHeld`. */
  hold(from: number, to: number): void {
    this.held = { from, to };
    this.nemesis.hold([from], [to]);
  }

  releaseHeld(): void {
    if (this.held !== null) this.nemesis.release([this.held.from], [this.held.to]);
    this.held = null;
  }

  heal(): void {
    this.held = null;
    this.hidden.clear();
    this.nemesis.heal();
  }
}

/** Isolates the leader until the others have elected another one and have served clients for a while. */
function* deposeLeader(moves: Moves, leader: number): Script {
  yield* moves.elect(moves.nemesis.peers(leader));
  yield* moves.nemesis.sleepBetween(100, 1500);
}

/**
 * Isolates one new leader after another, each at once or after its first messages. A new leader may not have
 * applied its log yet, and the logs diverge.
 */
function* huntLeaders(moves: Moves, first: number): Script {
  const { random } = moves;
  let [previous, leader] = [0, first];
  for (let left = random.between(2, 8); left > 0; left--) {
    yield* moves.strand(leader, random.pick([0, 0, 150, 400, 1000]));
    const voters = moves.quorum(previous !== 0 && random.chance(3, 4) ? [previous] : [], leader);
    [previous, leader] = [leader, yield* moves.elect(voters)];
    yield* moves.afterBoundaries(leader, 'receive', random.pick([0, 0, 0, 2, 3, 5, 8]), voters);
  }
  yield* moves.strand(leader, 400);
}

/**
 * Holds a follower's response to a leader until the same member leads in a later term. Meanwhile another
 * leader replaces the entries that the response is about.
 */
function* holdResponse(moves: Moves, first: number): Script {
  const { nemesis, random } = moves;
  const strandMs = random.between(800, 2000);
  yield* moves.strand(first, strandMs);
  const voters = moves.quorum([], first);
  const rival = yield* moves.elect(voters);
  yield* moves.strand(rival, random.between(100, 400));
  const followers = voters.filter((each) => each !== rival);
  const leader = yield* moves.elect([first, ...followers]);
  const follower = random.pick([first, ...followers].filter((each) => each !== leader));
  // The first responses to a new leader are often rejections, after which it sends the entries.
  yield* moves.afterBoundaries(follower, 'send', random.pick([0, 1, 1, 1, 2]), [leader]);
  moves.hold(follower, leader);
  yield* nemesis.sleepBetween(10, 30);
  const second = yield* moves.elect(moves.quorum([rival, follower], leader));
  moves.hideOnly(...nemesis.members);
  const converging = nemesis.peers(follower);
  moves.connectOnly(converging);
  yield* nemesis.sleep(150);
  // The member that hears nothing times out first. The others follow their leader until it does.
  nemesis.partitionOneWay([second], [leader]);
  yield* nemesis.untilBoundary({ kind: 'term', machine: leader }, electionMsMax);
  if ((yield* moves.elect(converging)) !== leader) return;
  yield* moves.strand(leader, strandMs + random.between(0, 500));
  moves.releaseHeld();
  yield* nemesis.sleep(20);
  yield* deposeLeader(moves, leader);
}

/** Holds the votes for a candidate until it campaigns in a later term, and the others have moved on. */
function* holdVotes(moves: Moves, leader: number): Script {
  const { nemesis } = moves;
  const voters = nemesis.peers(leader);
  moves.connectOnly(voters);
  const boundary = yield* nemesis.untilBoundary({ kind: 'term', machine: voters }, electionMsMax);
  if (boundary === null) throw new NoLeader();
  const { machine: candidate } = boundary;
  const others = nemesis.peers(candidate);
  nemesis.hold(others, [candidate]);
  yield* nemesis.sleep(50);
  yield* moves.elect(others);
  yield* nemesis.sleepBetween(300, 1000);
  nemesis.release(others, [candidate]);
  yield* nemesis.sleepBetween(1, 400);
}

/** Delivers a leader's messages in reverse order to a follower without which it has no majority. */
function* reverseAppends(moves: Moves, leader: number): Script {
  const { nemesis, random } = moves;
  const quorum = moves.quorum([leader]);
  const follower = quorum.slice(-1);
  moves.connectOnly(quorum);
  nemesis.hold([leader], follower);
  for (let left = random.between(2, 8); left > 0; left--) {
    yield* nemesis.sleepBetween(30, 130);
    nemesis.letThrough([leader], follower, { how: 'reversed' });
  }
  yield* nemesis.sleep(10);
  moves.heal();
  yield* deposeLeader(moves, leader);
}

/** Crashes a member just after its vote, in an election that needs every vote. */
function* crashVoter(moves: Moves, leader: number): Script {
  const { nemesis } = moves;
  const voters = moves.quorum([], leader);
  moves.connectOnly(voters);
  // Of a program that does not publish its votes, the second member to enter a term is the voter.
  let candidate = 0;
  const boundary = yield* nemesis.untilBoundary(
    {
      kind: ['vote', 'term'],
      machine: voters,
      where: ({ kind, machine }) => kind === 'vote' || machine !== (candidate ||= machine),
    },
    electionMsMax,
  );
  if (boundary === null) throw new NoLeader();
  yield* moves.afterBoundaries(boundary.machine, 'send', moves.random.pick([0, 1, 1]), voters);
  yield* nemesis.sleep(1);
  yield* powerLosses(nemesis, boundary.machine);
}

/** Crashes a member of a smallest majority as it writes, and has the others elect a leader with it. */
function* crashReplica(moves: Moves, leader: number): Script {
  const { nemesis, random } = moves;
  const quorum = moves.quorum([leader]);
  const victim = random.pick(quorum);
  moves.connectOnly(quorum);
  yield* nemesis.untilBoundary({ kind: 'write', machine: victim }, 500);
  yield* nemesis.sleep(random.pick([0.01, 1, 2]));
  nemesis.crash(victim, 'drop');
  yield* nemesis.sleepBetween(5, 20);
  nemesis.restart(victim);
  yield* moves.elect([victim, ...nemesis.peers(...quorum)]);
  yield* nemesis.sleepBetween(100, 500);
}

interface Attack {
  /** The fault families that it needs besides `partition`. */
  readonly families: readonly string[];
  readonly weight: number;
  /** Its faults on links need not be healed. It may throw NoLeader unless a member is down or paused. */
  readonly run: (moves: Moves, leader: number) => Script;
}

const attacks: readonly Attack[] = [
  { families: [], weight: 4, run: huntLeaders },
  { families: [], weight: 1, run: deposeLeader },
  { families: ['network'], weight: 3, run: holdResponse },
  { families: ['network'], weight: 1, run: holdVotes },
  { families: ['network'], weight: 1, run: reverseAppends },
  { families: ['crash'], weight: 2, run: crashVoter },
  { families: ['crash'], weight: 2, run: crashReplica },
  { families: ['pause'], weight: 1, run: ({ nemesis }, leader) => pauseLeader(nemesis, leader) },
];

/** The attacks on roles in one run. */
export class RoleFaults {
  private readonly nemesis: Nemesis;
  private readonly random: RandomStream;
  private readonly targets: readonly number[];
  private readonly allowed: readonly Attack[];
  /** From 0 to 5. A group is attacked in the seeds with a low number. */
  private readonly lot: number;
  private readonly moves = new Map<string, Moves>();
  /** The groups that have elected a leader during an attack, and those that failed to at their first try. */
  private readonly electing = new Map<string, boolean>();

  /** `families` are the allowed fault families, and `targets` the machines that they may hit. */
  constructor(nemesis: Nemesis, families: readonly string[], targets: readonly number[]) {
    this.nemesis = nemesis;
    this.random = nemesis.random.fork('roles');
    this.targets = targets;
    this.lot = this.random.below(6);
    this.allowed = attacks.filter((each) =>
      ['partition', ...each.families].every((family) => families.includes(family)),
    );
  }

  /** Runs one attack, if this seed has any and a group has a leader. Returns whether it did. */
  *attack(): Script<boolean> {
    const { nemesis, random, targets } = this;
    const groups = [...nemesis.internals.groups].filter(
      ([name, group]) =>
        group.members.length > 2 &&
        // A service that runs alongside other programs is seldom the code under test.
        this.lot < (group.members.length === targets.length ? 4 : 1) &&
        group.members.every((member) => targets.includes(member)) &&
        this.electing.get(name) !== false &&
        group.leader() !== 0,
    );
    if (groups.length === 0 || random.chance(1, 5)) return false;
    const attack = pickWeighted(random, this.allowed, ({ weight }) => weight);
    if (attack === undefined) return false;
    const [name, group] = random.pick(groups);
    const moves = this.moves.get(name) ?? new Moves(nemesis.internals.createNemesis(name, `roles/${name}`));
    this.moves.set(name, moves);
    const leader = group.leader();
    try {
      yield* attack.run(moves, leader);
      if (group.leader() !== leader) this.electing.set(name, true);
    } catch (error) {
      if (!(error instanceof NoLeader)) throw error;
      // Without automatic failover, as in Postgres, more attacks would only wait.
      if (!this.electing.has(name)) this.electing.set(name, false);
    }
    // Leave the last boundary, so that it does not become the trigger of the repair.
    yield* nemesis.sleep(1);
    moves.heal();
    return true;
  }
}
