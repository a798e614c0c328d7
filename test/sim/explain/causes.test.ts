/** Failures with a known cause: the explanation shows all that acted, and blames nothing else. */
import { describe, expect, it } from 'vitest';
import { loader } from '../../../cli/shared/run_selection.ts';
import {
  callback,
  etcd,
  type Machine,
  none,
  refused,
  type Scenario,
  scenario as defineScenario,
  unique,
} from '../../../sim/api/library.ts';
import { mixedRegisters, registers } from '../../../scenarios/workloads/registers.ts';
import type { ScheduledFault } from '../../../sim/faults/schedule.ts';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { formatSummary } from '../../../sim/report/summary_text.ts';
import { runScenario } from '../../../sim/run/run.ts';
import type { Client } from '../../../sim/run/workload/clients.ts';
import { decodeRunFile, encodeRunFile } from '../../../sim/trace/codec.ts';
import { describeControl } from '../../../sim/trace/summary/control_text.ts';
import { describeExperiments } from '../../../sim/trace/summary/experiments_text.ts';
import { explain, outline } from './support.ts';

const slow = { tags: 'slow' };
const complete = (given: Scenario) => completeScenario(given, 'causes.ts');
const crashAt = (atNs: number): ScheduledFault[] => [
  { atNs, kind: 'crash', member: 1, mode: 'drop' },
  { atNs: atNs + 50e6, kind: 'restart', member: 1 },
];

describe('a placebo', () => {
  /** After its restart, n1 gets one reply from n2. It logs `bad` if `isBad` says so of the round trip. */
  const scenarioOf = (isBad: (roundTripNs: number) => boolean) => {
    const program = (machine: Machine) => {
      const hasLostFile = machine.disk.readText('old') !== null && machine.disk.readText('new') !== 'new';
      if (machine.disk.readText('old') === null) {
        for (const file of ['old', 'new']) machine.disk.append(file, '');
        void machine.disk.sync('old');
        machine.after(50, () => machine.disk.append('new', 'new'));
      }
      let sentNs = 0n;
      if (machine.number === 1)
        machine.after(100, () => ((sentNs = process.hrtime.bigint()), machine.send(2, 'ping')));
      return {
        onMessage(message: unknown) {
          if (message === 'ping') return machine.send(1, 'pong');
          const roundTripNs = Number(process.hrtime.bigint() - sentNs);
          machine.log(hasLostFile && isBad(roundTripNs) ? 'bad' : 'good', { roundTripNs });
        },
      };
    };
    return complete({
      machines: { n: callback(program, { count: 2 }) },
      durationMs: 1000,
      recoveryMs: 0,
      check: ({ logs }) => none(logs('bad')),
    });
  };
  const explainWith = (isBad: (roundTripNs: number) => boolean) =>
    explain({ scenario: scenarioOf(isBad), faultSchedule: crashAt(300e6) }, { hasExperiments: true });

  it('leaves the statements about a fault and a loss that fail the run at any latency', slow, () => {
    const { explanation } = explainWith(() => true);
    expect(describeControl(explanation)?.messageId).toBe('control/only-fault');
    expect(explanation.experiments?.losses?.needed).toMatchObject([{ path: '/new' }]);
  });

  it('withdraws them if other latencies alone avoid the failure', slow, () => {
    let seenNs: number | undefined;
    const file = explainWith((roundTripNs) => roundTripNs === (seenNs ??= roundTripNs));
    expect(file.explanation.passing).toBeDefined();
    expect(describeControl(file.explanation)?.messageId).toBe('control/timing');
    expect(file.explanation.experiments).toBeUndefined();
    expect(decodeRunFile(encodeRunFile(file)).info.explanation?.mayBeShift).toBe(true);
  });
});

