/**
 * The challenges, and how an attempt is scored. A challenge is a live run with a property to violate and a
 * budget of faults. The score is derived from a finished run alone: from its fault schedule and from what the
 * checkers found. So a link to a run is a solution that anyone can verify by opening it.
 */
import { isAnnotation, type ScheduledFault, withoutRecovery } from '../../sim/faults/schedule.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { faultsEndOf } from '../../sim/trace/summary/run_figures.ts';
import type { Violation } from '../../sim/trace/violation.ts';
import { translatable } from '../model/text.ts';
import { type GoalView, liveLease, lostWrite, noLeader, staleRead, twoHolders } from './goals.ts';

export interface Challenge {
  /** The kebab-case id used in URLs. */
  readonly id: string;
  readonly title: string;
  /** Describes the system and the task. */
  readonly task: string;
  /** The id of the property to violate. */
  readonly goal: string;
  /** Draws the property on the stage, and explains its violation. */
  readonly view: GoalView;
  /** The most faults that a solution may use. */
  readonly budget: number;
  /** Hints, each more revealing than the one before. */
  readonly hints: readonly string[];
  /** The lesson that the solution teaches. It is shown once the challenge is solved. */
  readonly moral: string;
  readonly scenario: string;
  /** The seed of the live run. The last hint must solve the challenge with it. */
  readonly seed: string;
  readonly members: number;
  readonly clients: number;
  readonly bugs: readonly string[];
  /** Whether the scenario itself makes every disk lie. The faults that do so are then free. */
  readonly isFsyncOff?: boolean;
  /** Whether the violation shows only when the crashed members restart, which the recovery phase does. */
  readonly showsAtRestart?: boolean;
}

/** All challenges, easiest first. */
export const challenges: readonly Challenge[] = [
  {
    id: 'stale-read',
    title: translatable('Read a stale value'),
    task: translatable(
      'These members have a bug: they serve every read from their own copy, without ReadIndex. c1 writes x, and c2 reads it. Make c2 read a value that has already been overwritten.',
    ),
    goal: 'history/linearizability',
    view: staleRead,
    budget: 1,
    hints: [
      translatable('Watch which member responds to c2.'),
      translatable(
        'c2 uses only one member, and a crashed member serves no reads. So that member must stay up.',
      ),
      translatable('Partition the member that serves c2 from the other members.'),
    ],
    moral: translatable(
      'A member cannot tell from its own state that it is out of date. That is why a linearizable read first asks a majority.',
    ),
    scenario: 'challenge-stale-read',
    seed: '1',
    members: 3,
    clients: 2,
    bugs: ['local-reads'],
  },
  {
    id: 'no-leader',
    title: translatable('Stop five members with two faults'),
    task: translatable(
      'This cluster has no bug, and it tolerates the crash of any two members. Leave it without a leader for six seconds.',
    ),
    goal: 'always/leader-within-6s',
    view: noLeader,
    budget: 2,
    hints: [
      translatable('A leader needs three members that can reach each other.'),
      translatable('One partition can take two members away at once.'),
      translatable('Partition the cluster into two and three members. Then crash one of the three.'),
    ],
    moral: translatable(
      'Four members were running, but no three of them could talk. Raft then stops, because going on could produce two histories.',
    ),
    scenario: 'challenge-no-leader',
    seed: '1',
    members: 5,
    clients: 1,
    bugs: [],
  },
  {
    id: 'two-holders',
    title: translatable('Give one lock to two clients'),
    task: translatable(
      'This cluster has no bug. Two clients take turns with a lock, which is a key with a lease of two seconds. Its holder works for eight seconds. Make both clients work at once.',
    ),
    goal: 'always/one-worker',
    view: twoHolders,
    budget: 1,
    hints: [
      translatable('Crashing a member does not help: a new leader extends every lease.'),
      translatable('The holder does not check its lease while it works. What makes a lease expire?'),
      translatable(
        'Cut the holder off from every member, soon after it has taken the lock. c1 takes it first.',
      ),
    ],
    moral: translatable(
      'A lock with a lease cannot stop a holder that does not know it has lost the lock. The protected resource must check a fencing token.',
    ),
    scenario: 'challenge-two-holders',
    seed: '1',
    members: 3,
    clients: 2,
    bugs: [],
  },
  {
    id: 'lost-write',
    title: translatable('Lose an acknowledged write'),
    task: translatable(
      'fsync is off on all three members: it reports success, but nothing reaches the disk. Make the cluster forget a write that it has acknowledged.',
    ),
    goal: 'etcd/acknowledged-writes',
    view: lostWrite,
    budget: 3,
    hints: [
      translatable('Look inside a member to see where its newest entries are.'),
      translatable('Killing a process leaves the page cache intact, and one surviving copy is enough.'),
      translatable('Cut the power of all three members.'),
    ],
    moral: translatable(
      'Replication protects against independent failures. Only fsync protects against a power loss that hits every member.',
    ),
    scenario: 'challenge-lost-write',
    seed: '1',
    members: 3,
    clients: 1,
    bugs: [],
    isFsyncOff: true,
    showsAtRestart: true,
  },
  {
    id: 'live-lease',
    title: translatable('Revoke a lease that is being renewed'),
    task: translatable(
      'These members have a bug that etcd had until 3.5.13: a leader revokes expired leases without checking that it still leads. c2 renews its lease on time. Make it lose the lease anyway.',
    ),
    goal: 'lease/renewal-holds',
    view: liveLease,
    budget: 1,
    hints: [
      translatable('Only the leader tracks when a lease expires. An old leader does not see later renewals.'),
      translatable('You need a leader whose timers keep running while it cannot send any message.'),
      translatable('Stall the leader’s disk for eight seconds, and then end the stall.'),
    ],
    moral: translatable(
      'A slow disk can be worse than a dead one. When a timer fires, a leader must confirm that it still leads before it acts.',
    ),
    scenario: 'challenge-live-lease',
    seed: '1',
    members: 3,
    clients: 2,
    bugs: ['deposed-leader-revokes'],
  },
];

