/**
 * Processes, threads, signals and scheduling, with scripted programs. programs.engine.test.ts uses real C.
 */
import { describe, expect, it } from 'vitest';
import { Signal } from '../../../../sim/runtimes/posix/kernel/abi.ts';
import { parseCommand } from '../../../../sim/runtimes/posix/calls/shell.ts';
import { ActionFlag, setOf } from '../../../../sim/runtimes/posix/kernel/signals.ts';
import { type Guest, type GuestProgram, named, scriptedEngine, Variable } from './guest.ts';
import { runPrograms } from './support.ts';
import { undecidedIn } from '../../run/support.ts';

const run = (main: GuestProgram) => runPrograms(scriptedEngine({ main }), ['main']);
const mapShared = (guest: Guest): number => guest.call('mmap', 4096, 0x21);
const increment = (guest: Guest, at: number, by = 1): void => guest.store(at, guest.load(at) + by);
const alarmIn = (guest: Guest, ms: number): number =>
  guest.call('setitimer', 0, ms * 1e6, 0, guest.ints(0, 0, 0, 0));

function pipe(guest: Guest): [number, number] {
  const at = guest.ints(0, 0);
  guest.call('__syscall_pipe', at);
  return [guest.load(at), guest.load(at + 4)];
}

/** Two processes each add 1 to a shared counter 20 times, computing between the read and the write. */
function race(guest: Guest): void {
  const counter = mapShared(guest);
  for (let child = 0; child < 2; child++)
    guest.fork(() => {
      for (let i = 0; i < 20; i++) {
        const seen = guest.load(counter);
        guest.compute(20);
        guest.store(counter, seen + 1);
      }
    });
  guest.wait();
  guest.wait();
  guest.print(guest.load(counter));
}

describe('processes', () => {
  it('keep their own variables, heap and stack after a fork, and share only shared memory', () => {
    const { lines } = run((guest) => {
      const places = [Variable.global, guest.call('grow_heap', 4096), guest.ints(0), mapShared(guest)];
      const work = (by: number): void => {
        for (let i = 0; i < 3; i++) {
          for (const at of places) increment(guest, at, by);
          guest.sleep(10);
        }
        guest.print(...places.map((at) => guest.load(at)));
      };
      guest.fork(() => (guest.sleep(5), work(10), 7));
      work(1);
      guest.print(guest.wait());
    });
    expect(lines).toEqual(['3 3 3 33', '30 30 30 33', '7']);
  });

  it('get zeroed memory, also where another process had data', () => {
    const { lines } = run((guest) => {
      guest.wait(guest.fork(() => guest.store(guest.call('grow_heap', 1 << 20) + (1 << 19), 5)));
      const at = guest.call('grow_heap', 1 << 21);
      guest.print(Array.from({ length: 512 }, (_, page) => guest.load(at + 4096 * page)).some(Boolean));
    });
    expect(lines).toEqual(['false']);
  });

  it('run a command through the shell, with its arguments and redirections', () => {
    const engine = scriptedEngine({
      echo: (guest) => (guest.print(guest.text(guest.load(guest.argv + 4))), 3),
      main(guest) {
        for (const command of ['echo "a b" >out', 'missing 2>/dev/null']) {
          const args = ['sh', '-c', command].map((text) => guest.push(Buffer.from(`${text}\0`)));
          guest.print(
            guest.wait(guest.fork(() => guest.call('execve', '/bin/sh', guest.ints(...args, 0), 0))),
          );
        }
        guest.print(JSON.stringify(guest.read(guest.open('/tmp/out', 0))));
      },
    });
    expect(runPrograms(engine, ['main']).lines).toEqual(['3', '127', '"a b\\n"']);
  });

  it('all end with the first one, whose exit code is that of the machine', () => {
    const { lines, exits } = run((guest) => (guest.fork(() => (guest.sleep(100), guest.print('orphan'))), 4));
    expect(lines).toEqual([]);
    expect(exits).toMatchObject([{ machine: 'main', code: 4 }]);
  });

  it('report their lines and their ends to an observer', () => {
    const seen: string[] = [];
    const engine = scriptedEngine({
      main: (guest) => guest.wait(guest.fork(() => (guest.print('child'), 2))),
    });
    const { lines } = runPrograms(engine, ['main'], {
      observe: ({ pid: first }) => ({
        onLog: (line, pid) => seen.push(`${pid - first} ${line}`),
        onExit: (pid, code) => seen.push(`${pid - first} exit ${code}`),
      }),
    });
    expect([lines, seen]).toEqual([[], ['2 child', '2 exit 2', '1 exit 2']]);
  });

  it('log whole lines, even if their writes interleave', () => {
    const { lines } = run((guest) => {
      guest.write(1, 'first ');
      guest.wait(guest.fork(() => guest.print('child')));
      guest.write(2, 'half\nunfinished');
    });
    expect(lines).toEqual(['child', 'first half', 'unfinished']);
  });
});

