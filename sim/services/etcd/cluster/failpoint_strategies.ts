/**
 * The strategies that arm failpoints and stall the leader, for both implementations of etcd.
 *
 * An armed failpoint costs nothing until a member reaches it, and a short run reaches most of them once or
 * never. So a run arms all of its failpoints at its start: a share of those that a member seldom passes, and
 * a few of the frequent ones, each for some later pass. One member may also apply all entries slowly.
 */
import type { FaultFamily } from '../../../faults/families.ts';
import { targetsOf } from '../../../faults/strategies/default_nemesis.ts';
import type { Strategy } from '../../../faults/strategy.ts';
import type { Nemesis } from '../../../faults/nemesis.ts';
import type { ServiceContext } from '../../../run/scenario/service.ts';
import { nsPerMs } from '../../../../core/limits.ts';
import type { Script } from '../../../world/script.ts';
import { type FailpointEffect, isChangedLine } from '../faults/context.ts';
import type { FailpointAction } from '../faults/member.ts';
import type { EtcdNemesisMethods } from './nemesis.ts';

type EtcdNemesis = Nemesis & EtcdNemesisMethods;

/** The families of the default nemesis that allow each effect. A member exits after most errors. */
const familyOf: Readonly<Record<FailpointEffect, FaultFamily>> = {
  crash: 'crash',
  sleep: 'preemption',
  error: 'crash',
};

/** The sites at which the Raft loop waits for the WAL. */
const loopSites = ['raftBeforeSave', 'raftAfterSave', 'raftBeforeAdvance', 'walBeforeSync', 'walAfterSync'];

const applySites = ['beforeApplyOneEntryNormal', 'beforeApplyOneConfChange'];

/** The sites that a busy member passes with each write, and with each commit of its backend. */
const perWrite = /^wal|Send$|Save$|Advance|Heartbeat|EntryNormal|BucketPut|WritebackBuf|WatchResponse/;
const perCommit = /^(?:before|after)Commit$|CommitHook|DBTxn|Pages?$|WriteMeta|Watchers|Victims/;

/** Returns about how often a long run passes a site. A site that a user has added counts as rare. */
const passesOf = (site: string): number => (perWrite.test(site) ? 3000 : perCommit.test(site) ? 300 : 3);

/**
 * Many short sleeps make one goroutine fall behind the others. A few long ones let an election, a compaction
 * or a second snapshot happen in the middle of its step.
 */
const sleeps = {
  frequent: [
    { sleepMs: 5, times: 300 },
    { sleepMs: 50, times: 20 },
    { sleepMs: 150, times: 3 },
    { sleepMs: 400, times: 3 },
    { sleepMs: 2500, times: 1 },
  ],
  rare: [
    { sleepMs: 30, times: 20 },
    { sleepMs: 150, times: 5 },
    { sleepMs: 150, times: 5 },
    { sleepMs: 1200, times: 1 },
    { sleepMs: 2500, times: 1 },
  ],
} as const;

/** The most changed lines that a run arms on one member. */
const armedLinesMax = 4;

/** The failpoints of one run. */
interface FailpointPlan {
  /** The percentage of seeds that arm any. A third as many stall the leader. */
  readonly percent: number;
  readonly electionMs: number;
}

/** Returns the machines and the effects that the options of the default nemesis allow. */
function scopeOf({ world, machines, nemesisOptions }: ServiceContext, nemesis: EtcdNemesis) {
  const { generic } = targetsOf(nemesis, nemesisOptions ?? {});
  const targets = machines.filter((machine) => generic.includes(machine));
  const effects = (['crash', 'sleep', 'error'] as const).filter(
    (effect) => nemesisOptions?.faults?.includes(familyOf[effect]) ?? true,
  );
  // A replay applies a fault before all events of its time, and some of those may have run already.
  const start = (script: Script): void => world.startNemesis(script, 1);
  return { targets, effects, start };
}

/** Returns the rows for the table of strategies. */
export function failpointStrategies(
  context: ServiceContext,
  nemesis: EtcdNemesis,
  { percent, electionMs }: FailpointPlan,
): Strategy[] {
  const { targets, effects, start } = scopeOf(context, nemesis);
  return [
    {
      name: 'failpoints',
      isDrawn: nemesis.random.chance(percent, 100) && targets.length > 0,
      *run() {
        armAll(nemesis, targets, effects);
        yield* restartAfterFailpoints(nemesis, targets, start);
      },
    },
    {
      name: 'stall-raft-loop',
      families: [nemesis.failpointSites('sleep').length > 0 ? familyOf.sleep : 'slowDisk'],
      isDrawn: nemesis.random.chance(percent, 300),
      run: () => stallLeader(nemesis, targets, electionMs),
    },
  ];
}

/**
 * Returns the row that crashes or delays members at some of a checkout's changed lines. Two seeds in three
 * have no such fault, so they run as on the release. `lastFired` returns a member's last failpoint.
 */
