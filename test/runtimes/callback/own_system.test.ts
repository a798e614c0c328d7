import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type Machine, type Program, refused, system } from '../../../sim/runtimes/callback/api.ts';
import type { SystemScenario } from '../../../sim/runtimes/callback/port.ts';
import { ownSystem } from '../../../sim/runtimes/callback/run.ts';
import type { RunFile } from '../../../sim/trace/codec.ts';
import { Kind } from '../../../sim/trace/kinds.ts';
import { detcdIn } from '../../cli/run_here.ts';
import { exampleStore } from './example.ts';

const run = (scenario: SystemScenario, seed = '1'): RunFile => ownSystem.run({ scenario, seed });

/** Members that answer every request with what `program` says. */
function tiny(program: (machine: Machine) => Program, more: Partial<SystemScenario> = {}): SystemScenario {
  return system({
    name: 'tiny',
    durationMs: 1000,
    clients: 1,
    program,
    *workload(client) {
      for (;;) {
        yield* client.ask(1, { get: 'x' });
        yield* client.sleep(50);
      }
    },
    *nemesis() {},
    ...more,
  });
}

const answers = { onRequest: (_: unknown, answer: (response: unknown) => void) => answer('here') };
const sentences = ({ info }: RunFile): string[] => info.verdict.violations.map(({ sentence }) => sentence);

describe('the example of docs/SYSTEMS.md', () => {
  it('fails under its scripted faults, and its trace replays', () => {
    const { folder, file } = exampleStore();
    const ran = detcdIn(folder, 'run', file, '--out', join(folder, 'out'));
    expect(ran.err).toBe('');
    expect(ran.out).toContain('VIOLATED  linearizability');
    const replayed = detcdIn(folder, 'replay', join(folder, 'out', 'trace.detcd'), '--scenario', file);
    expect(replayed.out).toContain('SAME');
  });
});

describe('a program of one’s own', () => {
  it('starts again from what it had synced, and has forgotten all else', () => {
    const seen: unknown[] = [];
    const program = ({ disk, number }: Machine): Program => {
      if (number === 1) seen.push([disk.readText('synced'), disk.readText('not')]);
      disk.write('synced', 'a');
      disk.sync('synced', () => disk.write('not', 'b'));
      return answers;
    };
    const { info } = run(
      tiny(program, {
        *nemesis(story) {
          yield* story.sleep(300);
          story.crash(1, 'drop');
          yield* story.sleep(100);
          story.restart(1);
        },
      }),
    );
    expect(info.verdict.passed).toBe(true);
    expect(seen).toEqual([
      [null, null],
      ['a', null],
    ]);
  });

  it('is told as a finding, with its line, when it throws, waits, or reads the real time', () => {
    const wrong: readonly (readonly [string, () => unknown])[] = [
      ['TypeError', () => (null as unknown as { x: number }).x],
      ['ProgramError', () => Promise.reject(new Error('later'))],
      ['DeterminismError', () => Date.now()],
      ['DeterminismError', () => new Date()],
      ['DeterminismError', () => performance.now()],
      ['DeterminismError', () => crypto.randomUUID()],
      ['DeterminismError', () => Math.random()],
    ];
    for (const [name, act] of wrong) {
      const file = run(tiny(() => ({ onRequest: act })));
      const [violation] = file.info.verdict.violations;
      expect(violation?.sentence).toContain(`the program of n1 threw: ${name}`);
      // A Promise has no place of its own.
      expect(violation?.sentence).toMatch(
        name === 'ProgramError' ? /onRequest returned a Promise/ : /\(own_system\.test\.ts:\d+\)$/,
      );
    }
  });

  it('can’t send to nobody, to itself, or what is no data; nor keep time from passing', () => {
    const said = (act: (machine: Machine) => void): string => {
      const program = (machine: Machine): Program => ({ onRequest: () => act(machine) });
      return run(tiny(program)).info.verdict.violations[0]?.sentence ?? '';
    };
    expect(said(({ send }) => send(9, 'hello'))).toContain('n1 sends to 9; the others are 2, 3');
    const again = (machine: Machine): void => machine.after(0, () => again(machine));
    expect(said(again)).toContain('no time passes');
    expect(said(({ send }) => send(1, 'hello'))).toContain('n1 sends to itself');
    expect(said(({ send }) => send(2, { at: [() => 1] }))).toContain(
      'a message.at: expected data, got a function',
    );
  });

  it('changes nothing that was sent: it travels as a copy', () => {
    const got: unknown[] = [];
    const program = ({ number, send, after }: Machine): Program => {
      after(100, () => {
        const list = [1];
        if (number === 1) send(2, { type: 'list', list });
        list.push(2);
      });
      return { ...answers, onMessage: (message) => got.push(message) };
    };
    const { info } = run(tiny(program));
    expect(got).toEqual([{ type: 'list', list: [1] }]);
    expect(info.messageTypes).toEqual(['list']);
  });
});

