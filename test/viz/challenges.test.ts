import { describe, expect, it } from 'vitest';
import { runScenario } from '../../sim/run/run.ts';
import type { ScheduledFault } from '../../sim/faults/schedule.ts';
import { faultsEndOf } from '../../sim/trace/summary/run_figures.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import {
  type Challenge,
  challengeAddress,
  challenges,
  challengeStartNs,
  countedFaults,
  scoreOf,
} from '../../viz/challenges/challenges.ts';
import { attemptSpec, solutionAddress } from '../../viz/page/challenge_pages.ts';
import { actsOn, commonGroup, shapeOf, type Target } from '../../viz/live/acts.ts';
import { liveStart } from '../../viz/live/live_start.ts';
import { specOfLink } from '../../viz/model/run_link.ts';
import type { RunModel } from '../../viz/model/run_model.ts';
import { ViewHistory } from '../../viz/model/view_history.ts';
import { translated } from '../../viz/model/text.ts';
import type { RunSpec } from '../../viz/model/worker_protocol.ts';
import { newsAt } from '../../viz/panels/stage_news.ts';
import { LiveSession } from '../../viz/worker/live_session.ts';
import { requestOf, runWithViews } from '../../viz/worker/requests.ts';
import { hasEnglish, inChinese } from './languages.ts';
import { modelOf } from './page_model.ts';
import { isThorough } from '../support/runs.ts';
import { checkPasses, itHoldsWithSeeds } from '../support/seeded_items.ts';

/** A player's move: choose an entry of a machine's or the cluster's menu, or wait for some seconds. */
type Move = readonly [name: string, entry: string] | number;

const finished = (spec: RunSpec): RunInfo => runScenario(requestOf(spec)).info;

/** Plays a challenge through the viewer's own menus, and returns the run that its check replays. */
function play(challenge: Challenge, moves: readonly Move[]): RunSpec {
  const start = liveStart(new URL(`http://page/${challengeAddress(challenge)}`));
  if (start === null) throw new Error(`${challenge.id} does not start a live run`);
  const live = new LiveSession(start.spec, null);
  let { info, nowNs } = live.advance(start.toNs);
  for (const move of moves) {
    if (typeof move === 'number') {
      ({ info, nowNs } = live.advance(nowNs + move * 1e9));
      continue;
    }
    const lane = info.lanes.find(({ name }) => name === move[0]);
    const target: Target =
      lane === undefined
        ? { kind: 'cluster' }
        : lane.kind === 'client'
          ? { kind: 'client', endpoint: lane.id }
          : { kind: 'member', member: lane.id, life: 'up' };
    const entry = actsOn(target, shapeOf(info.lanes)).find(({ id }) => id === move[1]);
    if (entry === undefined) throw new Error(`the menu of ${move[0]} has no entry ${move[1]}`);
    ({ info, nowNs } = live.act(entry.actions));
  }
  return attemptSpec(info);
}

const attempt = (challenge: Challenge, moves: readonly Move[]): RunInfo => finished(play(challenge, moves));

const everyMember = (entry: string): Move[] => ['n1', 'n2', 'n3'].map((name) => [name, entry]);

/** By challenge: what its last hint says, and attempts that look promising but fail. */
const attempts: Readonly<Record<string, { solution: readonly Move[]; wrong: readonly (readonly Move[])[] }>> =
  {
    'stale-read': { solution: [['n2', 'isolate']], wrong: [[['n2', 'power']], [['n1', 'isolate']]] },
    'no-leader': {
      solution: [['cluster', 'split'], 1, ['n5', 'power']],
      wrong: [[['n1', 'power'], 3, ['n2', 'power']], [['cluster', 'split']]],
    },
    'two-holders': { solution: [['c1', 'cut-off']], wrong: [[['n3', 'power']], [['c2', 'cut-off']]] },
    'lost-write': { solution: everyMember('power'), wrong: [everyMember('kill'), [['n2', 'power']]] },
    'live-lease': {
      solution: [['n3', 'stall'], 8, ['n3', 'release']],
      wrong: [[['n3', 'power']], [['n3', 'isolate']]],
    },
  };

const byId = (id: string): Challenge => challenges.find((each) => each.id === id) as Challenge;