export function changedLineStrategy(
  context: ServiceContext,
  nemesis: EtcdNemesis,
  lines: readonly string[],
  lastFired: (member: number) => string | undefined,
): Strategy {
  const { random } = nemesis;
  const { targets, effects, start } = scopeOf(context, nemesis);
  const allowed = effects.filter((effect) => effect !== 'error');
  return {
    name: 'changed-lines',
    isDrawn: random.chance(1, 3) && allowed.length > 0,
    *run() {
      // Any line can be preempted, but for no longer than the checks allow for that.
      const drawEffect = () =>
        random.pick(allowed) === 'crash'
          ? { mode: random.pick(['keep', 'drop', 'tear'] as const) }
          : { sleepNs: random.pick([2, 15, 100]) * nsPerMs, times: 5 };
      for (const member of targets.filter((machine) => nemesis.members.includes(machine)))
        for (const site of random.shuffle([...lines]).slice(0, armedLinesMax)) {
          // A line may run once in a run, or thousands of times.
          const skip = random.below(random.pick([1, 1, 10, 300]));
          nemesis.inject({ kind: 'failpoint', member, site, skip, ...drawEffect() });
        }
      yield* restartAfterFailpoints(nemesis, targets, start, (member) =>
        isChangedLine(lastFired(member) ?? ''),
      );
    },
  };
}

function armAll(nemesis: EtcdNemesis, targets: readonly number[], effects: readonly FailpointEffect[]): void {
  const { random } = nemesis;
  const members = targets.filter((machine) => nemesis.members.includes(machine));
  const sitesByEffect = new Map(effects.map((effect) => [effect, nemesis.failpointSites(effect)]));
  const sites = [...new Set([...sitesByEffect.values()].flat())];
  const drawAction = (site: string, frequency: keyof typeof sleeps): FailpointAction => {
    const weighted = ['error', 'error', 'error', 'sleep', 'sleep', 'sleep', 'crash', 'crash'] as const;
    const effect = random.pick(weighted.filter((each) => sitesByEffect.get(each)?.includes(site)));
    if (effect === 'crash') return random.pick(['keep', 'drop', 'tear'] as const);
    return effect === 'error' ? effect : random.pick<FailpointAction>(sleeps[frequency]);
  };
  if (members.length === 0) return;
  const oneIn = random.pick([3, 6]);
  for (const site of sites.filter((each) => passesOf(each) === 3 && random.chance(1, oneIn)))
    for (const member of nemesis.some(random.between(1, 2), members))
      nemesis.failpoint(member, site, random.below(random.pick([1, 3, 8])), drawAction(site, 'rare'));
  const frequent = random.shuffle(sites.filter((each) => passesOf(each) > 3));
  for (const site of frequent.slice(0, random.below(5)))
    // One of these passes is within a short run, and the others are spread over a long one.
    for (const share of [10, 3, 1]) {
      const skip = random.below(passesOf(site) / share);
      nemesis.failpoint(random.pick(members), site, skip, drawAction(site, 'frequent'));
    }
  // This member serves from a state that is behind the others', and behind what it has committed as leader.
  const slow =
    members.includes(nemesis.leader()) && random.chance(1, 2) ? nemesis.leader() : random.pick(members);
  const lag = { sleepMs: random.pick([3, 10]), times: 500 };
  for (const site of members.length > 1 && random.chance(1, 3) ? applySites : [])
    if (sitesByEffect.get('sleep')?.includes(site) === true) nemesis.failpoint(slow, site, 0, lag);
}

function* restartAfterFailpoints(
  nemesis: EtcdNemesis,
  machines: readonly number[],
  start: (script: Script) => void,
  isOwn: (member: number) => boolean = () => true,
): Script {
  function* restart(member: number): Script {
    yield* nemesis.sleepBetween(1, nemesis.random.pick([50, 500]));
    if (nemesis.members.includes(member) && !nemesis.isUp(member)) nemesis.restart(member);
  }
  for (;;) {
    const boundary = yield* nemesis.untilBoundary({
      machine: machines,
      where: ({ kind, machine }) => kind === 'failpoint' && isOwn(machine),
    });
    if (boundary === null) return;
    start(restart(boundary.machine));
  }
}

/**
 * Blocks the leader's Raft loop until it has a successor and its short leases have run out. The rest of its
 * process goes on, and takes itself for the leader. An etcd whose failpoints cannot sleep waits for its disk.
 */
function* stallLeader(nemesis: EtcdNemesis, targets: readonly number[], electionMs: number): Script {
  const { random } = nemesis;
  yield* nemesis.sleepBetween(500, random.pick([3000, 10_000]));
  const leader = yield* nemesis.untilLeader();
  if (!targets.includes(leader) || nemesis.members.length === 1) return;
  const sleepMs = Math.min(3.5 * electionMs, 60_000);
  const sites = nemesis.failpointSites('sleep').filter((site) => loopSites.includes(site));
  if (sites.length > 0) nemesis.failpoint(leader, random.pick(sites), 0, { sleepMs });
  else if (nemesis.stallDisk(leader)) {
    yield* nemesis.sleep(sleepMs);
    nemesis.releaseDisk(leader);
  }
}
