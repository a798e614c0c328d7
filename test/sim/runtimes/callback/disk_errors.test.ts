/** The disk errors and full disks of callback programs. */
import { describe, expect, it } from 'vitest';
import {
  callback,
  type Machine,
  type Nemesis,
  type Program,
  type Scenario,
} from '../../../../sim/api/browser.ts';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { DiskFaultSettings } from '../../../../sim/world/disk/faults.ts';
import { withoutBaseline } from '../../run/support.ts';

function run(program: (machine: Machine) => Program | void, more: Scenario, count = 1, seed = 1) {
  const app = callback((machine) => program(machine) ?? {}, { count, sharesVariables: true });
  const given = { machines: { app }, ...withoutBaseline, durationMs: 3000, recoveryMs: 0, ...more };
  return runScenario({ scenario: completeScenario(given, import.meta.filename), seed: String(seed) }).info;
}

/** Breaks the disk from 100 ms to 200 ms. */
const failing = (settings: DiskFaultSettings, restarts = false): Scenario => ({
  *nemesis(nemesis: Nemesis) {
    yield* nemesis.sleep(100);
    nemesis.diskFaults(1, settings);
    if (restarts) yield* nemesis.bounce(1, 1);
    yield* nemesis.sleep(100);
    nemesis.diskFaults(1, {});
  },
});

const eio = { writeErrorPer10k: 10_000 };
const full = { fullAtBytes: 0 };
const idsOf = ({ verdict }: ReturnType<typeof run>): string[] => verdict.violations.map(({ id }) => id);

describe('a failed write', () => {
  it('leaves no gap and no stale read, and ends with the sync that reports it', () => {
    const seen: unknown[] = [];
    run(({ disk, after }) => {
      disk.append('log', 'a');
      after(150, () => disk.append('log', 'b'));
      after(250, () => {
        disk.append('log', 'c');
        try {
          seen.push(disk.readText('log'));
        } catch (error) {
          seen.push((error as { code: string }).code);
        }
        disk.sync('log', (error) => {
          disk.append('log', 'd');
          disk.sync('log', (next) => seen.push(error, next, disk.readText('log')));
        });
      });
    }, failing(eio));
    expect(seen).toEqual(['EIO', 'EIO', null, 'ad']);
  });

  it.each([
    ['EIO', eio, Error, []],
    ['EIO', eio, TypeError, ['process/no-failure']],
    ['ENOSPC', full, Error, ['process/no-failure']],
  ])('with %s (%o) that escapes as %o violates %j', (code, settings, Thrown, ids) => {
    const codes: unknown[] = [];
    const info = run(({ disk, after }) => {
      after(130, () => {
        disk.write('a', 'a');
        // The report may come long after the write.
        after(1500, () =>
          disk.sync('a', (error) => {
            if (error !== null) throw (codes.push(error), new Thrown(error));
          }),
        );
      });
    }, failing(settings));
    expect([codes, idsOf(info)]).toEqual([[code], ids]);
  });
});

describe('a boot', () => {
  it.each([
    ['EIO', { readError: true }, []],
    ['ENOSPC', full, []],
    ['no error', { bytesPerSecond: 1e6 }, ['process/no-failure']],
  ])('that throws after %s (%o) violates %j', (_, settings, ids) => {
    let boots = 0;
    const info = run(
      ({ disk }) => {
        disk.write(`file${++boots}`, 'a');
        disk.read(`file${boots}`);
        if (boots === 2) throw new Error('cannot start');
      },
      failing(settings, true),
    );
    expect([boots, idsOf(info)]).toEqual([3, ids]);
  });
});

it.each([1, 3])(
  'the default nemesis fails the disks of %i machines, also at boot',
  { tags: 'slow' },
  (count) => {
    const seen = new Set<string>();
    const program = ({ disk, after }: Machine): void => {
      const save = (stage: string): void => {
        disk.write('next', 'a');
        disk.sync('next', (error) => {
          if (error === null) disk.rename('next', 'state');
          else seen.add(`${error} ${stage}`);
          after(100, () => save('at work'));
        });
      };
      try {
        disk.read('state');
      } catch {
        seen.add('read error at boot');
      }
      save('at boot');
    };
    const wanted = ['read error at boot', 'ENOSPC at boot', 'EIO at work', 'ENOSPC at work'];
    for (let seed = 1; seed <= 50 && !wanted.every((each) => seen.has(each)); seed++)
      expect(idsOf(run(program, { durationMs: 10_000 }, count, seed))).toEqual([]);
    expect([...seen]).toEqual(expect.arrayContaining(wanted));
  },
);