function solved(challenge: Challenge, moves = attempts[challenge.id]?.solution ?? []) {
  const { file, views } = runWithViews(requestOf(play(challenge, moves)));
  const model: RunModel = { ...modelOf(file), views: new ViewHistory(views) };
  const score = scoreOf(challenge, model.info);
  if (score.status !== 'solved') throw new Error(`${challenge.id} is ${score.status}`);
  const evidence = challenge.view.explain(model, score.violation);
  const pictureAt = (atNs: number) =>
    challenge.view.pictureAt(model, atNs, atNs < evidence.toNs ? undefined : evidence);
  const wrongAt = (atNs: number): string[] =>
    pictureAt(atNs).rows.flatMap(({ name, bars }) =>
      bars.flatMap(({ tone, label }) => (tone === 'wrong' ? `${name}: ${label}` : [])),
    );
  expect(wrongAt(challengeStartNs)).toEqual([]);
  if (isThorough) {
    const chinese = inChinese(() => [
      ...Object.values(challenge.view.explain(model, score.violation)),
      pictureAt(evidence.toNs).title,
    ]);
    expect(chinese.map(String).filter(hasEnglish)).toEqual([]);
  }
  return {
    model,
    violation: score.violation,
    evidence,
    end: pictureAt(evidence.toNs),
    wrong: wrongAt(evidence.toNs),
  };
}
const seconds = (ns = 0): string => `${(ns / 1e9).toFixed(2)} s`;

/** By challenge: the checks of the evidence and the chart that its solution shows. */
const goalChecks: Readonly<Record<string, (challenge: Challenge) => void>> = {
  // The written value, and the stale one that the checker blames.
  'stale-read'(challenge) {
    const { model, violation, evidence, end, wrong } = solved(challenge);
    const read = model.operations.byId(violation.operations[0] ?? -1);
    expect([evidence.toNs, read?.response['value']]).toEqual([read?.endNs, '1']);
    expect([end.title, wrong]).toEqual(['written: x = 3 · read: x = 1', ['reads: 1']]);
    expect(evidence.text).toContain(`At ${seconds(read?.startNs)}, c2`);
  },
  // Both holders of the lock while both work.
  'two-holders'(challenge) {
    for (const wait of [0, 4.5]) {
      const { model, violation, evidence, end, wrong } = solved(challenge, [wait, ['c1', 'cut-off']]);
      // c1's second log line says that it stops working.
      const stopNs = model.logs.get(4)?.timesNs[1];
      expect(evidence.fromNs).toBe(violation.atNs);
      // After a late fault, the first holder finishes its work before the run ends.
      if (wait > 0) expect(evidence.toNs + 1).toBe(stopNs);
      else expect([stopNs, evidence.toNs > evidence.fromNs + 1e9]).toEqual([undefined, true]);
      expect(evidence.text).toContain(
        `from ${seconds(evidence.fromNs)} ${wait > 0 ? 'to' : 'until at least'} ${seconds(evidence.toNs)}`,
      );
      expect(wrong).toEqual(['c1: holds the lock', 'c2: holds the lock']);
      expect([...(end.cards?.values() ?? [])].map(({ outcome }) => outcome)).toEqual(['bad', 'good']);
    }
  },
  // The six seconds without a leader that the checker counted.
  'no-leader'(challenge) {
    const pauseAndSplit: Move[] = [
      ['n1', 'pause'],
      ['n3', 'with-4'],
    ];
    for (const moves of [attempts['no-leader']?.solution, pauseAndSplit]) {
      const { evidence, wrong } = solved(challenge, moves);
      expect((evidence.toNs - evidence.fromNs) / 1e9).toBeCloseTo(6, 1);
      expect(wrong).toEqual(['leader: none']);
    }
  },
  // The write that no member has any more.
  'lost-write'(challenge) {
    const { model, evidence, wrong } = solved(challenge);
    expect([model.operations.byId(evidence.lostWrite ?? -1)?.label, wrong]).toEqual([
      'put x = 1',
      ['writes: 1'],
    ]);
    expect(model.machines.map(({ id }) => model.views?.at(id, evidence.toNs)?.view.data?.values)).toEqual([
      {},
      {},
      {},
    ]);
  },
  // The renewal that was refused while an earlier one guaranteed the lease.
  'live-lease'(challenge) {
    const { evidence, end, wrong } = solved(challenge);
    expect(evidence.toNs).toBeLessThan(evidence.fromNs + 4e9);
    expect([end.title, wrong]).toEqual([
      `lease guaranteed until ${seconds(evidence.fromNs + 4e9)}`,
      ['renewals: ✗'],
    ]);
    expect([...(end.cards?.values() ?? [])]).toMatchObject([{ outcome: 'bad' }]);
  },
};

