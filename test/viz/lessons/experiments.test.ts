/**
 * Runs every experiment with its settings, and checks each sentence that it shows against the runs. The checks
 * read the trace, the history and the members, not the outcome that the sentences were made from. `npm test`
 * takes the ends of each control, and `npm run test:long` takes every combination of settings.
 */
import { describe, expect, it } from 'vitest';
import type { Run } from '../../../sim/run/run.ts';
import type { RecordedCall } from '../../../sim/services/etcd/clients/call_history.ts';
import { clusterOf } from '../../../sim/services/etcd/service.ts';
import { argument, Kind, type KindName, roleNames } from '../../../sim/trace/kinds.ts';
import { lessons } from '../../../viz/lessons/all_lessons.ts';
import { clusterSize } from '../../../viz/lessons/experiments/cluster_size.ts';
import { type Experiment, type Settings, valuesFrom } from '../../../viz/lessons/experiments/experiment.ts';
import { confidenceInterval, timeouts } from '../../../viz/lessons/experiments/timeouts.ts';
import type { ExperimentName, ExperimentRequest } from '../../../viz/model/experiment_protocol.ts';
import { translated } from '../../../viz/model/text.ts';
import { runExperiment } from '../../../viz/worker/run_experiment.ts';
import { isThorough, sample } from '../../support/runs.ts';
import { hasEnglish, inChinese } from '../languages.ts';
import { technicalTerms } from './technical_terms.ts';

const startMs = 3000;

/** The runs of an experiment, and queries on the first of them. */
class Evidence {
  readonly runs: readonly Run[];
  readonly run: Run;
  readonly settings: Settings;

  constructor(runs: readonly Run[], settings: Settings) {
    [this.runs, this.run, this.settings] = [runs, runs[0] as Run, settings];
  }

  /** Returns the events of a kind, with their times in ms and their arguments. */
  events(kind: KindName, { trace } = this.run) {
    return Array.from({ length: trace.length }, (_, at) => at)
      .filter((at) => trace.kinds[at] === Kind[kind])
      .map((at) => ({
        ms: (trace.timesNs[at] as number) / 1e6,
        lane: trace.lanes[at] as number,
        arg: (name: string) => trace.arg(at, argument(kind, name)),
        file: () => trace.text(at, 0),
      }));
  }

  becoming(role: string, run = this.run) {
    return this.events('role', run).filter(({ arg }) => roleNames[arg('role')] === role);
  }

  calls(kind: RecordedCall['request']['kind'], client?: string): RecordedCall[] {
    const { calls } = clusterOf(this.run).history;
    return calls.filter((call) => call.request.kind === kind && (client ?? call.client) === call.client);
  }

  loggedMs(client: string, topic: string): number {
    return this.run.state.logs(topic).find(({ machine }) => machine === client)?.atMs ?? Number.NaN;
  }
}

const responseOf = (call: RecordedCall | undefined) =>
  call?.outcome?.status === 'ok' ? call.outcome.response : null;

function pairsOf(call: RecordedCall | undefined) {
  const response = responseOf(call);
  return response?.kind === 'range' ? response.range.kvs : null;
}

const valueOf = (call: RecordedCall | undefined): string | undefined => pairsOf(call)?.[0]?.value;
const isSeconds = (ms: number, shown: string, slackMs = 0): boolean =>
  Math.abs(ms - Number(shown) * 1000) <= 50.01 + slackMs;

// --- What the checks share

const electedMs = (e: Evidence): number[] =>
  e.runs.map((run) => e.becoming('leader', run)[0]?.ms ?? Infinity);

/** Counts the runs in which a term has rival candidates and no leader. */
const splitCount = (e: Evidence): number =>
  e.runs.filter((run) => {
    const terms = e.becoming('candidate', run).map(({ arg }) => arg('term'));
    const won = e.becoming('leader', run)[0]?.arg('term') ?? Infinity;
    return terms.some((term, at) => term < won && terms.indexOf(term) < at);
  }).length;

