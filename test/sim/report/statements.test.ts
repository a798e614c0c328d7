/** Checks that the viewer's statements about a run follow from the run's trace, whatever runtime made it. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { findScenario } from '../../../scenarios/catalogue.ts';
import { withDefaults } from '../../../sim/load/scenario_schema.ts';
import { runScenario } from '../../../sim/run/run.ts';
import type { CompleteScenario } from '../../../sim/run/scenario/scenario.ts';
import { callback } from '../../../sim/runtimes/callback/callback.ts';
import { etcd } from '../../../sim/api/library.ts';
import { argument, Kind, roleNames } from '../../../sim/trace/kinds.ts';
import { scenarioOf, simulated } from '../runtimes/node/project.ts';
import {
  appliedFaults,
  argumentRows,
  callLanes,
  chaptersOf,
  clockAt,
  describeRequestAndResult,
  describeSpan,
  describeTraceEvent,
  eventsOf,
  formatLogLine,
  hasElections,
  modelOf,
  type RunModel,
} from '../../viz/page_model.ts';
import { shop, writer } from './programs.ts';
import { sample } from '../../support/runs.ts';

const raftTerms = /\b(?:term|follower|leader|candidate|commit|entries|index|revision)\b/;

/** Compares each machine's described state with its last lifecycle event. */
function checkMachines(model: RunModel): void {
  const { trace, info, durationNs } = model;
  for (const { id, service } of model.machines) {
    const own = [...eventsOf(trace, 'boot', 'crash', 'failed', 'stopped', 'pause', 'resume', 'role')].filter(
      (event) => trace.lanes[event] === id,
    );
    let [isUp, isPaused, isClean, hasRole] = [false, false, false, false];
    own.forEach((event, at) => {
      const kind = trace.kinds[event];
      if (kind === Kind.role) hasRole = true;
      else if (kind === Kind.boot) [isUp, hasRole] = [true, service === 'etcd'];
      else if (kind === Kind.pause || kind === Kind.resume) isPaused = kind === Kind.pause;
      else [isUp, isPaused, isClean] = [false, false, kind === Kind.stopped];
      const atNs = trace.timesNs[event] as number;
      if (atNs === (trace.timesNs[own[at + 1] ?? -1] ?? durationNs)) return;
      const running = hasRole
        ? /^it is (?:follower|leader|learner|(?:pre-)?candidate)/
        : /^it is running for/;
      const down = isClean ? /^it is (?:stopped|exited with 0) for/ : /^it (?:is down for|has not started)/;
      const expected = isUp
        ? isPaused
          ? /^it is paused for/
          : running
        : isPaused
          ? /^it is (?:paused|down|stopped|exited)/
          : down;
      const stated = describeSpan(model, id, atNs, 'it');
      expect(stated, `${info.lanes[id]?.name} at event ${event}`).toMatch(expected);
      if (service !== 'etcd') expect(stated).not.toMatch(/\bterm\b|epoch 0/);
    });
  }
}

function checkOperations(model: RunModel): void {
  const { trace, operations } = model;
  const returns = new Map([...eventsOf(trace, 'return')].map((event) => [trace.arg(event, 0), event]));
  for (const invoke of eventsOf(trace, 'invoke')) {
    const id = trace.arg(invoke, 0);
    const stated = describeRequestAndResult(model, operations.byId(id) as ReturnType<typeof operations.at>);
    const end = returns.get(id);
    expect(/, no response(?:;|$)/.test(stated), stated).toBe(end === undefined);
    if (end !== undefined)
      expect(/: (?:failed|unknown)\b/.test(stated), stated).toBe(
        trace.arg(end, argument('return', 'status')) !== 0,
      );
  }
}

/** No message crosses a partition that is drawn, and no partition is drawn after a heal. */
function checkPartitions({ trace, cuts }: RunModel): void {
  const cutAt = (event: number) =>
    cuts.find(
      ({ startNs, endNs }) =>
        startNs < (trace.timesNs[event] as number) && (trace.timesNs[event] as number) < endNs,
    );
  for (const event of eventsOf(trace, 'deliver')) {
    const cut = cutAt(event);
    if (cut === undefined || cut !== cutAt(trace.causes[event] as number) || cut.label.includes('held'))
      continue;
    const [from, to] = [trace.arg(event, 0), trace.lanes[event] as number].map((lane) =>
      cut.groups.findIndex((group) => group.includes(lane)),
    );
    if (from !== -1 && to !== -1) expect(from, `event ${event} crosses ${cut.label}`).toBe(to);
  }
  for (const event of eventsOf(trace, 'fault'))
    if (trace.text(event, 0) === '{"kind":"heal"}') expect(cutAt(event)).toBeUndefined();
}

/** The events of a machine that has no role are never described in Raft's terms. */
function checkVocabulary(model: RunModel): void {
  const { trace } = model;
  const withRoles = new Set([...eventsOf(trace, 'role')].map((event) => trace.lanes[event]));
  const plain = new Set(
    model.machines.filter(({ id, service }) => service !== 'etcd' && !withRoles.has(id)).map(({ id }) => id),
  );
  for (let event = 0; event < trace.length; event++) {
    if (!plain.has(trace.lanes[event] as number)) continue;
    expect(`${describeTraceEvent(model, event)} ${argumentRows(model, event).flat().join(' ')}`).not.toMatch(
      raftTerms,
    );
  }
}

