import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { callback, type Machine, type Program, refused, type Scenario } from '../../../../sim/api/browser.ts';
import { type CallbackService, verbatim } from '../../../../sim/api/extend.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { RunFile } from '../../../../sim/trace/codec.ts';
import { Kind } from '../../../../sim/trace/kinds.ts';
import { detcdIn } from '../../../cli/run_here.ts';
import { withoutBaseline } from '../../run/support.ts';
import { exampleStore } from './example.ts';

type SystemScenario = Scenario<{ store: CallbackService }>;

const run = (scenario: SystemScenario, seed = '1'): RunFile =>
  runScenario({ scenario: completeScenario(scenario, import.meta.filename), seed });

/** A scenario whose members run `program`, with one client that keeps sending requests. */
function tiny(program: (machine: Machine) => Program, more: SystemScenario = {}): SystemScenario {
  return {
    name: 'tiny',
    ...withoutBaseline,
    durationMs: 1000,
    clients: 1,
    machines: { store: callback(program, { namePrefix: 'n' }) },
    *workload(client) {
      for (;;) {
        yield* client.request(1, { get: 'x' });
        yield* client.sleep(50);
      }
    },
    *nemesis() {},
    ...more,
  };
}

const responder = { onRequest: (_: unknown, respond: (response: unknown) => void) => respond('here') };
const messages = ({ info }: RunFile): string[] => info.verdict.violations.map(({ message }) => message);

describe('the example of docs/tutorials/write-a-protocol.md', () => {
  it('fails under its scripted faults, and its trace replays', { tags: 'long' }, () => {
    const { folder, file } = exampleStore();
    const ran = detcdIn(folder, 'run', file, '--out', join(folder, 'out'));
    expect(ran.err).toMatch(/^seed 1 fails /);
    expect(ran.out).toMatch(/^FAILED [^]*\(history\/linearizability\)/);
    const replayed = detcdIn(folder, 'replay', join(folder, 'out', 'trace.detcd'), '--scenario', file);
    expect(replayed.out).toContain('identical to');
  });
});

describe('a callback program', () => {
  it('restarts with only the data that it had synced', () => {
    const seen: unknown[] = [];
    const program = ({ disk, number }: Machine): Program => {
      if (number === 1) seen.push([disk.readText('synced'), disk.readText('not')]);
      disk.write('synced', 'a');
      disk.sync('synced', () => disk.write('not', 'b'));
      return responder;
    };
    const { info } = run(
      tiny(program, {
        *nemesis(nemesis) {
          yield* nemesis.sleep(300);
          nemesis.crash(1, 'drop');
          yield* nemesis.sleep(100);
          nemesis.restart(1);
        },
      }),
    );
    expect(info.verdict.passed).toBe(true);
    expect(seen).toEqual([
      [null, null],
      ['a', null],
    ]);
  });

  it('fails the run, with its line, if it throws or leaves a rejection unhandled', () => {
    const bugs: readonly (readonly [string, () => unknown])[] = [
      ['TypeError', () => (null as unknown as { x: number }).x],
      ['RangeError', () => Promise.reject(new RangeError('later'))],
    ];
    for (const [name, act] of bugs)
      expect(run(tiny(() => ({ onRequest: act }))).info.verdict.violations[0]).toMatchObject({
        id: 'process/no-failure',
        fields: { machine: 'n1', name },
        location: { file: 'test/sim/runtimes/callback/callback.test.ts' },
      });
  });

  const errorOf = (act: (machine: Machine) => void): string => {
    const program = (machine: Machine): Program => ({ onRequest: () => act(machine) });
    return run(tiny(program)).info.verdict.violations[0]?.message ?? '';
  };

  it('cannot loop without time passing', { tags: 'long' }, () => {
    const loop = (machine: Machine): unknown => machine.after(0, () => loop(machine));
    expect(errorOf(loop)).toContain('keeps starting more than 10000 timers a second');
    const program = (machine: Machine): Program => (loop(machine), responder);
    const machines = { store: callback(program, { eventsPerSecondMax: 1e9 }) };
    expect(messages(run(tiny(program, { machines }))).join()).toContain('virtual time cannot advance');
  });

  it('cannot send to an unknown member or itself, or send a function', () => {
    expect(errorOf(({ send }) => send(9, 'hello'))).toContain('n1 sends to 9; the others are 2, 3');
    expect(errorOf(({ send }) => send(1, 'hello'))).toContain('n1 sends to itself');
    expect(errorOf(({ send }) => send(2, { at: [() => 1] }))).toContain(
      'a message.at: expected data, got a function',
    );
  });

  it('sends a copy of each message', () => {
    const got: unknown[] = [];
    const program = ({ number, send, after }: Machine): Program => {
      after(100, () => {
        const list = [1];
        if (number === 1) send(2, { type: 'list', list });
        list.push(2);
      });
      return { ...responder, onMessage: (message) => got.push(message) };
    };
    const { info } = run(tiny(program));
    expect(got).toEqual([{ type: 'list', list: [1] }]);
    expect(info.messageTypes).toEqual(['list']);
  });
});