/** The share of the elections that had a leader by a time. */
const electedShare = (e: Evidence, byMs: number): number =>
  electedMs(e).filter((ms) => ms <= byMs).length / e.runs.length;

/** For each put, whether it succeeded, and how many members had crashed by then. */
const putsOf = (e: Evidence) =>
  e.calls('put').map((call) => ({
    isDone: responseOf(call) !== null,
    dead: e.events('crash').filter(({ ms }) => ms < call.callNs / 1e6).length,
  }));

const tolerates = (e: Evidence, dead: number): boolean =>
  putsOf(e).every((put, at) => put.dead === at && put.isDone === at <= dead) &&
  putsOf(e).length === e.settings['machines'];

const isAcknowledged = (e: Evidence): boolean => responseOf(e.calls('put')[1]) !== null;
const survives = (e: Evidence): boolean => valueOf(e.calls('range')[0]) === '2';

/** Whether the member recovered more entries than it had before the put. */
function recoversPut(e: Evidence): boolean {
  const lastIndex =
    e
      .events('commit')
      .findLast(({ ms }) => ms < startMs)
      ?.arg('index') ?? 0;
  return (e.events('recovered').at(-1)?.arg('entries') ?? 0) > lastIndex;
}

/** Whether the member applied the put, which is revision 3, after its restart. */
function reappliesPut(e: Evidence): boolean {
  const lastIndex =
    e
      .events('commit')
      .findLast(({ ms }) => ms < startMs)
      ?.arg('index') ?? 0;
  return e
    .events('apply')
    .some(({ ms, arg }) => ms > startMs + 2000 && arg('index') === lastIndex + 1 && arg('revision') === 3);
}

/** The revisions 2 to 12 at which a read succeeded. */
const readable = (e: Evidence): number[] =>
  e.calls('range').flatMap((call, at) => (pairsOf(call) === null ? [] : at + 2));

/** The records that are older than the compaction, and that a read at its revision returned. */
const olderRecords = (e: Evidence) =>
  (pairsOf(e.calls('range')[Number(e.settings['revision']) - 2]) ?? [])
    .filter((pair) => pair.mod_revision < Number(e.settings['revision']))
    .toSorted((a, b) => a.mod_revision - b.mod_revision);

/** A client's transactions: joining the lock's queue, the fenced write, and for c1 the release. */
function txnOf(e: Evidence, client: string, at: number) {
  const call = e.calls('txn', client)[at];
  const response = responseOf(call);
  if (call?.request.kind !== 'txn' || response?.kind !== 'txn') throw new Error(`${client} has no txn ${at}`);
  return { request: call.request.txn, ...response.txn };
}

const lastPlainWriter = (e: Evidence): string | undefined =>
  e
    .calls('put')
    .toSorted((a, b) => a.returnNs - b.returnNs)
    .at(-1)?.client;

/** When c1's lease was due at the end of the pause: one TTL after the last renewal before it. */
function dueMs(e: Evidence): number {
  const renewal = e
    .calls('lease_keep_alive', 'c1')
    .findLast(({ callNs }) => callNs / 1e6 < e.loggedMs('c1', 'resumed'));
  return (renewal?.returnNs ?? Number.NaN) / 1e6 + 1000 * Number(e.settings['ttl']);
}

/** The read that was sent to a member. */
function readFrom(e: Evidence, member: string | number): RecordedCall | undefined {
  const sent = e
    .events('requestSend')
    .findLast(({ ms, arg }) => ms >= startMs && arg('to') === Number(member));
  return e.calls('range').find(({ id }) => id === sent?.arg('operation'));
}

const hearsFromPeers = (e: Evidence, member: string): boolean =>
  e.events('deliver').some(({ ms, lane }) => ms > startMs && lane === Number(member));

// --- The checks

/** Checks a sentence, given the values that stand at its `{}`. Every condition must hold. */
type SentenceCheck = (e: Evidence, ...values: string[]) => boolean | readonly boolean[];

