/**
 * The part of the default nemesis that follows roles. Faults at random times cause a few elections in a run,
 * and the logs converge between them. The subtle bugs of consensus need several elections in a row, each
 * before the previous leader has replicated its entries (Raft paper, figure 8):
 *
 *     n1  leads, isolated, takes writes . . . . . . . . . . . .  leads again, replicates its old entries
 *     n2                                  leads, isolated, takes a write . . . . . . . . . . . . .  leads
 *
 * Each attack here is a short script that waits for the boundaries `term`, `vote` and `lead`. It knows no
 * message types and no timeouts. If a group publishes no roles, its traffic stands in for them (traffic.ts).
 */
import type { Boundary } from '../../world/boundaries.ts';
import type { RandomStream } from '../../world/random.ts';
import type { Script } from '../../world/script.ts';
import { isApplication } from './disruptor.ts';
import { pauseLeader, powerLosses } from './member_faults.ts';
import { type Nemesis, usualDisk } from '../nemesis.ts';
import type { SeedPlan } from './seed_plan.ts';
import type { TurnStrategy } from '../strategy.ts';
import { busiestSender, starDetector } from './traffic.ts';

/** Longer than an election takes with the usual timeouts of one or two seconds. */
const electionMsMax = 6000;

/** Ends an attack, because the members have elected no leader. */
class NoLeader extends Error {}

/** The steps from which the attacks on one group are built. */
class AttackSteps {
  /** Its `members` are the group's. */
  readonly nemesis: Nemesis;
  readonly random: RandomStream;
  /** Whether an attack has led to an election. */
  hasElected = false;
  /** Whether a member has published that it leads. */
  hasRoles = false;
  /** The links whose messages are held across the steps, or null. */
  private held: { readonly from: readonly number[]; readonly to: number } | null = null;
  /** The members that only other members can reach. */
  private readonly hidden = new Set<number>();

  constructor(nemesis: Nemesis) {
    this.nemesis = nemesis;
    this.random = nemesis.random;
  }

  /** The clients, and the machines of other services. */
  get outsiders(): number[] {
    return [...this.nemesis.others(...this.nemesis.members), ...this.nemesis.clientEndpoints];
  }

  /** Connects these members with each other, and partitions every other member from all members. */
  connectOnly(connected: readonly number[]): void {
    const { nemesis, held } = this;
    const rest = nemesis.peers(...connected);
    for (const member of rest) nemesis.partitionOneWay([member], nemesis.peers(member));
    if (connected.length === 0) return;
    if (rest.length > 0) nemesis.partitionOneWay(connected, rest);
    const holding = connected.filter((each) => held?.from.includes(each));
    const free = connected.filter((each) => !holding.includes(each));
    if (free.length > 0) nemesis.release(free, connected);
    const receivers = connected.filter((each) => each !== held?.to);
    if (holding.length > 0 && receivers.length > 1) nemesis.release(holding, receivers);
  }

  /** Keeps the clients' requests from these members, and lets them reach all others. */
  *hideOnly(...members: readonly number[]): Script {
    const { nemesis, hidden, outsiders } = this;
    const shown = [...hidden].filter((member) => !members.includes(member));
    const added = members.filter((member) => !hidden.has(member));
    if (outsiders.length === 0 || shown.length + added.length === 0) return;
    // Reports would show partitions that start at the same time as one.
    yield* nemesis.sleep(0.01);
    if (shown.length > 0) nemesis.release(outsiders, shown);
    if (added.length > 0) nemesis.partitionOneWay(outsiders, added);
    for (const member of shown) hidden.delete(member);
    for (const member of added) hidden.add(member);
    yield* nemesis.sleep(0.01);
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
    return yield* this.untilElected(voters);
  }

  /** Returns the next leader among these members. */
  *untilElected(voters: readonly number[]): Script<number> {
    const { nemesis } = this;
    // Followers have nothing to send each other until an election, which takes one or two rounds of
    // messages. More rounds are a surer sign of a leader, but come later.
    const leader = this.hasRoles
      ? (yield* nemesis.untilBoundary({ kind: 'lead', machine: voters }, electionMsMax))?.machine
      : yield* busiestSender(nemesis, voters, this.random.pick([3, 4, 8, 16]), electionMsMax);
    if (!leader) throw new NoLeader();
    this.hasElected = true;
    return leader;
  }

