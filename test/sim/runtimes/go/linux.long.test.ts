/** Runs the experiments of testdata/linux, which use golang.org/x/sys/unix from the Go module proxy. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { Nemesis } from '../../../../sim/faults/nemesis.ts';
import { processes } from '../../../../sim/run/scenario/deployment.ts';
import { folderWith, hasGo, linuxFolder, linuxProbe, simulated } from './support.ts';
import { undecidedIn } from '../../run/support.ts';

const linesOf = ({ state }: ReturnType<typeof simulated>): string[] => state.logs().map(({ text }) => text);
const alone = (command: string) => simulated({ machines: { app: linuxProbe(command) } });

describe.runIf(hasGo && process.platform === 'linux')('the simulator agrees with Linux', () => {
  it.each(['calls', 'mappings'])('about %s', (command) => {
    const [program, cwd] = [join(folderWith({}), 'linux'), folderWith({})];
    execFileSync('go', ['build', '-buildvcs=false', '-o', program], { cwd: linuxFolder });
    const real = execFileSync(program, [command], { cwd, encoding: 'utf8' });
    const run = alone(command);
    expect([linesOf(run), run.violations]).toEqual([real.trimEnd().split('\n'), []]);
  });
});

it.runIf(hasGo)('a system call that is not simulated is named, with the line of the program', () => {
  expect(undecidedIn(alone('unknown').info.verdict)).toMatchObject([
    {
      id: 'process/fully-simulated',
      fields: { feature: 'the system call epoll_create1' },
      location: { file: 'example.com/linux/calls.go' },
    },
  ]);
});

it.runIf(hasGo)('O_DIRECT refuses unaligned transfers, as ext4 does', () => {
  expect(linesOf(alone('direct'))).toEqual([`<nil>${' invalid argument'.repeat(3)}`]);
});

it.runIf(hasGo)('a directory is not listed in order', () => {
  expect(linesOf(alone('listing'))).toEqual(['20 false']);
});

describe.runIf(hasGo)('a writable mapping', () => {
  const unsyncedBytes = 8 * 4096;

  /** Returns the three synced bytes, and the number of unsynced ones, that the next process finds. */
  function survivorsOf(fault: (nemesis: Nemesis) => void, seed = '1', command = 'pages'): number[] {
    const run = simulated(
      {
        machines: { app: linuxProbe(command) },
        *nemesis(nemesis) {
          yield* nemesis.sleep(1000);
          fault(nemesis);
          nemesis.restart('app');
        },
      },
      { seed },
    );
    return linesOf(run)[1]?.split(' ').map(Number) ?? [];
  }

  it('keeps all stores through a kill', () => {
    expect(survivorsOf((nemesis) => nemesis.kill('app'))).toEqual([1, 1, 1, unsyncedBytes]);
  });

  it.each([
    ['drop', 0],
    ['keep', unsyncedBytes],
  ] as const)('keeps the synced stores through a power loss in the mode %s', (mode, kept) => {
    expect(survivorsOf((nemesis) => nemesis.crash('app', mode))).toEqual([1, 1, 1, kept]);
  });

  it('loses the unsynced stores of a killed process in a later power loss', () => {
    const survivors = survivorsOf((nemesis) => {
      nemesis.kill('app');
      nemesis.crash('app', 'drop');
    });
    expect(survivors).toEqual([1, 1, 1, 0]);
  });

  it('keeps a synced store that an unsynced write or truncation replaces, and all that sync(2) covers', () => {
    expect(survivorsOf((nemesis) => nemesis.crash('app', 'drop'), '1', 'replaced')).toEqual([1, 1, 3]);
  });

  it('loses a write outside the pages of msync and of O_DSYNC', () => {
    expect(survivorsOf((nemesis) => nemesis.crash('app', 'drop'), '1', 'ranges')).toEqual([0, 1, 1]);
  });

  it('can be torn by a power loss', () => {
    const results = ['1', '2', '3', '4'].map((seed) =>
      survivorsOf((nemesis) => nemesis.crash('app', 'tear'), seed),
    );
    for (const each of results) expect(each.slice(0, 3)).toEqual([1, 1, 1]);
    expect(results.some(([, , , kept = 0]) => kept > 0 && kept < unsyncedBytes)).toBe(true);
  });

  it('is shared between processes', () => {
    const app = processes({ a: linuxProbe('share 0'), b: linuxProbe('share 1') });
    expect(linesOf(simulated({ machines: { app } }))).toEqual(['[1 1]', '[1 1]']);
  });

  it('that outgrows its window is not blamed on the program', () => {
    expect(undecidedIn(alone('append').info.verdict)).toMatchObject([{ messageId: 'go/mapping-full' }]);
  });
});
