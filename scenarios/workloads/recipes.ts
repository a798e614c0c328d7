/**
 * What the stories of recipes share: notes of one topic with one type, how what was noted becomes a check, a promise of all who wait,
 * and the troubles that all of them are put through.
 */
import type { EtcdClient, Outcome, Task } from '../../core/client/api.ts';
import type { RecipeViolation } from '../../sim/checkers/objects/recipe_form.ts';
import type { WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import type { EtcdScenario, EtcdNemesis } from '../../sim/services/etcd/service.ts';
import { usualDisk } from '../../sim/faults/nemesis.ts';
import type { Observed } from '../../sim/run/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { msg, type StructuredMessage } from '../../sim/base/message.ts';
import type { Property, PropertyReport } from '../../sim/trace/violation.ts';
import { summaryOf } from '../../sim/checkers/history/messages.ts';

/** What a client wrote down. */
export interface Noted<Data> {
  /** From 1. */
  readonly client: number;
  readonly ns: number;
  readonly data: Data;
}

/**
 * Writes and reads notes of one topic with one type: `data` is plain and comes back as it was written.
 */
export class Topic<Data> {
  private readonly name: string;

  constructor(name: string) {
    this.name = name;
  }

  note(client: WorkloadClient, data: Data): void {
    client.note(this.name, data);
  }

  of({ notes }: Observed): Noted<Data>[] {
    return notes
      .filter(({ topic }) => topic === this.name)
      .map(({ client, ns, data }) => ({ client, ns, data: data as Data }));
  }
}

/** A check from what a checker found; `nsOf` tells when the thing at a position of the checker's input was. */
export function checkOf(
  promise: Property,
  detail: StructuredMessage,
  found: readonly RecipeViolation[],
  nsOf: (position: number) => number,
): PropertyReport {
  const violations = found.map((each) => ({
    ...summaryOf(each),
    atNs: Math.max(0, ...each.involved.map(nsOf)),
  }));
  return { ...promise, detail, violations };
}

export function nameOf({ client }: { readonly client: number }): string {
  return `c${client}`;
}

const watching = new Topic<{ readonly read: number; readonly from: number }>('recipe-watching');

/**
 * The story of a recipe that reads, and then waits for a change. If its watch begins later than behind what it has read, it sleeps through what
 * happened between. The gap is a millisecond and the sleeper only seems slow, so it is the gap that is asked about.
 */
export function withoutGaps(
  scenario: EtcdScenario & Required<Pick<EtcdScenario, 'workload' | 'check'>>,
): EtcdScenario {
  return {
    ...scenario,
    workload: (client) =>
      scenario.workload(Object.assign(Object.create(client) as WorkloadClient, { etcd: noting(client) })),
    check: (observed) => [scenario.check(observed), judgeGaps(observed)].flat(),
  };
}

function noting(client: WorkloadClient): EtcdClient {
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
      watching.note(client, { read, from: options.start_revision ?? 0 });
      return etcd.watch(options);
    },
  };
}

function judgeGaps(observed: Observed): PropertyReport {
  const waits = watching.of(observed);
  return {
    id: 'recipe/no-watch-gap',
    guarantee: 'who reads and then waits, watches from the revision after the read (etcd: waitDelete)',
    detail: msg('workload/watches', '{count} watches', { count: waits.length }),
    violations: waits
      .filter(({ data: { read, from } }) => from === 0 || from > read + 1)
      .map((wait) => ({
        ...msg(
          'workload/watch-gap',
          '{client} has read revision {revision}, and does not watch from the next',
          { client: nameOf(wait), revision: wait.data.read },
        ),
        atNs: wait.ns,
      })),
  };
}

type Trouble = (story: EtcdNemesis) => Script;

function someClient(story: EtcdNemesis): number {
  return 1 + story.random.below(story.clientCount);
}

/** A client without the cluster, often for longer than its lease. */
function* clientCutOff(story: EtcdNemesis): Script {
  story.cutOffClient(someClient(story));
  yield* story.sleepBetween(300, 6000);
  story.heal();
}

/** A client that reaches only the old leader, which reaches nobody else. */
function* clientWithOldLeader(story: EtcdNemesis): Script {
  const leader = story.leader();
  if (leader === 0) return;
  story.isolate(leader);
  story.cutOffClient(someClient(story), story.others(leader));
  yield* story.sleepBetween(500, 5000);
  story.heal();
}

function* leaderIsolated(story: EtcdNemesis): Script {
  const leader = story.leader();
  if (leader === 0) return;
  story.isolate(leader);
  yield* story.sleepBetween(300, 4000);
  story.heal();
}

function* oneWay(story: EtcdNemesis): Script {
  const side = story.some(1);
  story.cutOneWay(side, story.others(...side));
  yield* story.sleepBetween(300, 3000);
  story.heal();
}

function* noMajority(story: EtcdNemesis): Script {
  const victims = story.some(story.majority);
  for (const member of victims) story.crash(member);
  yield* story.sleepBetween(100, 2500);
  for (const member of victims) story.restart(member);
}

function* leaderBounced(story: EtcdNemesis): Script {
  const leader = story.leader();
  if (leader !== 0) yield* story.bounce(leader, story.random.between(50, 2500));
}

function* leaderPaused(story: EtcdNemesis): Script {
  const leader = story.leader();
  if (leader === 0) return;
  story.pause(leader);
  yield* story.sleepBetween(300, 5000);
  story.resume(leader);
}

function* slowDisks(story: EtcdNemesis): Script {
  const syncMeanMs = story.random.between(20, 300);
  const victims = story.some(story.random.between(1, story.members.length));
  for (const member of victims) story.slowDisk(member, { syncMinMs: 5, syncMeanMs });
  yield* story.sleepBetween(500, 4000);
  for (const member of victims) story.slowDisk(member, usualDisk);
}

function* lossyLinks(story: EtcdNemesis): Script {
  story.links({ lossPer10k: story.random.below(2000), delayMeanMs: story.random.between(1, 40) });
  yield* story.sleepBetween(500, 3000);
  story.links({});
}

/** Now and then what is asked is done, and no client hears of it: each has to find out what it has done before. */
function* answersLost(story: EtcdNemesis): Script {
  for (let left = 10; left > 0; left--) {
    story.cutOneWay(story.members, story.clientEndpoints);
    yield* story.sleepBetween(5, 60);
    story.release(story.members, story.clientEndpoints);
    yield* story.sleepBetween(20, 300);
  }
}

/** What was asked of one member arrives when clients have given it up, and have done it elsewhere. */
function* requestsLate(story: EtcdNemesis): Script {
  const slow = story.some(1);
  story.hold(story.clientEndpoints, slow);
  yield* story.sleepBetween(1000, 4000);
  story.release(story.clientEndpoints, slow);
}

const troubles: readonly Trouble[] = [
  clientCutOff,
  clientCutOff,
  clientWithOldLeader,
  leaderIsolated,
  oneWay,
  noMajority,
  leaderBounced,
  leaderPaused,
  slowDisks,
  lossyLinks,
  answersLost,
  requestsLate,
];

/** What recipes have to live with: one trouble after the other, each over before the next. */
export function* recipeTroubles(story: EtcdNemesis): Script {
  yield* story.untilLeader();
  for (;;) {
    yield* story.sleepBetween(200, 2500);
    yield* story.random.pick(troubles)(story);
  }
}

/** As `sentence`s put it. */
export const troubleWords =
  'while clients are cut off, leaders fall, members crash and pause, and disks are slow';
