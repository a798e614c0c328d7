import { describe, expect, it } from 'vitest';
import { findScenario } from '../../scenarios/catalogue.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { CompleteScenario } from '../../sim/run/scenario/scenario.ts';
import type { ScheduledFault } from '../../sim/faults/schedule.ts';
import { outlineOf } from '../../sim/trace/summary/outline.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { defaultLinks } from '../../sim/world/network.ts';
import {
  chaptersOf,
  describeResponse,
  exercisedFacts,
  detailFor,
  inChinese,
  modelOf,
  Role,
  type RunModel,
  Status,
  tableCells,
} from './page_model.ts';
import { headOf, threeMembers, TraceBuilder } from './trace_builder.ts';

const ms = 1e6;
type Step = readonly [atMs: number, add: (builder: TraceBuilder, atMs: number) => unknown];

const fault = (atMs: number, action: object): Step & { readonly action?: object } =>
  Object.assign(
    [
      atMs,
      (builder: TraceBuilder) => builder.at(atMs, 0, 'fault', { text: JSON.stringify(action) }),
    ] as const,
    { action },
  );
const isolate = (atMs: number): Step[] => [
  fault(atMs, { kind: 'partition', from: [1], to: [2, 3] }),
  fault(atMs, { kind: 'partition', from: [2, 3], to: [1] }),
];
const leads = (atMs: number, lane: number, term: number): Step => [
  atMs,
  (builder) => builder.at(atMs, lane, 'role', { role: Role.leader, term }),
];

let nextId = 0;
/** A put of the client c1. `text` is its response. */
function call(
  fromMs: number,
  toMs: number,
  status: number = Status.ok,
  text = '',
  request: object = { key: 'x' },
): Step[] {
  const operation = nextId++;
  return [
    [fromMs, (builder) => builder.at(fromMs, 4, 'invoke', { operation, text: JSON.stringify(request) })],
    [toMs, (builder) => builder.at(toMs, 4, 'return', { operation, status, text })],
  ];
}

/** A successful put every 50 ms. */
const steady = (fromMs: number, toMs: number): Step[] =>
  Array.from({ length: (toMs - fromMs) / 50 }, (_, at) =>
    call(fromMs + 50 * at, fromMs + 50 * at + 5),
  ).flat();

/** Builds the model of a run of 10 s. */
function runOf(steps: readonly Step[], change: Partial<RunInfo> = {}): RunModel {
  const builder = new TraceBuilder();
  const sorted = steps.toSorted((a, b) => a[0] - b[0]);
  for (const [atMs, add] of sorted) add(builder, atMs);
  const faultSchedule = sorted.flatMap((step) =>
    'action' in step ? ({ atNs: step[0] * ms, ...(step.action as object) } as ScheduledFault) : [],
  );
  return modelOf({
    trace: builder.trace,
    info: { ...headOf({ faultSchedule, virtualMs: 10_000 }), ...change },
  });
}

const lines = (model: RunModel): string[][] =>
  chaptersOf(model).map(({ highlights }) =>
    highlights.map(({ atNs, describe: text }) => `${atNs / ms} ${text()}`),
  );

const failover = (): RunModel =>
  runOf([
    leads(10, 1, 2),
    ...steady(0, 3000),
    ...isolate(3000),
    ...call(3000, 4200),
    leads(4100, 2, 3),
    ...steady(4200, 9000),
    fault(6000, { kind: 'heal' }),
  ]);