/** The virtual time at which the player takes over. By then the workload has made its first requests. */
export const challengeStartNs = 3_200_000_000;

/** Returns the URL fragment that starts a challenge as a live run on the stage. */
export function challengeAddress({ id, scenario, seed, bugs }: Challenge): string {
  const params = new URLSearchParams({ challenge: id, live: 'on', scenario, seed });
  if (bugs.length > 0) params.set('bugs', bugs.join(','));
  return `#${params.toString()}&at=${challengeStartNs}`;
}

/** Faults that change the rules or do the workload's job, instead of breaking the environment. */
const forbiddenKinds: ReadonlySet<string> = new Set(['call', 'hostile', 'flood', 'forge', 'switchBug']);

/** Returns the id of the entry of the cluster's menu that injects exactly this `links` fault. */
function menuEntryOf(fault: ScheduledFault): string | undefined {
  const values = new Map<string, unknown>(Object.entries(fault));
  return builtInFaults
    .menu({ kind: 'cluster' })
    .find(({ action }) => Object.entries(action).every(([name, value]) => values.get(name) === value))?.id;
}

/** Whether a fault changes the rules, or cuts the cluster into more than two sides at once. */
function isForbidden(fault: ScheduledFault): boolean {
  switch (fault.kind) {
    case 'links':
      return menuEntryOf(fault) === undefined;
    case 'partition':
    case 'hold':
    case 'clog':
    case 'link':
      return fault.from.some((endpoint) => fault.to.includes(endpoint));
    default:
      return forbiddenKinds.has(fault.kind);
  }
}

/** The mean fsync latency of a disk without a fault. */
const ordinarySyncNs = 2_000_000;

/** Whether a fault costs nothing: it is a repair, or the scenario itself injects it. */
function isFree({ isFsyncOff = false }: Challenge, fault: ScheduledFault): boolean {
  switch (fault.kind) {
    // These two kinds set latencies, so they are repairs only if they set ordinary ones.
    case 'links':
      return menuEntryOf(fault) === 'usual';
    // A live run adds it by itself.
    case 'continueFaults':
      return true;
    case 'disk':
      return (isFsyncOff || !fault.lyingSync) && fault.syncMinNs + fault.syncMeanNs <= ordinarySyncNs;
    default:
      return isAnnotation(fault) || builtInFaults.isRepair(fault);
  }
}

function isOtherDirection(first: ScheduledFault | undefined, second: ScheduledFault): boolean {
  return (
    first?.kind === 'partition' &&
    second.kind === 'partition' &&
    first.atNs === second.atNs &&
    first.from.join() === second.to.join() &&
    first.to.join() === second.from.join()
  );
}

/**
 * Groups the player's faults as they count against the budget. Repairs are free. A partition consists of one
 * fault per direction, so two that mirror each other at one instant count as one.
 */
export function countedFaults(challenge: Challenge, schedule: readonly ScheduledFault[]): ScheduledFault[][] {
  const groups: ScheduledFault[][] = [];
  for (const fault of withoutRecovery(schedule)) {
    if (isFree(challenge, fault)) continue;
    const last = groups.at(-1);
    if (last?.length === 1 && isOtherDirection(last[0], fault)) last.push(fault);
    else groups.push([fault]);
  }
  return groups;
}

export type Score =
  | { readonly status: 'solved' | 'over budget'; readonly faults: number; readonly violation: Violation }
  /** `others` are the violations of other properties that the attempt caused. */
  | { readonly status: 'not violated'; readonly faults: number; readonly others: readonly Violation[] }
  | { readonly status: 'forbidden fault'; readonly fault: ScheduledFault }
  /** The run has another scenario, other sizes, other bugs or an edited workload. */
  | { readonly status: 'other run' };

/**
 * Scores a finished run. Any seed is allowed. The recovery phase is no part of the attempt: the player never
 * sees it, and it has repairs, partitions and requests of its own.
 */
export function scoreOf(challenge: Challenge, info: RunInfo): Score {
  const { scenario, options, faultSchedule, verdict } = info;
  const isSameRun =
    scenario === challenge.scenario &&
    options.members === challenge.members &&
    options.clients === challenge.clients &&
    options.bugs.join() === challenge.bugs.join() &&
    [options.load, options.source, options.etcd, options.imported].every((each) => each === undefined) &&
    Object.keys(options.knobs ?? {}).length === 0;
  if (!isSameRun) return { status: 'other run' };
  const counted = countedFaults(challenge, faultSchedule);
  const fault = counted.flat().find(isForbidden);
  if (fault !== undefined) return { status: 'forbidden fault', fault };
  const faults = counted.length;
  const own = verdict.violations.filter(({ atNs }) => atNs <= faultsEndOf(info));
  const violation = (challenge.showsAtRestart === true ? verdict.violations : own).find(
    ({ id }) => id === challenge.goal,
  );
  if (violation !== undefined)
    return { status: faults <= challenge.budget ? 'solved' : 'over budget', faults, violation };
  return { status: 'not violated', faults, others: own };
}