/** Every sentence of each experiment. Each must be shown for some settings. */
const sentenceChecks: Readonly<Record<ExperimentName, Readonly<Record<string, SentenceCheck>>>> = {
  timeouts: {
    'The vote splits in {} of {} elections': (e, split, all) => [
      splitCount(e) === Number(split),
      e.runs.length === Number(all),
    ],
    'The probability of a split is between {}% and {}%.': (e, ...ends) =>
      confidenceInterval(splitCount(e), e.runs.length).map((end, at) => (100 * end).toFixed(0) === ends[at]),
    'The fastest tenth of the elections have a leader within {} s.': (e, time) => [
      electedShare(e, Number(time) * 1000 + 50) >= 0.1,
      electedShare(e, Number(time) * 1000 - 50) < 0.1,
    ],
    'The slowest tenth take longer than {} s.': (e, time) => [
      electedShare(e, Number(time) * 1000 - 50) <= 0.9,
      time === '10' || electedShare(e, Number(time) * 1000 + 50) >= 0.9,
    ],
  },
  clusterSize: {
    'No machine may die': (e) => tolerates(e, 0),
    '{} of {} machines may die': (e, dead, all) => [
      tolerates(e, Number(dead)),
      e.run.machines.filter(({ isClient }) => !isClient).length === Number(all),
    ],
    'c1 receives “done” as long as at least {} of {} machines are alive.': (e, alive, all) =>
      tolerates(e, Number(all) - Number(alive)),
    'c1 receives “done” only while every machine is alive.': (e) => tolerates(e, 0),
  },
  powerCut: {
    'The put is acknowledged, and survives': (e) => [isAcknowledged(e), survives(e)],
    'c1 gets no response, but the put survives': (e) => [!isAcknowledged(e), survives(e)],
    'c1 gets no response, and the put is lost': (e) => [!isAcknowledged(e), !survives(e)],
    'Both the WAL and the backend have the put.': (e) => [recoversPut(e), !reappliesPut(e), survives(e)],
    'Only the WAL has the put, so n1 applies it after the restart.': (e) => [recoversPut(e), reappliesPut(e)],
    'Neither file has the put.': (e) => [!recoversPut(e), !survives(e)],
    'A get then returns x = {}.': (e, value) => [
      valueOf(e.calls('range')[0]) === value,
      Math.round(e.events('crash')[0]?.ms ?? 0) === startMs + Number(e.settings['cut']),
    ],
  },
  compaction: {
    'Reads still work at every revision': (e) => readable(e).length === 11,
    'Reads fail before revision {}': (e, first) => [
      readable(e)[0] === Number(first),
      readable(e).length === 13 - Number(first),
    ],
    'The compaction removes {} of {} records.': (e, removed, all) => [
      e.calls('put').length + e.calls('delete_range').length === Number(all),
      Number(e.settings['revision']) - 2 - olderRecords(e).length === Number(removed),
    ],
    'It keeps the older records that a read at revision {} still sees: {}.': (e, revision, list) => [
      e.settings['revision'] === Number(revision),
      olderRecords(e)
        .map(({ key, value }) => `${key} = ${value}`)
        .join(', ') === list,
    ],
  },
  lockPause: {
    'c1 keeps the lock': (e) => txnOf(e, 'c1', 2).succeeded,
    // The client learns of a renewal a few messages after the leader has made it.
    'Its lease has {} s left when the pause ends.': (e, left) =>
      isSeconds(dueMs(e) - e.loggedMs('c1', 'resumed'), left, 10),
    'c2 gets the lock only after c1 has finished.': (e) =>
      e.loggedMs('c2', 'locked') > e.loggedMs('c1', 'finished'),
    'Both clients believe that they hold the lock for {} s': (e, time) => [
      isSeconds(e.loggedMs('c1', 'finished') - e.loggedMs('c2', 'locked'), time),
      Number(time) > 0,
      !txnOf(e, 'c1', 2).succeeded,
    ],
    'The lease expires during the pause, and c2 gets the lock.': (e) => [
      dueMs(e) > e.loggedMs('c1', 'paused'),
      dueMs(e) < e.loggedMs('c1', 'resumed') + 10,
      e.loggedMs('c2', 'locked') > dueMs(e) - 10,
      ...['c1', 'c2'].map((client) =>
        txnOf(e, client, 0).request.success.every((op) => op.kind === 'put' && Boolean(op.put.lease)),
      ),
    ],
    'Without fencing, c1 overwrites what c2 has written.': (e) => lastPlainWriter(e) === 'c1',
    // The fenced write's compare succeeds if the register has seen a higher token.
    'With fencing, its write is rejected, because token {} is older than token {}.': (e, older, newer) => [
      txnOf(e, 'c1', 1).succeeded,
      txnOf(e, 'c1', 0).header.revision === Number(older),
      txnOf(e, 'c2', 0).header.revision === Number(newer),
    ],
  },
  readMode: {
    'Every member returns the newest value': (e) =>
      [1, 2, 3].map((member) => valueOf(readFrom(e, member)) === '2'),
    'n{} returns no value rather than a stale one': (e, member) =>
      readFrom(e, member)?.outcome?.status === 'fail',
    'n{} returns a stale value': (e, member) => [
      valueOf(readFrom(e, member)) === '1',
      e.calls('put').every((put) => responseOf(put) !== null && put.returnNs < startMs * 1e6),
    ],
    'n{} cannot reach the leader to confirm its copy, so c2 gives up.': (e, member) => [
      !hearsFromPeers(e, member),
      e.settings['read'] === 'linearizable',
    ],
    'n{} has missed the put, and reads its own copy without asking the leader.': (e, member) => [
      !hearsFromPeers(e, member),
      clusterOf(e.run).processes[Number(member) - 1]?.member?.revision === 2,
    ],
    'The read takes {} ms from the leader, and {} ms from the follower n{}.': (
      e,
      first,
      second,
      follower,
    ) => {
      const leader = e.becoming('leader').at(-1)?.lane ?? 0;
      const tookMs = (call: RecordedCall | undefined): string =>
        (((call?.returnNs ?? 0) - (call?.callNs ?? 0)) / 1e6).toFixed(0);
      return [
        tookMs(readFrom(e, leader)) === first,
        tookMs(readFrom(e, follower)) === second,
        leader !== Number(follower),
      ];
    },
  },
};