describe('chapters', () => {
  it('have a fault with the outage and the election that follow it', { tags: 'slow' }, () => {
    expect(lines(failover())).toEqual([
      ['10 n1 is elected in term 2'],
      [
        '3000 isolate n1 (leader), for 3 s',
        '3000 nothing is served for 1.2 s',
        '4100 n2 is elected in term 3',
      ],
    ]);
    expect(chaptersOf(failover())[1]).toMatchObject({ startNs: 3000 * ms, endNs: 6000 * ms });
  });

  it.each([
    [3000, /fsync lies, for 2 s$/],
    [1300, /fsync lies \(ends in part after 300 ms\), for 2 s$/],
  ])('say whether a fault lasts as long on each disk, if the first is repaired at %i ms', (firstMs, text) => {
    const lies = (atMs: number, member: number, lyingSync: boolean): Step =>
      fault(atMs, { kind: 'diskFaults', member, faults: lyingSync ? { lyingSync } : {} });
    const steps = [lies(1000, 1, true), lies(1000, 3, true), lies(firstMs, 1, false), lies(3000, 3, false)];
    expect(lines(runOf(steps)).flat()).toEqual([expect.stringMatching(text)]);
  });

  it('say that a partition is healed in part', () => {
    const heal = (atMs: number, other: number): Step =>
      fault(atMs, { kind: 'release', from: [1], to: [other] });
    expect(lines(runOf([...isolate(1000), heal(1500, 2), fault(4000, { kind: 'heal' })])).flat()).toEqual([
      '1000 isolate n1 (ends in part after 500 ms), for 3 s',
    ]);
  });

  it('keep an exit apart from a disk error at the same instant, but not from a kill', () => {
    const boots = (atMs: number): Step => [atMs, (builder) => builder.at(atMs, 1, 'boot', {})];
    const exits: Step = [1000, (builder) => builder.at(1000, 1, 'failed')];
    const incidentsAfter = (...steps: Step[]) =>
      outlineOf(runOf([boots(0), ...steps, exits, boots(2000)])).incidents.map(({ kind, endNs }) => [
        kind,
        endNs / ms,
      ]);
    const errors = fault(1000, { kind: 'diskFaults', member: 1, faults: { writeErrorPer10k: 10_000 } });
    expect(incidentsAfter(errors, fault(4000, { kind: 'diskFaults', member: 1, faults: {} }))).toEqual([
      ['fault', 4000],
      ['exit', 2000],
    ]);
    expect(incidentsAfter(fault(1000, { kind: 'kill', member: 1 }))).toEqual([['fault', 2000]]);
  });

  it('agree with the event table on what is a fault', () => {
    const put = fault(500, {
      kind: 'call',
      client: 1,
      request: { kind: 'put', key: 'x', value: '1' },
    });
    const model = runOf([put, ...isolate(1000), fault(2000, { kind: 'heal' })]);
    const kinds = [0, 1, 2, 3].map((event) => tableCells(model, event, -1)[3]);
    expect(kinds).toEqual(['requested', 'fault', 'fault', 'repair']);
  });

  it('are translated', { tags: 'long' }, () => {
    expect(
      inChinese(() => lines(failover()))
        .flat()
        .join(),
    ).not.toMatch(/[a-z]{3}/);
  });

  it('show a fault of the leader before longer ones of followers', () => {
    const pause = (atMs: number, member: number, forMs: number): Step[] => [
      fault(atMs, { kind: 'pause', member }),
      fault(atMs + forMs, { kind: 'resume', member }),
    ];
    const others = [...pause(3000, 2, 200), ...pause(3010, 3, 200), ...pause(3220, 2, 200)];
    expect(lines(runOf([leads(10, 1, 2), ...others, ...pause(3100, 1, 50)])).flat()).toContainEqual(
      expect.stringContaining('pause n1 (leader)'),
    );
  });

  it('are few for any number of faults, and contain each fault once', { tags: 'slow' }, () => {
    const pauses = Array.from({ length: 400 }, (_, at) => [
      fault(25 * at, { kind: 'pause', member: 1 }),
      fault(25 * at + 5, { kind: 'resume', member: 1 }),
    ]);
    const model = runOf(pauses.flat());
    const chapters = chaptersOf(model);
    expect(chapters).toHaveLength(8);
    expect(
      chapters.flatMap(({ incidents }) => incidents).filter(({ kind }) => kind === 'fault'),
    ).toHaveLength(400);
    expect(chapters.every(({ highlights }) => highlights.length === 2)).toBe(true);
  });

  it('end a kill when the process runs again, and report an exit that no fault caused', () => {
    const model = runOf([
      fault(1000, { kind: 'kill', member: 1 }),
      [1000, (builder) => builder.at(1000, 1, 'crash')],
      [1300, (builder) => builder.at(1300, 1, 'boot')],
      [1500, (builder) => builder.at(1500, 1, 'failed', { text: 'exit 1' })],
      fault(3480, { kind: 'restart', member: 1 }),
      [3500, (builder) => builder.at(3500, 1, 'boot')],
    ]);
    expect(lines(model)).toEqual([['1000 kill n1, for 300 ms', '1500 n1 goes down for 2 s']]);
  });

  it("count a delay as a fault, and the scenario's own links as its repair", { tags: 'slow' }, () => {
    const links = { delayMeanNs: 40 * ms };
    const model = runOf(
      [
        fault(1000, { kind: 'links', ...defaultLinks, delayMeanNs: 700 * ms }),
        fault(2000, { kind: 'links', ...defaultLinks, ...links }),
      ],
      { links },
    );
    expect(model.flags).toMatchObject([
      { kind: 'fault', short: 'delay 700 ms', fault: { endNs: 2000 * ms } },
      { kind: 'repair' },
    ]);
    const scenario = { ...(findScenario('leader-failover') as CompleteScenario), links };
    expect(runScenario({ scenario, seed: '1', durationMs: 100 }).info.links).toEqual(links);
  });

  it('do not take overlapping partitions for the groups of one', () => {
    const second = [
      fault(1000, { kind: 'partition', from: [2], to: [1, 3] }),
      fault(1000, { kind: 'partition', from: [1, 3], to: [2] }),
    ];
    expect(lines(runOf([...isolate(1000), ...second]))).toEqual([['1000 partition n1 | n2 n3; n2 | n1 n3']]);
  });
});

