/**
 * What the stories of recipes share: notes of one topic with one type, how what was noted becomes a check, a promise of all who wait,
 * and the troubles that all of them are put through.
 */
import type { EtcdClient, Outcome, Task } from '../../core/client/api.ts';
import type { RecipeViolation } from '../../sim/checkers/recipes/recipe.ts';
import type { Scenario, WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import { type Story, usualDisk } from '../../sim/faults/story.ts';
import type { Observed, ScenarioCheck } from '../../sim/run/scenario.ts';
import type { Script } from '../../sim/world/script.ts';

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
  promise: Pick<ScenarioCheck, 'name' | 'guarantee'>,
  detail: string,
  found: readonly RecipeViolation[],
  nsOf: (position: number) => number,
): ScenarioCheck {
  const violations = found.map(({ sentence, involved }) => ({
    sentence,
    atNs: Math.max(0, ...involved.map(nsOf)),
  }));
  return { ...promise, detail, violations };
}

/** "3 holds". */
export function counted(count: number, thing: string): string {
  return `${count} ${thing}${count === 1 ? '' : 's'}`;
}

export function nameOf({ client }: { readonly client: number }): string {
  return `c${client}`;
}

const watching = new Topic<{ readonly read: number; readonly from: number }>('recipe-watching');

/**
 * The story of a recipe that reads, and then waits for a change. If its watch begins later than behind what it has read, it sleeps through what
 * happened between. The gap is a millisecond and the sleeper only seems slow, so it is the gap that is asked about.
 */
export function withoutGaps(scenario: Scenario & Required<Pick<Scenario, 'workload' | 'judge'>>): Scenario {
  return {
    ...scenario,
    workload: (client) =>
      scenario.workload(Object.assign(Object.create(client) as WorkloadClient, { etcd: noting(client) })),
    judge: (observed) => [...scenario.judge(observed), judgeGaps(observed)],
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

function judgeGaps(observed: Observed): ScenarioCheck {
  const waits = watching.of(observed);
  return {
    name: 'waiters miss nothing',
    guarantee: 'who reads and then waits, watches from the revision after the read (etcd: waitDelete)',
    detail: `${waits.length} watches`,
    violations: waits
      .filter(({ data: { read, from } }) => from === 0 || from > read + 1)
      .map((wait) => ({
        sentence: `${nameOf(wait)} has read revision ${wait.data.read}, and does not watch from the next`,
        atNs: wait.ns,
      })),
  };
}

type Trouble = (story: Story) => Script;

function someClient(story: Story): number {
  return 1 + story.random.below(story.clientCount);
}

/** A client without the cluster, often for longer than its lease. */
function* clientCutOff(story: Story): Script {
  story.cutOffClient(someClient(story));
  yield* story.sleepBetween(300, 6000);
  story.heal();
}

/** A client that reaches only the old leader, which reaches nobody else. */
function* clientWithOldLeader(story: Story): Script {
  const leader = story.leader();
  if (leader === 0) return;
  story.isolate(leader);
  story.cutOffClient(someClient(story), story.others(leader));
  yield* story.sleepBetween(500, 5000);
  story.heal();
}

function* leaderIsolated(story: Story): Script {
  const leader = story.leader();
  if (leader === 0) return;
  story.isolate(leader);
  yield* story.sleepBetween(300, 4000);
  story.heal();
}

function* oneWay(story: Story): Script {
  const side = story.some(1);
  story.cutOneWay(side, story.others(...side));
  yield* story.sleepBetween(300, 3000);
  story.heal();
}

function* noMajority(story: Story): Script {
  const victims = story.some(story.majority);
  for (const member of victims) story.crash(member);
  yield* story.sleepBetween(100, 2500);
  for (const member of victims) story.restart(member);
}

function* leaderBounced(story: Story): Script {
  const leader = story.leader();
  if (leader !== 0) yield* story.bounce(leader, story.random.between(50, 2500));
}

function* leaderPaused(story: Story): Script {
  const leader = story.leader();
  if (leader === 0) return;
  story.pause(leader);
  yield* story.sleepBetween(300, 5000);
  story.resume(leader);
}

function* slowDisks(story: Story): Script {
  const syncMeanMs = story.random.between(20, 300);
  const victims = story.some(story.random.between(1, story.members.length));
  for (const member of victims) story.slowDisk(member, { syncMinMs: 5, syncMeanMs });
  yield* story.sleepBetween(500, 4000);
  for (const member of victims) story.slowDisk(member, usualDisk);
}

function* lossyLinks(story: Story): Script {
  story.links({ lossPer10k: story.random.below(2000), delayMeanMs: story.random.between(1, 40) });
  yield* story.sleepBetween(500, 3000);
  story.links({});
}

/** Now and then what is asked is done, and no client hears of it: each has to find out what it has done before. */
function* answersLost(story: Story): Script {
  for (let left = 10; left > 0; left--) {
    story.cutOneWay(story.members, story.clientEndpoints);
    yield* story.sleepBetween(5, 60);
    story.release(story.members, story.clientEndpoints);
    yield* story.sleepBetween(20, 300);
  }
}

/** What was asked of one member arrives when clients have given it up, and have done it elsewhere. */
function* requestsLate(story: Story): Script {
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
export function* recipeTroubles(story: Story): Script {
  yield* story.untilLeader();
  for (;;) {
    yield* story.sleepBetween(200, 2500);
    yield* story.random.pick(troubles)(story);
  }
}

/** As `sentence`s put it. */
export const troubleWords =
  'while clients are cut off, leaders fall, members crash and pause, and disks are slow';