describe('threads', () => {
  it('share variables but not thread-local ones, and wake each other', () => {
    const { lines } = run({
      routines: [
        (guest) => {
          guest.sleep(10);
          for (const at of Object.values(Variable)) increment(guest, at);
          guest.call('futex_wake', Variable.global);
        },
      ],
      main(guest) {
        for (const at of Object.values(Variable)) guest.store(at, 10);
        guest.call('thread_create', 0, 0);
        guest.print(named(guest.call('futex_wait', Variable.global, 1e6)));
        guest.print(guest.call('futex_wait', Variable.global, -1));
        guest.print(...Object.values(Variable).map((at) => guest.load(at)));
      },
    });
    expect(lines).toEqual(['ETIMEDOUT', '0', '11 10']);
  });
});

describe('signals', () => {
  it('wait while they are blocked, and their handler can sleep and fork', () => {
    const { lines } = run({
      routines: [(guest) => guest.print('handler', guest.wait(guest.fork(() => (guest.sleep(1), 5))))],
      main(guest) {
        const set = guest.ints(setOf(Signal.SIGUSR1));
        guest.handle(Signal.SIGUSR1, 0);
        guest.call('sigprocmask', 0, set, 0);
        guest.call('kill', 0, Signal.SIGUSR1);
        guest.print('blocked');
        guest.call('sigprocmask', 1, set, 0);
        guest.print('unblocked');
      },
    });
    expect(lines).toEqual(['blocked', 'handler 5', 'unblocked']);
  });

  it.each([
    [0, 'EINTR'],
    [ActionFlag.restart, 'late'],
  ])('interrupt a read, which restarts only with SA_RESTART (flags %i)', (flags, result) => {
    const { lines } = run({
      routines: [() => undefined],
      main(guest) {
        const [input, output] = pipe(guest);
        guest.fork(() => (guest.sleep(100), guest.write(output, 'late')));
        guest.handle(Signal.SIGALRM, 0, flags);
        alarmIn(guest, 10);
        guest.print(guest.read(input));
      },
    });
    expect(lines).toEqual([result]);
  });

  it('end a process that has no handler', { tags: 'slow' }, () => {
    const { lines } = run((guest) => {
      for (const signal of [Signal.SIGTERM, Signal.SIGKILL]) {
        const child = guest.fork(() => guest.sleep(1000));
        guest.call('kill', child, signal);
        guest.print(guest.wait(child));
      }
      const [input, output] = pipe(guest);
      guest.call('close', input);
      guest.print(guest.wait(guest.fork(() => guest.write(output, 'x'))));
    });
    expect(lines).toEqual(['143', '137', '141']);
  });
});