describe('an outage', () => {
  const outages = (...steps: Step[]): unknown[] =>
    runOf(steps).figures.outages.map(({ startNs, endNs }) => [startNs / ms, endNs / ms]);
  const inPause = (...steps: Step[]): unknown[] =>
    outages(...steady(0, 1000), ...steps, ...steady(5000, 6000));

  it('lasts only while the workload tries', () => {
    expect(inPause()).toEqual([]);
    expect(inPause(...call(1000, 1005, Status.fail))).toEqual([]);
    expect(inPause(...call(3000, 4000, Status.unknown))).toEqual([[3000, 4000]]);
  });

  it('consists of errors, and not of rejections', () => {
    const twice = (status: number, response: object): unknown[] =>
      inPause(...[2000, 3000].flatMap((atMs) => call(atMs, atMs + 5, status, JSON.stringify(response))));
    expect(twice(Status.ok, { isError: true })).toEqual([[2000, 3005]]);
    expect(twice(Status.ok, { description: '{"isError":true}' })).toEqual([]);
    expect(twice(Status.fail, {})).toEqual([[2000, 3005]]);
    expect(twice(Status.fail, { isError: false })).toEqual([]);
  });

  it('is not ended by a request that needs no quorum', () => {
    const split = (request: object): unknown[] =>
      inPause(
        ...call(2000, 3000, Status.unknown),
        ...call(3001, 3002, Status.ok, '', request),
        ...call(3003, 4000, Status.unknown),
      );
    const local = { kind: 'range', key: 'x', serializable: true };
    for (const request of [{ method: 'status' }, local]) expect(split(request)).toEqual([[2000, 4000]]);
    for (const request of [
      { kind: 'range', key: 'x' },
      { kind: 'txn', success: [local, { kind: 'put' }] },
    ])
      expect(split(request)).toHaveLength(2);
  });

  it('is a slow operation', () => {
    const slow = [...isolate(2500), ...call(3000, 4000)];
    expect(inPause(...slow)).toEqual([[3000, 4000]]);
  });

  it('is not a blocking read that later operations have overtaken', () => {
    expect(inPause(...isolate(100), ...call(510, 4000))).toEqual([]);
  });

  it('is not an operation that the workload abandons when it stops', () => {
    const steps = [...steady(0, 6000), ...call(5990, 0).slice(0, 1), leads(9000, 1, 2)];
    const { options } = headOf({ virtualMs: 6000 });
    expect(runOf(steps, { options }).figures.outages).toEqual([]);
    expect(runOf(steps).figures.outages).toMatchObject([{ end: 'stopped' }]);
  });

  it('may be the startup, whenever the first fault comes', () => {
    const late = call(0, 4000, Status.unknown);
    expect(outages(...late, ...steady(4000, 5000))).toEqual([[0, 4000]]);
    expect(outages(...late, ...steady(4000, 5000), ...isolate(100))).toEqual([[0, 4000]]);
    expect(outages(...late)).toEqual([[0, 4000]]);
  });
});