  /** Returns the current leader, or 0. */
  *findLeader(): Script<number> {
    const { nemesis } = this;
    const busiest = nemesis.leader() === 0 ? yield* busiestSender(nemesis, nemesis.members, 5, 1000) : 0;
    this.hasRoles ||= nemesis.leader() !== 0;
    return nemesis.leader() || busiest;
  }

  /**
   * Lets a leader take this many requests, and no more. It cannot replicate them, and meanwhile the others
   * cannot elect another leader.
   */
  *isolateLeader(leader: number, requests: number): Script {
    this.connectOnly([]);
    yield* this.hideOnly();
    yield* this.takeRequests(leader, requests);
    yield* this.hideOnly(leader);
  }

  /** Waits until a leader has received this many requests. */
  *takeRequests(leader: number, requests: number): Script {
    const { outsiders } = this;
    const timeoutMs = outsiders.length === 0 ? 100 : 600 + 400 * requests;
    yield* this.afterMessages(leader, 'receive', requests, outsiders, timeoutMs);
    // A fault at the boundary would precede the request.
    yield* this.nemesis.sleep(1);
  }

  /** Waits until a machine has exchanged `count` messages with `peers`. By default they must be a burst. */
  *afterMessages(
    machine: number,
    kind: 'send' | 'receive',
    count: number,
    peers: readonly number[],
    timeoutMs = 100,
  ): Script {
    const names = peers.map((peer) => this.nemesis.lane(peer).name);
    let left = count;
    const where = ({ target }: Boundary): boolean => names.includes(target) && --left === 0;
    if (count > 0) yield* this.nemesis.untilBoundary({ machine, kind, where }, timeoutMs);
  }

  /**
   * Lets each follower send the leader `count` messages, and holds the later ones until `releaseHeld`,
   * whichever members are connected.
   */
  *holdAfter(count: number, followers: readonly number[], leader: number): Script {
    const { nemesis } = this;
    const left = new Map(followers.map((follower) => [follower, count]));
    const { name } = nemesis.lane(leader);
    const isCounting = (): boolean => count > 0 && left.size > 0;
    while (isCounting()) {
      const where = ({ machine, target }: Boundary): boolean =>
        target === name && left.set(machine, (left.get(machine) ?? 0) - 1).get(machine) === 0;
      const sent = yield* nemesis.untilBoundary({ kind: 'send', machine: [...left.keys()], where }, 100);
      if (sent === null) break;
      left.delete(sent.machine);
      nemesis.hold([sent.machine], [leader]);
    }
    if (left.size > 0) nemesis.hold([...left.keys()], [leader]);
    this.held = { from: followers, to: leader };
  }

  releaseHeld(): void {
    if (this.held !== null) this.nemesis.release(this.held.from, [this.held.to]);
    this.held = null;
  }

  heal(): void {
    this.held = null;
    this.hidden.clear();
    this.nemesis.heal();
  }
}

/** Isolates the leader until the others have elected another one and have served clients for a while. */
function* deposeLeader(steps: AttackSteps, leader: number): Script {
  yield* steps.elect(steps.nemesis.peers(leader));
  yield* steps.nemesis.sleepBetween(100, 1500);
}

/**
 * Isolates the leader just after a response, when only it knows of that commit. Its successor's first
 * messages are lost, so that clients reach the successor before it has committed anything.
 */
function* deposeAfterResponse(steps: AttackSteps, leader: number): Script {
  const { nemesis } = steps;
  const voters = nemesis.peers(leader);
  yield* steps.afterMessages(leader, 'send', 1, steps.outsiders, 1000);
  yield* steps.elect(voters);
  steps.connectOnly([]);
  yield* nemesis.sleep(10);
  steps.connectOnly(voters);
  yield* nemesis.sleepBetween(100, 500);
}

/**
 * Holds the responses to a leader until the same member leads in a later term. Meanwhile a rival replaces the
 * entries that they are about:
 *
 *     leader      leads, isolated            leads, replicates               overwritten  leads, isolated
 *     rival                        leads, isolated              leads
 *     followers                                 acknowledge . . . . . . . held . . . . . . . . . . . . -->
 */