describe('a race at start-up', () => {
  /** n-2 asks n-1 once, at its boot, and serves only after the reply. */
  const scenarioOf = (refusal: unknown) =>
    complete({
      machines: {
        n: callback(
          (machine: Machine) => {
            let isReady = false;
            if (machine.number === 2) machine.send(1, { type: 'ask' });
            return {
              onMessage: () =>
                machine.number === 2 ? void (isReady = true) : machine.send(2, { type: 'prices' }),
              onRequest: (_: unknown, respond: (response: unknown) => void) =>
                respond(isReady ? 'sold' : refusal),
            };
          },
          { count: 2 },
        ),
      },
      nemesis: { faults: ['pause'] },
      clients: 1,
      durationMs: 2000,
      *workload(client: Client) {
        for (;;) {
          yield* client.sleep(100);
          yield* client.request(2, 'order');
        }
      },
    });
  const faultSchedule: ScheduledFault[] = [
    { atNs: 500e6, kind: 'pause', member: 2 },
    { atNs: 600e6, kind: 'resume', member: 2 },
  ];

  it.each([refused, { ok: false }])('is not blamed on a fault, if each order gets %o', slow, (refusal) => {
    const scenario = scenarioOf(refusal);
    const passes = (seed: string): boolean =>
      runScenario({ scenario, seed, faultSchedule }).info.verdict.passed;
    expect(passes('1'), 'the baseline serves').toBe(true);
    const seed = ['2', '3', '4', '5', '6', '7', '8'].find((each) => !passes(each)) ?? expect.fail();
    const { explanation } = explain({ scenario, seed, faultSchedule });
    expect(explanation.withoutFaults).toBe('fails');
    expect(outline(explanation)).toContain('n-2 > n-1 lost: ask');
    expect(outline(explanation)).not.toContain('fault');
  });
});

describe('a clock that steps forward', () => {
  const issuer = (machine: Machine) => {
    const issue = (): unknown =>
      machine.after(1000, () => (machine.log('issued', { id: Math.floor(Date.now() / 1000) }), issue()));
    return (issue(), {});
  };
  const requestOf = (properties: Partial<Scenario>) => ({
    scenario: complete({
      machines: { issuer: callback(issuer, { count: 1 }) },
      durationMs: 3000,
      recoveryMs: 5000,
      ...properties,
    }),
    faultSchedule: [{ atNs: 1500e6, kind: 'clockStep' as const, member: 1, byNs: 2000e6 }],
  });

  it('is shown with the step back that repairs it, which the passing run lacks', slow, () => {
    const { explanation } = explain(requestOf({ check: ({ logs }) => unique(logs('issued'), 'id') }));
    expect(explanation.faults).toMatchObject([
      { atNs: 1500e6 },
      { kind: 'clockStep', atNs: 3000e6, inRecovery: true },
    ]);
    expect(explanation.steps.map(({ kind }) => kind)).toEqual(['fault', 'log', 'fault', 'log', 'violation']);
    expect(explanation.passing?.steps.map(({ kind }) => kind)).not.toContain('fault');
  });

  const isShort = ({ logs }: { logs: (topic: string) => readonly unknown[] }) => logs('issued').length < 2;
  it.each<[string, Partial<Scenario>]>([
    ['check', { check: ({ logs }) => logs('issued').length < 2 }],
    ['always', { always: { short: (state) => isShort(state) } }],
    [
      'eventually',
      { eventually: { short: { holds: ({ logs }) => logs('issued').length < 2, withinMs: 100 } } },
    ],
  ])('has the line of the `%s` that returns false', slow, (name, properties) => {
    const { steps, violation } = explain(requestOf(properties)).explanation;
    const { lines, line, firstLine } = steps.at(-1)?.source ?? expect.fail();
    expect(violation.location?.line).toBe(line);
    expect(lines[line - firstLine]).toContain(`{ ${name}:`);
  });
});