describe('the summary', () => {
  it('counts the operations, and gives an outage the time that its chapter has', () => {
    const model = failover();
    expect(describeResponse(model, outlineOf(model))).toEqual([
      'Served: 157 of 157 requests (100%); nothing for 1.2 s from 3.000 s.',
    ]);
  });

  it('has the writes that a restore has lost', () => {
    const lostWrites = [{ operation: 1, client: 'c1', request: 'put', keys: ['a'], revision: 3, atMs: 900 }];
    const restore = { kind: 'restoreSnapshot', atMs: 2500, revision: 2, bumpRevision: 0 } as const;
    const restores = [{ ...restore, lostWrites, staleWatchers: [] }];
    const model = runOf(steady(0, 3000), { summary: { ...runOf([]).info.summary, restores } });
    expect(describeResponse(model, outlineOf(model)).at(-1)).toBe(
      'The restore at 2.500 s lost 1 acknowledged write.',
    );
  });

  it('lists the strategies, and what the workload exercised', () => {
    const activity = { exercised: { routes: ['GET /'], written: [] } } as never;
    expect(exercisedFacts(runOf([], { strategies: ['storm', 'degrade'], activity }))).toEqual([
      ['strategies', 'storm, degrade'],
      ['routes', 'GET /'],
    ]);
  });

  it('of a recorded history claims nothing about outages', () => {
    const lanes = threeMembers.map((lane) => (lane.id === 0 ? lane : { ...lane, kind: 'client' as const }));
    const model = runOf([...steady(0, 3000), ...call(3000, 4200), ...steady(4200, 9000)], { lanes });
    expect(describeResponse(model, outlineOf(model))).toEqual(['Served: 157 of 157 requests (100%).']);
  });

  it('measures the messages of a run without operations', () => {
    const { metrics } = runOf([[1, (builder) => builder.message(1, 4, 1, 2, 3)]]);
    expect([metrics.subject, ...metrics.servedNs, ...metrics.latencyNs]).toEqual([
      'messages',
      1 * ms,
      3 * ms,
    ]);
  });
});

it('the detail follows the zoom', () => {
  const pings = Array.from({ length: 2000 }, (_, at): Step => [
    5 * at + 1,
    (builder, atMs) => builder.message(atMs, atMs + 1, 1, 2, 3),
  ]);
  const model = runOf([...steady(0, 10_000), ...pings]);
  const details = [10_000, 4000, 500].map((lengthMs) =>
    detailFor(model, { startNs: 0, endNs: lengthMs * ms }),
  );
  expect(details.map(({ detail, messages }) => [detail, messages.length])).toEqual([
    ['overview', 0],
    ['operations', 0],
    ['messages', 100],
  ]);
});