/** Checks that a solution works, also from its link, and that it needs the challenge's bugs. */
async function checkSolution(challenge: Challenge, moves: readonly Move[]): Promise<void> {
  const played = play(challenge, moves);
  if (challenge.bugs.length > 0)
    checkPasses(finished({ ...played, options: { ...played.options, bugs: [] } }));
  const info = finished(played);
  expect(scoreOf(challenge, info)).toMatchObject({
    status: 'solved',
    faults: challenge.budget,
    violation: { id: challenge.goal },
  });
  const spec = await specOfLink(new URL(`http://page/${await solutionAddress(challenge, info)}`));
  const replayed = finished(spec as RunSpec);
  expect([replayed.digest, scoreOf(challenge, replayed).status]).toEqual([info.digest, 'solved']);
}

const directory = new URL('../../viz/challenges/', import.meta.url);

describe('the challenge', () => {
  for (const own of challenges)
    itHoldsWithSeeds({ id: own.id, directory, seeds: [own.seed] }, async ([seed = '']) => {
      const challenge = { ...own, seed };
      const { solution, wrong } = attempts[own.id] ?? expect.unreachable('it has no attempts');
      const waited = attempt(challenge, [15]);
      checkPasses(waited);
      expect(scoreOf(challenge, waited)).toEqual({ status: 'not violated', faults: 0, others: [] });
      for (const wait of [0, 1.3]) await checkSolution(challenge, [wait, ...solution]);
      for (const moves of wrong)
        expect(scoreOf(challenge, attempt(challenge, moves)).status).toBe('not violated');
      (goalChecks[own.id] ?? expect.unreachable('it has no checks of its goal'))(challenge);
    });

  it.for(challenges)('$id is translated', { tags: 'long' }, ({ title, task, hints, moral }) => {
    expect(inChinese(() => [title, task, ...hints, moral].map(translated)).filter(hasEnglish)).toEqual([]);
  });
});

it("a client's short menu sends requests, cuts it off and heals it", { tags: 'slow' }, () => {
  const { lanes } = finished({ scenario: 'challenge-two-holders', seed: '1', options: { durationMs: 100 } });
  const acts = actsOn({ kind: 'client', endpoint: 4 }, shapeOf(lanes));
  expect(acts.filter(({ group }) => group === commonGroup).map(({ id }) => id)).toEqual([
    'call-put',
    'call-get',
    'cut-off',
    'heal-links',
  ]);
});

it.for<readonly [string, readonly Move[], RegExp]>([
  ['stale-read', [2, ['n2', 'power']], /^2 of \d+ reads got a response/],
  ['no-leader', [], /^The cluster always had a leader/],
  ['no-leader', [['n1', 'power']], /without a leader was (?:0\.9|[12]\.)/],
  ['two-holders', [['c2', 'cut-off']], /^c1 was the last to take the lock/],
  ['lost-write', everyMember('kill'), /^1 of \d+ writes were acknowledged/],
  ['live-lease', [['n3', 'stall']], /^c2 still had its lease/],
  ['live-lease', [['c2', 'cut-off']], /^No renewal by c2 succeeded after [23]\./],
])(
  'the feedback on a failed attempt at %s describes that attempt: %j',
  { tags: 'slow' },
  ([id, moves, expected]) => {
    const model = modelOf(runScenario(requestOf(play(byId(id), moves))));
    expect(scoreOf(byId(id), model.info).status).toBe('not violated');
    expect(byId(id).view.describeHolding(model, faultsEndOf(model.info))).toMatch(expected);
  },
);

