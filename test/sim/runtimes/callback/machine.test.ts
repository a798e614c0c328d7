/** Timers, exits, truncation, storms and the record log of callback programs. */
import { describe, expect, it } from 'vitest';
import {
  callback,
  type CallbackOptions,
  type Machine,
  openRecordLog,
  type Program,
  type Scenario,
} from '../../../../sim/api/browser.ts';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { withoutBaseline } from '../../run/support.ts';
import { tryEverySingleFault } from '../../search/every_single_fault.ts';

function run(
  program: (machine: Machine) => Program | void,
  more: Scenario = {},
  options: CallbackOptions = { count: 1 },
  seed = 1,
) {
  const machines = { app: callback((machine) => program(machine) ?? {}, options) };
  const given = {
    machines,
    ...withoutBaseline,
    durationMs: 3000,
    recoveryMs: 0,
    *nemesis() {},
    ...more,
  };
  return runScenario({ scenario: completeScenario(given, import.meta.filename), seed: String(seed) }).info;
}

describe('a machine', () => {
  it('cancels one timer, and ignores a late cancellation', () => {
    const fired: number[] = [];
    run(({ after }) => {
      const [first, second] = [10, 20, 30].map((ms) => after(ms, () => fired.push(ms)));
      after(15, () => [first, second, second].forEach((timer) => timer?.cancel()));
    });
    expect(fired).toEqual([10, 30]);
  });

  it.each([
    [0, ['boot']],
    [3, ['boot', 'boot', 'boot']],
  ])('exits at once with the code %i', (code, expected) => {
    const seen: string[] = [];
    const { verdict } = run(({ exit }) => {
      seen.push('boot');
      exit(code);
      seen.push('after');
    });
    expect([seen, verdict.violations]).toEqual([expected, []]);
  });

  it('truncates a file, which a power loss undoes unless it is synced', () => {
    const seen: unknown[] = [];
    const program = ({ disk }: Machine): void => {
      seen.push(disk.readText('file'));
      disk.write('file', 'abcd');
      disk.sync('file', () => (disk.truncate('file', 2), seen.push(disk.readText('file'))));
    };
    run(program, {
      *nemesis(nemesis) {
        yield* nemesis.sleep(500);
        yield* nemesis.bounce(1, 10, 'drop');
      },
    });
    expect(seen.slice(0, 3)).toEqual([null, 'ab', expect.stringMatching(/^ab../)]);
  });
});

describe('a storm', () => {
  const options = { count: 2, eventsPerSecondMax: 100 };

  it('of messages ends with its line', () => {
    const { verdict, summary } = run(
      ({ number, send, after }) => {
        after(100, () => send(3 - number, { type: 'ping' }));
        return { onMessage: (message, from) => [1, 2].forEach(() => send(from, message)) };
      },
      {},
      options,
    );
    expect(verdict.violations[0]).toMatchObject({
      id: 'process/no-storm',
      fields: { type: 'ping' },
      location: { file: expect.stringContaining('machine.test.ts') },
    });
    expect(summary.messages.sent).toBeLessThan(2100);
  });

  it('of timers ends, too', () => {
    const { verdict } = run(
      ({ after }) => {
        const tick = (): unknown => [after(10, tick), after(10, tick)];
        tick();
      },
      {},
      options,
    );
    expect(verdict.violations).toMatchObject([{ messageId: 'process/timer-storm' }]);
  });

  it('is not a burst, nor a steady rate below the limit', () => {
    const program = ({ number, send, after }: Machine): void => {
      const tick = (): unknown => [send(3 - number, 'tick'), after(11, tick)];
      for (let count = 0; count < 900; count++) send(3 - number, 'burst');
      tick();
    };
    expect(run(program, { durationMs: 20_000 }, options).verdict.violations).toEqual([]);
  });
});

describe('a record log', () => {
  /** Appends the numbers from 1 on, and compacts them at each third. */
  function counter(machine: Machine): Program {
    const records = openRecordLog<{ readonly count: number; readonly padding: string }>(machine);
    const counts = records.recovered.map(({ count }) => count);
    let count = counts.at(-1) ?? 0;
    machine.log('state', { counts });
    const confirm = (synced: number): void => records.sync(() => machine.log('state', { synced }));
    const add = (): void => {
      const record = { count: ++count, padding: '\u00e9\n'.repeat(200) };
      if (count % 3 === 0) records.replace([record]);
      else records.append(record);
      confirm(count);
      if (count < 6) machine.after(machine.random.pick([1, 15]), add);
    };
    confirm(count);
    machine.after(1, add);
    return {};
  }

  it('keeps what was synced at every crash point', { tags: 'slow' }, () => {
    const scenario: Scenario = {
      machines: { app: callback(counter, { count: 1 }) },
      nemesis: { faults: ['kill', 'crash'] },
      durationMs: 200,
      recoveryMs: 150,
      check({ logs }) {
        let last = 0;
        for (const { synced = last, counts = [last] } of logs('state')) {
          const [first = 0] = counts as number[];
          expect(counts).toEqual((counts as number[]).map((_, at) => first + at));
          expect(counts.at(-1) ?? 0).toBeGreaterThanOrEqual(last);
          last = synced;
        }
      },
    };
    const { runs, failures } = tryEverySingleFault(completeScenario(scenario, 'counter'));
    expect([failures, runs.length > 40]).toEqual([[], true]);
  });

  it('keeps what a killed process had left unsynced, once the next one has synced', () => {
    const seen: unknown[] = [];
    const program = (machine: Machine): void => {
      const records = openRecordLog(machine);
      seen.push(records.recovered);
      records.sync(() => machine.log('synced'));
      if (seen.length > 1) return;
      records.append(1);
      records.sync(() => (records.append(2), records.sync(() => undefined)));
    };
    run(program, {
      *nemesis(nemesis) {
        yield* nemesis.untilBoundary({ kind: 'write', target: /records$/ });
        nemesis.kill(1);
        nemesis.restart(1);
        yield* nemesis.untilLog('synced');
        yield* nemesis.bounce(1, 10, 'drop');
      },
    });
    expect(seen).toEqual([[], [1, 2], [1, 2]]);
  });

  it('calls back in order, and at once if nothing has changed', () => {
    const order: string[] = [];
    run((machine) => {
      const records = openRecordLog(machine);
      const sync = (name: string): void => records.sync(() => order.push(name));
      sync('idle');
      order.push('returned');
      records.append(1);
      ['first', 'shared'].forEach(sync);
      records.append(2);
      sync('second');
      order.push('waiting');
    });
    expect(order).toEqual(['idle', 'returned', 'waiting', 'first', 'shared', 'second']);
  });

  it('exits if the disk fails, without calling back', () => {
    const exits: unknown[] = [];
    const program = (machine: Machine): void => {
      const records = openRecordLog(machine);
      records.append(1);
      records.sync(() => exits.push('synced'));
    };
    run(program, {
      durationMs: 500,
      *nemesis(nemesis) {
        nemesis.fillDisk(1);
        yield* nemesis.sleep(400);
      },
      check: (state) => void exits.push(state.exits[0]?.code),
    });
    expect(exits).toEqual([1]);
  });

  it.each([new Map(), { nested: [new Set()] }, undefined, NaN])(
    'rejects %o, which JSON would change',
    (record) => {
      const { verdict } = run((machine) => openRecordLog(machine).append(record));
      expect(verdict.violations[0]?.message).toContain('a record must be JSON');
    },
  );
});