/** Returns every combination of the controls' values. */
function allSettings({ controls }: Experiment): Settings[] {
  return Object.entries(controls).reduce<Settings[]>(
    (found, [name, { values }]) =>
      found.flatMap((settings) => values.map((value) => ({ ...settings, [name]: value }))),
    [{}],
  );
}

const numbersIn = (text: string): Set<string> => new Set(text.match(/[nc]?\d+(?:\.\d+)?/g));

/** Checks the text of one outcome. Returns the templates of its sentences, and whether it is adverse. */
function checkOutcome(experiment: Experiment, settings: Settings): readonly [string[], boolean] {
  const runs: Run[] = [];
  // The viewer also shows the outcome of the first seeds alone.
  const seeds = valuesFrom(1, 20);
  const outcome = runExperiment(experiment.id, settings as ExperimentRequest['settings'], seeds, (run) =>
    runs.push(run),
  );
  const read = (): string[] => {
    const { headline, sentences } = experiment.describe(outcome, settings);
    return [headline, ...sentences];
  };
  const templates = read().map((sentence) => {
    for (const [template, check] of Object.entries(sentenceChecks[experiment.id])) {
      const values = new RegExp(`^${template.replaceAll('.', '\\.').replaceAll('{}', '(.+?)')}$`).exec(
        sentence,
      );
      if (values === null) continue;
      const conditions = [check(new Evidence(runs, settings), ...values.slice(1))].flat();
      expect.soft(conditions, `${JSON.stringify(settings)}: ${sentence}`).not.toContain(false);
      return template;
    }
    throw new Error(`${JSON.stringify(settings)}: there is no check for "${sentence}"`);
  });
  if (isThorough) expect.soft(inChinese(read).map(numbersIn)).toEqual(read().map(numbersIn));
  // A learner can choose timeouts with which an election takes longer than the liveness check allows.
  const violations = runs.flatMap((run) => run.infoSoFar().verdict.violations.map(({ id }) => id));
  if (experiment.id !== 'timeouts') expect.soft(violations, JSON.stringify(settings)).toEqual([]);
  return [templates, experiment.describe(outcome, settings).isAdverse];
}