describe('a score', () => {
  it('leaves out the violations of the recovery phase, but not those before it', { tags: 'slow' }, () => {
    const challenge = byId('live-lease');
    const info = attempt(challenge, [['n3', 'stall']]);
    // The recovery phase ends the stall, and the old leader then revokes the lease.
    const late = info.verdict.violations[0] ?? expect.unreachable('the recovery phase has no violation');
    expect(late.atNs).toBeGreaterThan(faultsEndOf(info));
    const scoreWith = (changes: object) =>
      scoreOf(challenge, { ...info, verdict: { ...info.verdict, violations: [{ ...late, ...changes }] } });
    for (const changes of [{}, { id: challenge.goal }])
      expect(scoreWith(changes)).toEqual({ status: 'not violated', faults: 1, others: [] });
    expect(scoreWith({ atNs: 5e9 })).toMatchObject({ others: [{ id: late.id }] });
  });

  it('is not given for more faults than the budget', { tags: 'slow' }, () => {
    const challenge = byId('no-leader');
    expect(scoreOf(challenge, attempt(challenge, everyMember('power')))).toMatchObject({
      status: 'over budget',
      faults: 3,
    });
  });

  it('is not given for one fault that cuts every link', { tags: 'slow' }, () => {
    const challenge = byId('no-leader');
    const [atNs, all] = [4e9, [1, 2, 3, 4, 5]];
    const rates = { lossPer10k: 0, duplicatePer10k: 0, reorderPer10k: 0 };
    const faults: ScheduledFault[] = [
      { atNs, kind: 'links', ...rates, delayMinNs: 9e9, delayMeanNs: 0 },
      { atNs, kind: 'partition', from: all, to: all },
    ];
    for (const fault of faults) {
      const options = { durationMs: 14_000 };
      const info = finished({ scenario: challenge.scenario, seed: '1', options, faultSchedule: [fault] });
      expect(scoreOf(challenge, info)).toMatchObject({ status: 'forbidden fault' });
    }
  });

  it('counts a slow network or disk, but not its repair', { tags: 'slow' }, () => {
    const challenge = byId('stale-read');
    const moves: Move[] = [
      ['cluster', 'slow'],
      ['cluster', 'usual'],
      ['n1', 'slow-20'],
      ['n1', 'disk-usual'],
    ];
    expect(countedFaults(challenge, attempt(challenge, moves).faultSchedule)).toMatchObject([
      [{ kind: 'links' }],
      [{ kind: 'disk', syncMinNs: 10_000_000 }],
    ]);
  });

  it('counts unrelated partitions of one instant, and a stall that poses as fsync being off', () => {
    const schedule: ScheduledFault[] = [
      { atNs: 4e9, kind: 'partition', from: [1], to: [2] },
      { atNs: 4e9, kind: 'partition', from: [3], to: [1] },
      { atNs: 4e9, kind: 'disk', member: 1, syncMinNs: 9e9, syncMeanNs: 0, lyingSync: true },
    ];
    expect(countedFaults(byId('lost-write'), schedule)).toHaveLength(3);
  });

  it('is not given for a request by hand', { tags: 'slow' }, () => {
    const challenge = byId('two-holders');
    expect(scoreOf(challenge, attempt(challenge, [['c1', 'call-delete']])).status).toBe('forbidden fault');
  });

  it('is not given for a link that adds a bug or changes the cluster', { tags: 'slow' }, () => {
    const challenge = byId('no-leader');
    for (const options of [{ bugs: ['local-reads'] }, { members: 3 }]) {
      const info = finished({
        scenario: challenge.scenario,
        seed: '1',
        options: { ...options, durationMs: 3000 },
      });
      expect(scoreOf(challenge, info).status).toBe('other run');
    }
  });
});

it(
  'the headline of a live run leaves out the effect of a lying disk, of which it has only the id',
  { tags: 'slow' },
  () => {
    const faultSchedule: ScheduledFault[] = [
      { atNs: 2e9, kind: 'diskFaults', member: 1, faults: { lyingSync: true } },
      { atNs: 4.5e9, kind: 'crash', member: 1, mode: 'drop' },
      { atNs: 4.6e9, kind: 'restart', member: 1 },
    ];
    const file = runScenario(
      requestOf({
        scenario: byId('lost-write').scenario,
        seed: '1',
        options: { durationMs: 5000 },
        faultSchedule,
      }),
    );
    const verdict = { passed: true, checks: [], violations: [] };
    const model = modelOf({ ...file, info: { ...file.info, verdict } });
    const atNs = model.flags.find(({ label }) => label === 'raft/durable-state')?.atNs ?? 0;
    expect(atNs).toBeGreaterThan(0);
    expect(newsAt(model, atNs, null)).toBe(newsAt(model, atNs - 1, null));
  },
);
