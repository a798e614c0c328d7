/**
 * Helpers shared by the scenarios that test client recipes, such as locks, elections and queues. They include
 * conversion of checker results to reports, a check that watches leave no gap after a read, and a common
 * nemesis.
 */
import type { EtcdClient, Outcome, Task } from '../../core/client/api.ts';
import type { RecipeViolation } from '../../sim/checkers/objects/recipe.ts';
import { nsPerMs } from '../../core/limits.ts';
import type { Hold, SureHold } from '../../sim/services/etcd/checkers/recipes/exclusion.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { EtcdScenario, EtcdNemesis } from '../../sim/services/etcd/service.ts';
import { usualDisk } from '../../sim/faults/nemesis.ts';
import type { RunState, WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { msg, type StructuredMessage } from '../../sim/base/message.ts';
import type { Property, PropertyReport } from '../../sim/trace/violation.ts';
import { typedLogs } from './client_logs.ts';
import { violationMessageOf } from '../../sim/trace/subject.ts';

/** Returns the interval in which each owner certainly held its lock, for `checkSoleOwner`. */
export function sureHoldsOf(
  holds: readonly (Hold & { readonly sureUntilNs: number })[],
  { faults = [] }: WorkloadRecord & Partial<Pick<RunState, 'faults'>>,
): SureHold[] {
  const pauses = faults.filter(({ family }) => family === 'pause');
  return holds.map((hold) => {
    const [fromNs, untilNs] = [hold.returnNs ?? 0, hold.sureUntilNs];
    const wasPaused = pauses.some(
      ({ machines, fromMs, toMs }) =>
        machines.includes(hold.owner) && fromMs <= fromNs / nsPerMs && toMs >= hold.callNs / nsPerMs,
    );
    return { ...hold, fromNs, untilNs, wasPaused };
  });
}

/**
 * Builds a property report from a checker's violations. `nsOf` maps a position in the checker's input to its
 * time.
 */
export function checkOf(
  property: Property,
  detail: StructuredMessage,
  found: readonly RecipeViolation[],
  nsOf: (position: number) => number,
): PropertyReport {
  const violations = found.map((each) => ({
    ...violationMessageOf(each),
    atNs: Math.max(0, ...each.involved.map(nsOf)),
  }));
  return { ...property, detail, violations };
}

export function nameOf({ client }: { readonly client: number }): string {
  return `c${client}`;
}

const { log, logged } = typedLogs<{
  'recipe-watching': { readonly read: number; readonly from: number };
}>();

/**
 * Adds a check to a scenario whose recipe reads a key and then watches it: the watch must start no later than
 * the revision after the read.
 *
 * A watch that starts later can miss an event. That is hard to observe, because the race lasts about a
 * millisecond and the client then merely seems slow. So the check inspects each watch's start revision
 * directly.
 */
export function withoutGaps(
  scenario: EtcdScenario & Required<Pick<EtcdScenario, 'check'>> & { readonly workload: Workload },
): EtcdScenario {
  return {
    ...scenario,
    workload: (client) =>
      scenario.workload(
        Object.assign(Object.create(client) as WorkloadClient, { etcd: loggingWatches(client) }),
      ),
    check: (observed) => [scenario.check(observed), checkWatchGaps(observed)].flat(),
  };
}

function loggingWatches(client: WorkloadClient): EtcdClient {
  const { etcd } = client;
  let read = 0;
  function* reading<Response extends { readonly header: { readonly revision: number } }>(
    call: Task<Outcome<Response>>,
  ): Task<Outcome<Response>> {
    const outcome = yield* call;
    if (outcome.status === 'ok') read = Math.max(read, outcome.response.header.revision);
    return outcome;
  }
  return {
    ...etcd,
    get: (key, options) => reading(etcd.get(key, options)),
    range: (request, options) => reading(etcd.range(request, options)),
    txn: (request, options) => reading(etcd.txn(request, options)),
    watch(options) {
      log(client, 'recipe-watching', { read, from: options.start_revision ?? 0 });
      return etcd.watch(options);
    },
  };
}

function checkWatchGaps(observed: WorkloadRecord): PropertyReport {
  const waits = logged(observed, 'recipe-watching');
  return {
    id: 'recipe/no-watch-gap',
    guarantee:
      'a client that reads and then waits starts its watch at the revision after the read (etcd: waitDelete)',
    detail: msg('workload/watches', '{count} watches', { count: waits.length }),
    violations: waits
      .filter(({ data: { read, from } }) => from === 0 || from > read + 1)
      .map((wait) => ({
        ...msg(
          'workload/watch-gap',
          '{client} read revision {revision}, but did not start its watch at the next one',
          { client: nameOf(wait), revision: wait.data.read },
        ),
        atNs: wait.ns,
      })),
  };
}

type FaultScript = (nemesis: EtcdNemesis) => Script;

function someClient(nemesis: EtcdNemesis): number {
  return 1 + nemesis.random.below(nemesis.clientCount);
}

/** Partitions one client from the cluster, often for longer than its lease. */
function* clientIsolated(nemesis: EtcdNemesis): Script {
  nemesis.partitionClient(someClient(nemesis));
  yield* nemesis.sleepBetween(300, 6000);
  nemesis.heal();
}

/** Isolates the leader together with one client. */
function* clientWithOldLeader(nemesis: EtcdNemesis): Script {
  const leader = nemesis.leader();
  if (leader === 0) return;
  nemesis.isolate(leader);
  nemesis.partitionClient(someClient(nemesis), nemesis.others(leader));
  yield* nemesis.sleepBetween(500, 5000);
  nemesis.heal();
}

function* leaderIsolated(nemesis: EtcdNemesis): Script {
  const leader = nemesis.leader();
  if (leader === 0) return;
  nemesis.isolate(leader);
  yield* nemesis.sleepBetween(300, 4000);
  nemesis.heal();
}

function* oneWay(nemesis: EtcdNemesis): Script {
  const side = nemesis.some(1);
  nemesis.partitionOneWay(side, nemesis.others(...side));
  yield* nemesis.sleepBetween(300, 3000);
  nemesis.heal();
}

function* noMajority(nemesis: EtcdNemesis): Script {
  const victims = nemesis.some(nemesis.majority);
  for (const member of victims) nemesis.crash(member);
  yield* nemesis.sleepBetween(100, 2500);
  for (const member of victims) nemesis.restart(member);
}

function* leaderBounced(nemesis: EtcdNemesis): Script {
  const leader = nemesis.leader();
  if (leader !== 0) yield* nemesis.bounce(leader, nemesis.random.between(50, 2500));
}

function* leaderPaused(nemesis: EtcdNemesis): Script {
  const leader = nemesis.leader();
  if (leader === 0) return;
  nemesis.pause(leader);
  yield* nemesis.sleepBetween(300, 5000);
  nemesis.resume(leader);
}

function* slowDisks(nemesis: EtcdNemesis): Script {
  const syncMeanMs = nemesis.random.between(20, 300);
  const victims = nemesis.some(nemesis.random.between(1, nemesis.members.length));
  for (const member of victims) nemesis.slowDisk(member, { syncMinMs: 5, syncMeanMs });
  yield* nemesis.sleepBetween(500, 4000);
  for (const member of victims) nemesis.slowDisk(member, usualDisk);
}

function* lossyLinks(nemesis: EtcdNemesis): Script {
  nemesis.links({ lossPer10k: nemesis.random.below(2000), delayMeanMs: nemesis.random.between(1, 40) });
  yield* nemesis.sleepBetween(500, 3000);
  nemesis.links({});
}

/**
 * Drops responses in bursts, so that requests succeed without the client knowing. A recipe that retries must
 * then recognize that its earlier write took effect.
 */
function* responsesLost(nemesis: EtcdNemesis): Script {
  for (let left = 10; left > 0; left--) {
    nemesis.partitionOneWay(nemesis.members, nemesis.clientEndpoints);
    yield* nemesis.sleepBetween(5, 60);
    nemesis.release(nemesis.members, nemesis.clientEndpoints);
    yield* nemesis.sleepBetween(20, 300);
  }
}

/** Delays requests to one member until after the clients have timed out and retried elsewhere. */
function* requestsLate(nemesis: EtcdNemesis): Script {
  const slow = nemesis.some(1);
  nemesis.hold(nemesis.clientEndpoints, slow);
  yield* nemesis.sleepBetween(1000, 4000);
  nemesis.release(nemesis.clientEndpoints, slow);
}

const faults: readonly FaultScript[] = [
  clientIsolated,
  clientIsolated,
  clientWithOldLeader,
  leaderIsolated,
  oneWay,
  noMajority,
  leaderBounced,
  leaderPaused,
  slowDisks,
  lossyLinks,
  responsesLost,
  requestsLate,
];

/** The nemesis of the recipe scenarios. It injects one random fault at a time. */
export function* recipeNemesis(nemesis: EtcdNemesis): Script {
  yield* nemesis.untilLeader();
  for (;;) {
    yield* nemesis.sleepBetween(200, 2500);
    yield* nemesis.random.pick(faults)(nemesis);
  }
}

/** Describes `recipeNemesis`, for use in scenario descriptions. */
export const faultsDescription =
  'while clients are partitioned, leaders fail, members crash and pause, and disks are slow';