function* holdResponses(steps: AttackSteps, first: number): Script {
  const { nemesis, random } = steps;
  const requests = random.between(3, 5);
  yield* steps.isolateLeader(first, requests);
  const voters = steps.quorum([], first);
  const rival = yield* steps.elect(voters);
  yield* steps.isolateLeader(rival, 1);
  const others = [first, ...voters.filter((each) => each !== rival)];
  const leader = yield* steps.elect(others);
  const followers = others.filter((each) => each !== leader);
  // The first response to a new leader is often a rejection, after which it sends the entries.
  yield* steps.holdAfter(random.pick([0, 1, 1, 1, 1, 2]), followers, leader);
  yield* nemesis.sleepBetween(10, 30);
  const second = yield* steps.elect([rival, ...followers]);
  const rest = nemesis.peers(...followers);
  // In a group of even size, the held followers are half of the members.
  if (rest.length < nemesis.majority) return;
  steps.connectOnly(rest);
  yield* steps.hideOnly(...nemesis.members);
  yield* nemesis.sleep(250);
  // The member that hears nothing from the leader is the first to time out.
  nemesis.partitionOneWay([second], [leader]);
  yield* nemesis.untilBoundary({ kind: steps.hasRoles ? 'term' : 'send', machine: leader }, electionMsMax);
  if ((yield* steps.elect(rest)) !== leader) return;
  yield* steps.isolateLeader(leader, requests);
  steps.releaseHeld();
  yield* nemesis.sleep(20);
  yield* deposeLeader(steps, leader);
}

/**
 * Lets some members fall behind until another one renames a file, which is how a snapshot is usually saved.
 * They then hold an election with that member. Returns its winner, and those members.
 */
function* electWithLaggards(steps: AttackSteps, first: number): Script<[leader: number, laggards: number[]]> {
  const { nemesis } = steps;
  const quorum = steps.quorum([first]);
  const laggards = nemesis.peers(...quorum);
  steps.connectOnly(quorum);
  yield* nemesis.sleep(300);
  const renamed = yield* nemesis.untilBoundary({ kind: 'rename', machine: quorum }, 2000);
  const voter = renamed?.machine ?? steps.random.pick(quorum);
  steps.connectOnly([]);
  yield* steps.hideOnly(voter);
  const leader = yield* steps.elect(steps.quorum([voter, ...laggards]));
  yield* steps.hideOnly();
  return [leader, laggards.filter((each) => each !== leader)];
}

/** Goes on to delay some of the messages with which the laggards catch up, until they have moved on. */
function* delayCatchUp(steps: AttackSteps, first: number): Script {
  const { nemesis, random } = steps;
  const [leader, laggards] = yield* electWithLaggards(steps, first);
  yield* steps.afterMessages(leader, 'receive', random.pick([0, 1, 1, 1, 2]), laggards);
  const delayMinMs = random.between(1000, 3000);
  // A message that may be reordered does not hold up those behind it.
  nemesis.link([leader], laggards, { delayMinMs, reorderPer10k: 10_000 });
  yield* nemesis.sleepBetween(10, 50);
  nemesis.link([leader], laggards, {});
  yield* nemesis.sleep(delayMinMs + 100);
}

/** Duplicates every datagram in an election that is one vote short. */
function* duplicateVotes(steps: AttackSteps, leader: number): Script {
  const { nemesis } = steps;
  const voters = nemesis.some(nemesis.majority - 1, nemesis.peers(leader));
  steps.connectOnly(voters);
  yield* busiestSender(nemesis, voters, 1, electionMsMax);
  nemesis.link(voters, voters, { duplicatePer10k: 10_000 });
  yield* nemesis.sleep(100);
  nemesis.link(voters, voters, {});
}

/** Crashes a member just after its vote, in an election that needs every vote. */
function* crashVoter(steps: AttackSteps, leader: number): Script {
  const { nemesis } = steps;
  const voters = steps.quorum([], leader);
  steps.connectOnly(voters);
  // Of a program that does not publish its votes, the second member to enter or save a term is the voter.
  let candidate = 0;
  const boundary = yield* nemesis.untilBoundary(
    {
      kind: steps.hasRoles ? ['vote', 'term'] : 'sync',
      machine: voters,
      where: ({ kind, machine }) => kind === 'vote' || machine !== (candidate ||= machine),
    },
    electionMsMax,
  );
  // A program without a disk never syncs, although it may well elect leaders.
  if (boundary === null && !steps.hasRoles) return;
  if (boundary === null) throw new NoLeader();
  yield* steps.afterMessages(boundary.machine, 'send', steps.random.pick([0, 1, 1]), voters);
  yield* nemesis.sleep(1);
  yield* powerLosses(nemesis, boundary.machine);
}