/** Compares the chapters with the returns, roles and faults in the trace. */
function checkChapters(model: RunModel): void {
  const { trace, metrics, operations } = model;
  const incidents = chaptersOf(model).flatMap((chapter) => chapter.incidents);
  const eventsAs = (kind: string): number[] =>
    incidents.flatMap((each) => (each.kind === kind ? each.event : []));
  expect(eventsAs('fault')).toEqual(
    model.flags.flatMap(({ kind, event }) => (kind === 'fault' ? event : [])),
  );
  for (const event of eventsAs('election'))
    expect(trace.arg(event, argument('role', 'role'))).toBe(roleNames.indexOf('leader'));
  const { lanes, summary } = model.info;
  const served = Array.from({ length: operations.length }, (_, row) => operations.at(row)).filter(
    ({ isServed, lane }) => isServed && (metrics.subject === 'calls' || lanes[lane]?.kind === 'client'),
  );
  expect(metrics.servedNs).toHaveLength(operations.length > 0 ? served.length : summary.messages.delivered);
  expect(eventsAs('fault')).toHaveLength(summary.faults?.length ?? NaN);
  for (const { startNs, endNs } of model.figures.outages)
    expect(served.filter((each) => each.endNs > startNs && each.endNs < endNs)).toEqual([]);
}

const gossip = callback(({ number, send, after }) => {
  const tick = (): void => {
    send((number % 3) + 1, { type: 'ping' });
    after(100, tick);
  };
  tick();
  return {};
});

const listed = (name: string) => (): CompleteScenario => findScenario(name) as CompleteScenario;

describe('under random faults', () => {
  const systems: readonly (readonly [string, () => CompleteScenario])[] = [
    ['callback programs without roles', () => withDefaults({ machines: { peer: gossip } }, 'gossip')],
    ['callback programs with roles', listed('redis-failover')],
    ['Node programs', () => scenarioOf(shop, { nemesis: {} })],
    ['etcd', listed('power-failure')],
  ];

  it.each(sample(systems, ([name]) => name.startsWith('callback')))(
    'every statement about %s agrees with the trace',
    { tags: 'slow' },
    async (_, create) => {
      const scenario = create();
      const property = fc.property(fc.nat(1_000_000), (seed) => {
        const model = modelOf(runScenario({ scenario, seed: String(seed), durationMs: 5000 }));
        for (const check of [checkMachines, checkOperations, checkPartitions, checkVocabulary, checkChapters])
          check(model);
      });
      await fc.assert(property, { numRuns: 2, endOnFailure: true });
    },
  );
});

describe('a run of Node programs', () => {
  const lostResponse = (env: Record<string, string> = {}): RunModel =>
    modelOf(
      simulated(
        shop,
        (node) => ({
          machines: { counter: node('counter.mjs', { env }), buyer: node('buyer.mjs') },
          durationMs: 1500,
        }),
        {
          faultSchedule: [
            { atNs: 7e8, kind: 'partition', from: [1], to: [2] },
            { atNs: 7e8, kind: 'clockFreeze', member: 1 },
            { atNs: 15e8, kind: 'note', text: 'at the same time as the heal' },
          ],
        },
      ),
    );

  it(
    'ends its faults with the recovery phase, and shows a normal exit and a timeout as such',
    { tags: 'slow' },
    () => {
      const model = lostResponse();
      expect(model.cuts).toMatchObject([{ startNs: 7e8, endNs: 15e8 }]);
      expect(clockAt(appliedFaults(model.trace), 1, model.durationNs).frozen).toBe(false);
      expect(model.lives.get(2)?.gaps).toMatchObject([{ isClean: true }]);
      expect(describeSpan(model, 2, model.durationNs - 1, 'buyer')).toContain('exited with 0');
      expect(model.operations.at(1).result).toMatch(/^unknown: .*timeout/);
      expect(callLanes(model).get(2)).toHaveLength(1);
      expect(hasElections(model)).toBe(false);
    },
  );

  it('names an uncaught error on its flag', { tags: 'slow' }, () => {
    const flag = lostResponse({ STRICT: '1' }).flags.find(({ kind }) => kind === 'violation');
    expect(flag?.label).toMatch(/^counter threw RangeError/);
  });

  it('shows a put to etcd as answered', { tags: 'slow' }, () => {
    const model = modelOf(
      simulated({ 'writer.mjs': writer }, (node) => ({
        machines: { etcd: etcd({ members: 1 }), writer: node('writer.mjs') },
        durationMs: 1000,
      })),
    );
    expect(describeRequestAndResult(model, model.operations.at(0))).toMatch(
      /put colour = green: \w+, after [\d.]+ ms/,
    );
  });
});

it('shows the message and the own fields of a JSON log line', () => {
  expect(formatLogLine('{"level":30,"time":1,"pid":7,"hostname":"bank","order":"a1","msg":"paid"}')).toBe(
    'paid order=a1',
  );
  for (const line of ['{"level":30', '{"a":1}', 'paid { order: 1 }']) expect(formatLogLine(line)).toBe(line);
});