describe('the default workload clients', () => {
  it('are machines: a crash ends the script, and a restart runs it from the start', () => {
    const starts: number[] = [];
    const { info } = run(
      tiny(() => responder, {
        *workload(client) {
          starts.push(client.number);
          for (;;) {
            yield* client.request(1, 'x');
            yield* client.sleep(50);
          }
        },
        *nemesis(nemesis) {
          yield* nemesis.sleep(300);
          const client = nemesis.endpointOfClient(1);
          nemesis.crash(client);
          yield* nemesis.sleep(200);
          nemesis.restart(client);
        },
      }),
    );
    expect(starts).toEqual([1, 1]);
    expect(info.lanes.at(-1)).toMatchObject({ kind: 'client', name: 'c1' });
  });

  it('fail the run when they throw, so that an assertion in a workload can be shrunk', () => {
    const asserting = tiny(() => responder, {
      *workload(client) {
        if ((yield* client.request(1, 'x')).status !== 'unknown') throw new Error('unexpected response');
      },
    });
    expect(run(asserting).info.verdict.violations[0]).toMatchObject({
      id: 'process/no-failure',
      fields: { machine: 'c1', text: 'unexpected response' },
      location: { file: 'test/sim/runtimes/callback/callback.test.ts' },
    });
  });

  it('report a forgotten yield* with its line', () => {
    const missingYield = tiny(() => responder, {
      *workload(client) {
        client.request(1, 'x');
        yield* client.sleep(50);
      },
    });
    expect(() => run(missingYield)).toThrow(
      /callback\.test\.ts:\d+:\d+: request\(\.{3}\) does nothing without yield\*/,
    );
  });

  it('record refusals and timeouts', () => {
    const refusing = run(tiny(() => ({ onRequest: (_, respond) => respond(refused) })));
    expect(refusing.info.summary.operations).toMatchObject({ ok: 0, unknown: 0 });
    expect(refusing.info.summary.operations.fail).toBeGreaterThan(0);
    const silent = run(tiny(() => ({ onRequest: () => undefined }), { durationMs: 2000 }));
    expect(silent.info.summary.operations.ok).toBe(0);
    expect(silent.info.summary.operations.unknown).toBeGreaterThan(0);
  });
});

describe('properties over all machines', () => {
  it('are checked after every event and at the end', () => {
    const twoLeaders = 'two lead';
    const leads = ({ show }: Machine): Program => {
      show({ role: 'leader', epoch: 1 });
      return responder;
    };
    const file = run(
      tiny(leads, {
        always: {
          'one-leader': ({ services }) =>
            services.store.filter(({ status }) => status.role === 'leader').length <= 1 || twoLeaders,
        },
        check: ({ services }) => `${services.store.length} machines disagree`,
      }),
    );
    expect(messages(file)).toEqual(['3 machines disagree', twoLeaders]);
    expect(file.trace.kinds).toContain(Kind.violation);
  });
});

it('a loss that is not guaranteed against passes, and is reported', () => {
  const check = { id: 'store/writes', guarantee: 'They stay.', violations: [] };
  const { verdict } = run(
    tiny(() => responder, { check: () => [{ ...check, notGuaranteed: verbatim('1 of 2 is gone') }] }),
  ).info;
  expect(verdict.passed).toBe(true);
  expect(verdict.checks[0]).toMatchObject({ status: 'not guaranteed', detail: verbatim('1 of 2 is gone') });
});

it('the same seed gives the same run, and another seed a different one', () => {
  const store = tiny(() => responder, {
    nemesis: {},
  });
  const digests = ['1', '1', '2'].map((seed) => run(store, seed).info.digest);
  expect(digests[1]).toBe(digests[0]);
  expect(digests[2]).not.toBe(digests[0]);
});