describe('a sync that began before a write', () => {
  const journal = (machine: Machine) => {
    const { disk } = machine;
    if (disk.readText('journal') !== null)
      return (machine.log('opened', { data: disk.readText('journal') }), {});
    disk.append('journal', 'first');
    void disk.sync('journal');
    disk.append('journal', 'entry-22');
    machine.after(200, () => disk.append('journal', 'last'));
    return {};
  };
  const request = {
    scenario: complete({
      machines: { store: callback(journal, { count: 1 }) },
      durationMs: 1000,
      recoveryMs: 0,
      check: ({ logs }) => none(logs('opened').filter(({ data }) => !String(data).includes('entry-22'))),
    }),
    faultSchedule: crashAt(300e6),
  };

  it('has a row for its start, and the write is the same without the crash', slow, () => {
    const { steps, passing } = explain(request).explanation;
    const ids = steps.map(({ label }) => label.messageId);
    const start = ids.indexOf('explain/sync-start');
    expect(ids.slice(start, start + 3)).toEqual(['explain/sync-start', 'explain/unsynced', 'explain/sync']);
    expect(passing?.rows.find(({ failing }) => failing === start + 1)?.isSame).toBe(true);
  });

  it('is cited with that write, which a summary does not repeat', slow, () => {
    const { explanation, info } = explain(request, { hasExperiments: true });
    const { steps = [] } =
      describeExperiments(explanation).find(({ experiment }) => experiment === 'losses') ?? {};
    expect(steps.map(({ label }) => label.message)).toEqual([
      'starts to sync /journal',
      'writes `entry-22` to /journal',
      'has synced /journal',
    ]);
    expect(formatSummary(info).body.filter((line) => line.includes('starts to sync'))).toHaveLength(1);
  });
});

it('says that a write was torn, and not that a sync is missing', slow, () => {
  const log = ({ disk, after, log: print }: Machine) => {
    const text = disk.readText('log');
    if (text === null) {
      disk.append('log', '');
      disk.sync('log', () => after(100, () => disk.append('log', `${'x'.repeat(5000)}\n`)));
    } else if (text !== '' && !/^x{5000}\n$/.test(text)) print('partial');
    return {};
  };
  const scenario = complete({
    machines: { store: callback(log, { count: 1 }) },
    durationMs: 1000,
    recoveryMs: 0,
    check: ({ logs }) => none(logs('partial')),
  });
  const faultSchedule: ScheduledFault[] = [
    { atNs: 300e6, kind: 'crash', member: 1, mode: 'tear' },
    { atNs: 350e6, kind: 'restart', member: 1 },
  ];
  const fails = (seed: string): boolean =>
    !runScenario({ scenario, seed, faultSchedule }).info.verdict.passed;
  const seed = ['1', '2', '3', '4', '5', '6'].find(fails) ?? expect.fail();
  const { explanation } = explain({ scenario, seed, faultSchedule }, { hasExperiments: true });
  expect(describeExperiments(explanation).map(({ statement }) => statement.message)).toContainEqual(
    expect.stringMatching(/loss of a part of a write to \/log on store\. The power loss tore it/),
  );
});

it("says that a lying disk has persisted nothing, and cites the lost entry's write", { tags: 'long' }, () => {
  const given = defineScenario({
    machines: { etcd: etcd({ members: 3 }) },
    workload: registers(mixedRegisters),
    durationMs: 10_000,
    *nemesis(nemesis) {
      yield* nemesis.moveLeader('n1');
      nemesis.isolate('n3');
      for (const member of ['n1', 'n2']) nemesis.diskFaults(member, { lyingSync: true });
      yield* nemesis.sleep(2000);
      for (const member of ['n1', 'n2']) nemesis.crash(member, 'drop');
      nemesis.heal();
      nemesis.restart('n2');
      yield* nemesis.untilLeader();
      nemesis.restart('n1');
    },
  });
  const { explanation } = explain(
    { scenario: loader.loadObject(given, import.meta.filename) },
    { hasExperiments: true },
  );
  const [finding] = describeExperiments(explanation).filter(({ experiment }) => experiment === 'losses');
  expect(finding?.statement.message).toMatch(
    /\.wal on n2\. It was synced, but the syncs of that disk persisted nothing/,
  );
  const [write, lie] = finding?.steps ?? [];
  const append =
    explanation.steps.find(({ label }) => label.messageId.startsWith('etcd-step/append')) ?? expect.fail();
  expect(write?.atNs).toBeGreaterThanOrEqual(append.atNs);
  expect(explanation.steps.flatMap(({ events }) => events)).toContain(lie?.event);
});
