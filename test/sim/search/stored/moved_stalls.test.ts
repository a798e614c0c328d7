/** A stored or exported stall still guards after its line is gone. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { loader } from '../../../../cli/shared/run_selection.ts';
import { type Nemesis, none, type Scenario } from '../../../../sim/api/library.ts';
import type { Runtime } from '../../../../sim/run/machines/process.ts';
import type { Service } from '../../../../sim/run/scenario/service.ts';
import { findMissedStalls, withStallsAnywhere } from '../../../../sim/search/stored/moved_stalls.ts';
import { failuresPathOf } from '../../../../sim/testing/failures_file.ts';
import { runSimTest } from '../../../../sim/testing/running_test.ts';
import type { RunInfo } from '../../../../sim/trace/run_info.ts';
import { lineIdOf } from '../../../../sim/world/preemption.ts';
import { hideFailureNotices } from '../../testing/quiet_notices.ts';

hideFailureNotices();

/** A program that passes these lines every 100 ms, and crashes if it stalls at `racyLine`. */
function program(lines: readonly number[], racyLine?: number): Scenario {
  const runtime: Runtime = {
    name: 'stalled',
    start(host) {
      host.machine.isPreemptible = true;
      const visit = (): void => {
        for (const line of lines) {
          const name = `example.com/main.go:${line}`;
          const site = { name, scope: 'main.go:main', id: lineIdOf(name) };
          if (!host.machine.preemption?.drawStall(site, host.world.scheduler.nowNs)) continue;
          host.world.stalledLines.add(name);
          if (line === racyLine) throw new Error('the race');
        }
        host.setTimer(1e8, visit);
      };
      visit();
      return {};
    },
  };
  const app: Service = { kind: 'stalled', members: 1, create: ({ spawn }) => ({ state: spawn(runtime) }) };
  return {
    machines: { app },
    nemesis: { faults: ['preemption'] },
    durationMs: 1000,
    recoveryMs: 0,
    check: () => none([]),
  };
}

const fault = { kind: 'preempt', member: 'app', seed: 1, oneIn: 1, stallNs: 1e6, forNs: 1e9 };
const lines = ['main.go:20'];

/** Runs a test with a stall at line 20, and returns what it prints. */
async function outputOf(form: string, scenario: Scenario): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-stalls-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'race.test.ts');
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  function* nemesis(faults: Nemesis) {
    faults.preempt('app', { lines });
    yield* faults.sleep(900);
  }
  const options = { jobs: 1, shrinkAttempts: 0 };
  if (form === 'exported') {
    const name = 'race, with the faults of seed 1';
    await runSimTest(loader, name, { ...options, seeds: 1 }, { ...scenario, nemesis }, path);
  } else {
    const entry = { violation: 'process/no-failure', seed: '1', steps: [{ inject: { ...fault, lines } }] };
    mkdirSync(join(folder, 'testdata'));
    writeFileSync(failuresPathOf(path), JSON.stringify({ race: [entry] }));
    // The script stalls a harmless line, so only the stored failure can find the race.
    const quiet = { ...scenario, nemesis: elsewhere };
    await runSimTest(loader, 'race', { ...options, seeds: 0 }, quiet, path);
  }
  return write.mock.calls
    .map(([text]) => String(text))
    .join('')
    .replaceAll(/\n +/g, ' ');
}

function* elsewhere(nemesis: Nemesis) {
  nemesis.preempt('app', { lines: ['main.go:10'] });
  yield* nemesis.sleep(900);
}

describe.each(['stored', 'exported'])('a stall that was %s', { tags: 'slow' }, (form) => {
  it('finds a race that has moved to another line', async () => {
    await expect(outputOf(form, program([10, 21], 21))).rejects.toThrow(/^(?=[^]*the race)(?=[^]*recurred)/);
  });

  it('passes a fixed program, and says that its line is gone', async () => {
    const output = await outputOf(form, program([10, 21]));
    expect(output).toContain('no goroutine stalled at main.go:20');
    expect(output).not.toContain('exercised');
  });

  it('stays at the line that a script has chosen, while it stalls there', async () => {
    expect(await outputOf(form, program([10, 20, 21], 21))).not.toContain('no goroutine stalled');
  });
});

describe('the stalls of Go tests', () => {
  const stall = { test: 'TestA', line: 'a_test.go:5', visit: 1, stallNs: 5e6 };
  const listed = { ...fault, oneIn: 100, stallNs: 5e6, decays: true, stalls: [stall] };
  const runWith = (changes: object) =>
    ({ testStalls: { count: 1, longestNs: 5e6, list: [{ ...stall, ...changes }] } }) as unknown as RunInfo;

  it('are matched by their point, or else by their line', () => {
    const moved = runWith({ line: 'a_test.go:6', point: 'a_test.go:TestA#1' });
    expect(findMissedStalls([listed], runWith({}))).toEqual([]);
    expect(findMissedStalls([listed], moved)).toEqual(['a_test.go:5']);
    const withPoint = { ...listed, stalls: [{ ...stall, point: 'a_test.go:TestA#1' }] };
    expect(findMissedStalls([withPoint], moved)).toEqual([]);
  });

  it('spare timeouts at other lines, and are never shorter than the stored one', () => {
    const expected = { ...fault, seed: 7, stallNs: 1e7, forNs: 5e9, decays: true, sparesTimeouts: true };
    expect(withStallsAnywhere(listed, 7)).toEqual(expected);
  });
});