/** Delivers a leader's messages in reverse order to a follower without which it has no majority. */
function* reverseAppends(steps: AttackSteps, leader: number): Script {
  const { nemesis, random } = steps;
  const quorum = steps.quorum([leader]);
  const follower = quorum.slice(-1);
  steps.connectOnly(quorum);
  nemesis.hold([leader], follower);
  for (let left = random.between(2, 8); left > 0; left--) {
    yield* nemesis.sleepBetween(30, 130);
    nemesis.letThrough([leader], follower, { how: 'reversed' });
  }
  yield* nemesis.sleep(10);
  steps.heal();
  yield* deposeLeader(steps, leader);
}

/** Crashes a member of a smallest majority as it writes, and has the others elect a leader with it. */
function* crashReplica(steps: AttackSteps, leader: number): Script {
  const { nemesis, random } = steps;
  const quorum = steps.quorum([leader]);
  const victim = random.pick(quorum);
  steps.connectOnly(quorum);
  // A slow sync gives the victim the time to acknowledge what is not durable yet.
  nemesis.slowDisk(victim, { syncMinMs: 250, syncMeanMs: 1 });
  yield* nemesis.untilBoundary({ kind: 'write', machine: victim }, 500);
  yield* nemesis.sleep(random.pick([1, 20, 200, 200]));
  nemesis.crash(victim, 'drop');
  nemesis.slowDisk(victim, usualDisk);
  yield* nemesis.sleepBetween(5, 20);
  nemesis.restart(victim);
  yield* steps.elect(steps.quorum([victim, ...nemesis.peers(...quorum)]));
  yield* nemesis.sleepBetween(100, 500);
}

/**
 * Lets a leader replicate many entries without learning that they are committed. It rejoins two elections
 * later, so that the next leader has to search its log for the last entry that matches.
 */
function* deafenLeader(steps: AttackSteps, first: number): Script {
  const { nemesis, random } = steps;
  nemesis.partitionOneWay(nemesis.peers(first), [first]);
  yield* steps.takeRequests(first, random.between(8, 24));
  const second = yield* steps.elect(nemesis.peers(first));
  yield* steps.takeRequests(second, 2);
  yield* nemesis.sleep(200);
  yield* steps.elect(nemesis.peers(second));
}

/** Delivers old responses to a deposed leader, which may take them as proof that it still leads. */
function* confirmDeposed(steps: AttackSteps, leader: number): Script {
  const { nemesis } = steps;
  yield* steps.holdAfter(0, nemesis.peers(leader), leader);
  yield* nemesis.sleepBetween(100, 400);
  yield* deposeLeader(steps, leader);
  // Clients that cannot reach the new leader return to the old one.
  yield* steps.hideOnly(...nemesis.peers(leader));
  yield* steps.takeRequests(leader, 3);
  steps.releaseHeld();
  yield* nemesis.sleep(20);
}

/**
 * Stalls the leader's goroutines at some lines, and pauses it until it is deposed. The stalls outlast the
 * pause, so those goroutines go on with a leader's work after the others have stepped down.
 */
function* stallLeader(steps: AttackSteps, leader: number): Script {
  const { nemesis, random } = steps;
  // A stall lasts at least half of `stallMs`, so none ends before the pause.
  nemesis.preempt(leader, { oneLineIn: random.pick([7, 10, 20]), stallMs: 1000, forMs: 500 });
  yield* nemesis.sleep(500);
  nemesis.pause(leader);
  try {
    yield* steps.untilElected(nemesis.peers(leader));
    yield* nemesis.sleepBetween(100, 300);
  } finally {
    nemesis.resume(leader);
  }
}

/**
 * Gives the leader a long tail of entries that no other member has, and deposes it. A partition cannot do
 * that to a leader with a lease, but followers with a stalled disk may still respond to heartbeats.
 */
function* starveLeader(steps: AttackSteps): Script {
  const { nemesis } = steps;
  // The first tail should follow a common prefix, of which the members may have taken a snapshot.
  if (!steps.hasElected) yield* nemesis.sleepBetween(1000, 3000);
  const leader = yield* steps.findLeader();
  if (leader === 0) return;
  const followers = nemesis.peers(leader).filter((follower) => nemesis.isUp(follower));
  for (const follower of followers) nemesis.stallDisk(follower);
  yield* nemesis.sleepBetween(2000, 5000);
  steps.connectOnly([]);
  for (const follower of followers) {
    nemesis.crash(follower, 'drop');
    nemesis.releaseDisk(follower);
  }
  yield* nemesis.sleep(10);
  for (const follower of followers) nemesis.restart(follower);
  yield* steps.elect(followers);
}

/**
 * Whether all members are applications that use their disks. That leaves out etcd, which does what
 * `starveLeader` does with its own triggered fault, `long-tail`.
 */