describe('scheduling', () => {
  it('charges virtual time for computing, so a timer ends a busy loop', () => {
    const { lines } = run({
      routines: [(guest) => guest.store(Variable.global, 1)],
      main(guest) {
        const startMs = guest.nowMs();
        guest.handle(Signal.SIGALRM, 0);
        alarmIn(guest, 200);
        while (guest.load(Variable.global) === 0) guest.compute(5000);
        guest.print(guest.nowMs() - startMs);
      },
    });
    expect(Number(lines[0])).toBeGreaterThanOrEqual(200);
    expect(Number(lines[0])).toBeLessThan(300);
  });

  it(
    'interleaves processes as the seed says, whatever ran in the same memory before',
    { tags: 'slow' },
    () => {
      const engine = scriptedEngine({ race });
      const runSeeds = () =>
        Array.from({ length: 12 }, (_, seed) =>
          runPrograms(engine, ['race'], { request: { seed: String(seed) } }),
        );
      const [first, second] = [runSeeds(), runSeeds()];
      expect(second.map(({ trace }) => trace.digestText)).toEqual(first.map(({ trace }) => trace.digestText));
      const totals = first.map(({ lines }) => Number(lines[0]));
      expect(Math.min(...totals)).toBeLessThan(40);
      expect(new Set(totals).size).toBeGreaterThan(1);
    },
  );

  it('reuses one instance for all runs, also if the program is still running at the end', () => {
    const engine = scriptedEngine({ main: (guest) => guest.sleep(1e9) });
    for (let i = 0; i < 3; i++) runPrograms(engine, ['main']);
    expect(engine.instances).toBe(1);
  });

  it('tells a program when its saved call stack is large', { tags: 'slow' }, () => {
    const { lines } = run((guest) => {
      guest.print(guest.call('is_stack_low'));
      // Each result is a word in the saved stack of a script.
      for (let i = 0; i < 50_000; i++) guest.load(0);
      guest.print(guest.call('is_stack_low'));
    });
    expect(lines).toEqual(['0', '1']);
  });

  it('never returns the same microsecond twice', () => {
    const { lines } = run((guest) => guest.print(guest.nowMs() < guest.nowMs()));
    expect(lines).toEqual(['true']);
  });
});

describe('failures', () => {
  it('report a call that is not simulated by its name', () => {
    const { info, exits } = run((guest) => guest.call('__syscall_mknodat'));
    expect(undecidedIn(info.verdict)).toMatchObject([
      { id: 'process/fully-simulated', fields: { machine: 'main', program: 'main', feature: 'mknodat()' } },
    ]);
    expect(exits).toMatchObject([{ code: 128 + Signal.SIGSYS }]);
  });

  it('report a crash, which ends only its process', () => {
    const { violations, lines } = run((guest) =>
      guest.print(guest.wait(guest.fork(() => guest.load(2 ** 30)))),
    );
    expect(violations).toMatchObject([{ id: 'process/no-failure', messageId: 'posix/crashed' }]);
    expect(lines).toEqual(['139']);
  });

  it('give ENOMEM and a warning when the memory is exhausted', () => {
    const { lines, info } = run((guest) => guest.print(named(guest.call('grow_heap', 2 ** 31 - 4096))));
    expect(lines).toEqual(['ENOMEM']);
    expect(info.warnings).toMatchObject([{ messageId: 'posix/out-of-memory' }]);
  });
});

describe('the shell', () => {
  it('parses quotes and redirections', () => {
    expect(parseCommand(String.raw`exec "/a b"/c 'd"'e\ f "" x2 <in 2>>"l\"og" 2>&1 `)).toEqual({
      words: ['/a b/c', 'd"e f', '', 'x2'],
      redirections: [
        { fd: 0, operator: '<', target: 'in' },
        { fd: 2, operator: '>>', target: 'l"og' },
        { fd: 2, operator: '>&', target: '1' },
      ],
    });
  });

  it.each(['a | b', 'a && b', 'a $HOME', 'a "$HOME"', 'a *', 'a "b', ''])('refuses %j', (text) => {
    expect(parseCommand(text)).toBeNull();
  });
});