const experiments = lessons.flatMap(({ experiment }) => experiment ?? []);

describe('an experiment', () => {
  it.each(experiments)(
    '$id says only what happened in its runs, and has more than one outcome',
    { tags: 'slow' },
    (experiment) => {
      const all = allSettings(experiment);
      const isAtEnds = (settings: Settings): boolean =>
        Object.entries(experiment.controls).every(([name, { values }]) =>
          [values[0], values.at(-1)].includes(settings[name]),
        );
      const chosen = sample(all, isAtEnds);
      const results = chosen.map((settings) => checkOutcome(experiment, settings));
      expect(new Set(results.map((result) => result.join())).size).toBeGreaterThan(1);
      if (chosen.length === all.length)
        expect(new Set(results.flatMap(([templates]) => templates))).toEqual(
          new Set(Object.keys(sentenceChecks[experiment.id])),
        );
    },
  );

  it('belongs to one lesson, and starts with values that its controls have', () => {
    expect(experiments.map(({ id }) => id).toSorted()).toEqual(Object.keys(sentenceChecks).toSorted());
    for (const { values, initial } of experiments.flatMap(({ controls }) => Object.values(controls)))
      expect(values).toContain(initial);
  });

  it('has the same numbers in Chinese', { tags: 'long' }, () => {
    for (const text of experiments.flatMap((each) => [each.title, each.text, ...each.tasks])) {
      const chinese = inChinese(() => translated(text));
      if (!hasEnglish(chinese)) expect(numbersIn(chinese), chinese).toEqual(numbersIn(text));
    }
  });

  it('for beginners avoids the later terms', () => {
    const { title, text, tasks } = clusterSize;
    expect([title, text, ...tasks, ...Object.keys(sentenceChecks.clusterSize)].join(' ')).not.toMatch(
      technicalTerms.en.others,
    );
  });

  it(
    'on timeouts agrees with its lesson: each wider range has fewer splits, and a later leader',
    { tags: 'long' },
    () => {
      const seeds = valuesFrom(1, timeouts.seeds ?? 0);
      const results = (timeouts.controls['timeout']?.values ?? []).map((timeout) => {
        const elections = runExperiment('timeouts', { timeout: Number(timeout) }, seeds);
        const splits = elections.filter(({ terms }) => terms.some((term) => term.length > 1)).length;
        const [low, high] = confidenceInterval(splits, seeds.length);
        return {
          splits,
          low,
          high,
          firstMs: Math.min(...elections.map(({ winner }) => winner?.atMs ?? Infinity)),
        };
      });
      expect(results.length).toBeGreaterThan(3);
      for (const [at, wider] of results.entries()) {
        expect(wider.splits).toBeLessThan(results[at - 1]?.splits ?? Infinity);
        expect(wider.firstMs).toBeGreaterThan(results[at - 1]?.firstMs ?? 0);
        // Two steps apart, the difference exceeds the spread that the picture shows.
        expect(wider.high).toBeLessThan(results[at - 2]?.low ?? 1);
      }
      expect(timeouts.text).toContain(`${seeds.length} times`);
    },
  );

  // The expected values solve (hits / n - p)^2 = 1.96^2 p (1 - p) / n for p.
  it.each([
    [5, 10, 0.2366, 0.7634],
    [0, 10, 0, 0.2775],
    [81, 263, 0.2553, 0.3662],
  ])('shows the Wilson interval of %i in %i', (hits, trials, low, high) => {
    expect(confidenceInterval(hits, trials)).toEqual([expect.closeTo(low, 3), expect.closeTo(high, 3)]);
  });
});