function areApplicationsWithFiles(nemesis: Nemesis): boolean {
  return nemesis.members.every(
    (member) => isApplication(nemesis, member) && nemesis.disk(member).hasOpenedFiles,
  );
}

interface Attack {
  readonly name: string;
  /** The fault families that it needs besides `partition`. */
  readonly families: readonly string[];
  readonly weight: number;
  /** Whether it can have an effect on the group (default true). */
  readonly suits?: (nemesis: Nemesis) => boolean;
  /** Its faults on links need not be healed. It may throw NoLeader unless a member is down or paused. */
  readonly run: (steps: AttackSteps, leader: number) => Script;
}

const attacks: readonly Attack[] = [
  { name: 'depose-after-response', families: [], weight: 4, run: deposeAfterResponse },
  { name: 'delay-catch-up', families: ['network'], weight: 3, run: delayCatchUp },
  { name: 'hold-responses', families: ['network'], weight: 4, run: holdResponses },
  {
    name: 'duplicate-votes',
    families: ['network'],
    weight: 2,
    suits: (nemesis) => nemesis.majority > 2 && !nemesis.usesTcp,
    run: duplicateVotes,
  },
  { name: 'deafen-leader', families: [], weight: 2, run: deafenLeader },
  { name: 'confirm-deposed', families: ['network'], weight: 2, run: confirmDeposed },
  {
    name: 'stall-leader',
    families: ['pause', 'preemption'],
    weight: 16,
    suits: ({ members, internals }) => members.some((member) => internals.machine(member).isPreemptible),
    run: stallLeader,
  },
  {
    name: 'reverse-appends',
    families: ['network'],
    weight: 2,
    suits: (nemesis) => !nemesis.usesTcp,
    run: reverseAppends,
  },
  { name: 'crash-voter', families: ['crash'], weight: 2, run: crashVoter },
  { name: 'crash-replica', families: ['crash', 'slowDisk'], weight: 3, run: crashReplica },
  {
    name: 'pause-leader',
    families: ['pause'],
    weight: 2,
    run: ({ nemesis }, leader) => pauseLeader(nemesis, leader),
  },
  {
    name: 'starve-leader',
    families: ['crash', 'slowDisk'],
    weight: 10,
    suits: areApplicationsWithFiles,
    run: starveLeader,
  },
];

/** The names of the attacks, whether or not a scenario has a group for them. */
export const attackNames = attacks.map(({ name }) => name);

/** Returns a row for each attack on each group of three or more machines that are all `targets`. */
export function roleStrategies(
  { internals }: Nemesis,
  targets: readonly number[],
  attacked: SeedPlan['attacks'],
): TurnStrategy[] {
  return [...internals.groups].flatMap(([group, { members }]) => {
    if (members.length < 3 || !members.every((member) => targets.includes(member))) return [];
    const steps = new AttackSteps(internals.createNemesis(group, `roles/${group}`));
    // A service that runs alongside other programs is seldom the code under test.
    const isUnderTest = members.length === targets.length;
    const isStar = starDetector(steps.nemesis);
    const hasLeader = (): boolean => steps.nemesis.leader() !== 0 || (!steps.hasRoles && isStar());
    const isServer = members.some((member) => internals.servers().includes(member));
    const isEnabled = attacked === 'any group' || (attacked === 'programs' && isUnderTest && !isServer);
    return attacks.map((attack) => ({
      name: attack.name,
      families: ['partition', ...attack.families],
      weight: isUnderTest ? 8 * attack.weight : 1,
      ...(isUnderTest && { needsRepetition: true as const }),
      applies: () =>
        isEnabled &&
        steps.nemesis.members.length > 2 &&
        (attack.suits?.(steps.nemesis) ?? true) &&
        hasLeader(),
      run: () => runAttack(attack, steps),
    }));
  });
}

/** Runs an attack and heals it. The members then get a moment to converge, and to elect a leader. */
function* runAttack(attack: Attack, steps: AttackSteps): Script {
  const { nemesis } = steps;
  const leader = yield* steps.findLeader();
  if (leader === 0) return;
  try {
    yield* attack.run(steps, leader);
  } catch (error) {
    if (!(error instanceof NoLeader)) throw error;
  }
  // Leave the last boundary, so that it does not become the trigger of the repair.
  yield* nemesis.sleep(1);
  steps.heal();
  yield* nemesis.sleepBetween(50, 400);
  if (steps.hasRoles) yield* nemesis.until(() => nemesis.leader() !== 0, 2000);
}