describe('clients of one’s own system', () => {
  it('are machines: a crash ends a script, a start begins it anew', () => {
    const starts: number[] = [];
    const { info } = run(
      tiny(() => answers, {
        *workload(client) {
          starts.push(client.number);
          for (;;) {
            yield* client.ask(1, 'x');
            yield* client.sleep(50);
          }
        },
        *nemesis(story) {
          yield* story.sleep(300);
          const client = story.endpointOfClient(1);
          story.crash(client);
          yield* story.sleep(200);
          story.restart(client);
        },
      }),
    );
    expect(starts).toEqual([1, 1]);
    expect(info.lanes.at(-1)).toMatchObject({ kind: 'client', name: 'c1' });
  });

  it('that forget a yield* are told so, with the line', () => {
    const forgetful = tiny(() => answers, {
      *workload(client) {
        client.ask(1, 'x');
        yield* client.sleep(50);
      },
    });
    expect(sentences(run(forgetful))[0]).toMatch(
      /client\.ask\(\.{3}\) does nothing without yield\*.*own_system\.test\.ts:\d+/,
    );
  });

  it('hear that they are refused, or nothing; and who is answered nothing in the end is told', () => {
    const refusing = run(tiny(() => ({ onRequest: (_, answer) => answer(refused) })));
    expect(refusing.info.summary.operations).toMatchObject({ ok: 0, unknown: 0 });
    expect(refusing.info.summary.operations.fail).toBeGreaterThan(0);
    const silent = run(tiny(() => ({ onRequest: () => undefined })));
    expect(silent.info.summary.operations.ok).toBe(0);
    expect(sentences(silent)).toEqual(['c1 got no answer within 20 s after all faults had ended']);
  });
});

describe('what a system says of all its machines', () => {
  it('is looked at after every event, and in the end', () => {
    const says = 'two lead';
    const leads = ({ show }: Machine): Program => {
      show({ role: 'leader', epoch: 1 });
      return answers;
    };
    const file = run(
      tiny(leads, {
        invariant: (machines) =>
          machines.filter(({ shown }) => shown.role === 'leader').length > 1 ? says : null,
        atEnd: (machines) => `${machines.length} machines disagree`,
      }),
    );
    expect(sentences(file)).toEqual([says, '3 machines disagree']);
    expect(file.trace.kinds).toContain(Kind.violation);
  });
});

it('a loss that nobody promised away passes, and is told', () => {
  const check = { name: 'writes', guarantee: 'They stay.', detail: '', violations: [] };
  const { verdict } = run(
    tiny(() => answers, { judge: () => [{ ...check, notPromised: '1 of 2 is gone' }] }),
  ).info;
  expect(verdict.passed).toBe(true);
  expect(verdict.checks[0]).toMatchObject({ status: 'not promised', detail: '1 of 2 is gone' });
});

it('the same seed is the same run, another one another', () => {
  const store = tiny(() => answers, {
    nemesis: system({ name: 'a', program: () => answers, *workload() {} }).nemesis,
  });
  const digests = ['1', '1', '2'].map((seed) => run(store, seed).info.digest);
  expect(digests[1]).toBe(digests[0]);
  expect(digests[2]).not.toBe(digests[0]);
});
