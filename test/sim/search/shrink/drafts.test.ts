/** Candidates run as drafts within one budget, and only a verified run is reported. */
import { describe, expect, it } from 'vitest';
import {
  callback,
  type Nemesis,
  none,
  replay,
  run,
  type Scenario,
  type Script,
  unique,
} from '../../../../sim/api/library.ts';
import type { ScheduledFault } from '../../../../sim/faults/schedule.ts';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { budgetFor, workOf } from '../../../../sim/search/budget.ts';
import { type RunCase, Replays } from '../../../../sim/search/replays.ts';
import { shrink } from '../../../../sim/search/shrink/shrink.ts';
import type { RunFile } from '../../../../sim/trace/codec.ts';
import type { Fingerprint } from '../../../../sim/trace/fingerprint.ts';

/** Needs `lagMs` after a restart. With the bug, its third start logs `broken`, and it never works again. */
const worker = ({ hasBug = true, lagMs = 0 } = {}) =>
  callback(
    ({ disk, after, log }) => {
      const starts = Number(disk.readText('starts')) + 1;
      disk.write('starts', String(starts));
      disk.sync('starts', () => undefined);
      let waitMs = starts > 1 ? lagMs : 0;
      const work = (): void => {
        if ((waitMs -= 500) < 0) log('worked');
        after(500, work);
      };
      if (hasBug && starts > 2) log('broken');
      else work();
      return {};
    },
    { count: 1 },
  );

/** Only the two crashes matter. */
function* nemesis(faults: Nemesis): Script {
  for (let i = 0; i < 8; i++) {
    yield* faults.sleep(1000);
    faults.pause(1);
    yield* faults.sleep(1000);
    faults.resume(1);
  }
  for (let i = 0; i < 2; i++) {
    yield* faults.sleep(1000);
    yield* faults.bounce(1, 200);
  }
}

const base = { machines: { app: worker() }, nemesis };
const neverBroken: Scenario = { check: ({ logs }) => none(logs('broken')) };
const worksAgain: Scenario = {
  eventually: { works: ({ logs, healedNs }) => logs('worked').some(({ atMs }) => atMs * 1e6 > healedNs) },
};

/** Shrinks with the default budget. Also returns each run that was made, and each that was published. */
function shrunk(given: Scenario, faultSchedule?: ScheduledFault[]) {
  const scenario = completeScenario({ ...base, ...given }, 'a.ts');
  const request = { scenario, seed: '1', ...(faultSchedule && { faultSchedule }) };
  const runs: { runCase: RunCase; file: RunFile }[] = [];
  const published: RunFile[] = [];
  class Logged extends Replays {
    override run(runCase: RunCase) {
      const result = super.run(runCase);
      runs.push({ runCase, file: result.file ?? expect.unreachable() });
      return result;
    }
  }
  const replays = new Logged(request, runScenario(request));
  const result = shrink(request, { replays, onShrunk: (file) => published.push(file) });
  const drafts = runs.filter(({ runCase }) => runCase.draftRecoveryMs !== undefined).map(({ file }) => file);
  return { ...result, runs, drafts, published, kinds: result.after.faultSchedule.map(({ kind }) => kind) };
}

/** Shrinks the script's faults as if the default nemesis had drawn them. */
function shrunkWithoutScript(given: Scenario) {
  const { info } = runScenario({ scenario: completeScenario({ ...base, ...given }, 'a.ts'), seed: '1' });
  return shrunk({ ...given, nemesis: {} }, [...info.faultSchedule]);
}

const crashesIn = (kinds: string[]): number => kinds.filter((kind) => kind === 'crash').length;

describe('none', () => {
  it('of a whole topic moves to the start, in drafts that are never published', { tags: 'slow' }, () => {
    const { violation, kinds, runs, drafts, published } = shrunkWithoutScript(neverBroken);
    expect(violation.atNs).toBeLessThan(3e9);
    expect(kinds.slice(0, 3)).toEqual(['crash', 'restart', 'crash']);
    expect(drafts.length).toBeGreaterThan(runs.length / 2);
    expect(published).not.toEqual([]);
    for (const { trace } of published) expect(drafts.some((each) => each.trace === trace)).toBe(false);
  });

  it('of a filtered list keeps its time, even if the filter kept every line', { tags: 'slow' }, () => {
    const { kept, after } = shrunkWithoutScript({
      check: ({ logs }) => none(logs('broken').filter(() => true)),
    });
    expect(kept).toContain('time');
    expect(after.durationMs).toBe(20_000);
  });
});

describe('a hang', () => {
  it('waits out the whole deadline only in the runs that verify it', { tags: 'slow' }, () => {
    const { drafts, file, kinds } = shrunk(worksAgain);
    expect(crashesIn(kinds)).toBe(2);
    const hung = drafts.filter(({ info }) => !info.verdict.passed);
    expect(hung.length).toBeGreaterThan(1);
    for (const { info } of hung) expect(info.summary.virtualNs).toBeLessThan(file.info.summary.virtualNs / 2);
  });

  it('is not mistaken for a recovery that is too slow for a draft', { tags: 'slow' }, () => {
    const { drafts, kinds, published } = shrunk({
      ...worksAgain,
      machines: { app: worker({ lagMs: 30_000 }) },
    });
    expect(drafts.some(({ info }) => info.summary.crashes === 1 && !info.verdict.passed)).toBe(true);
    expect(kinds).toEqual(['crash', 'restart', 'crash', 'restart']);
    for (const { info } of published) expect(info.summary.crashes).toBe(2);
  });
});

describe('a fault that only hands the work to another copy', () => {
  /** Machine 1 is active until it is paused, and machine 2 afterwards. A crash breaks the active one. */
  const pair = callback(
    ({ number, disk, after, log, send }) => {
      if (disk.readText('active') !== null) log('broken');
      let beats = 0;
      const lead = (): void => {
        disk.write('active', 'x');
        send(3 - number, 'beat');
        after(100, lead);
      };
      const watch = (seen: number): unknown => after(1000, () => (beats > seen ? watch(beats) : lead()));
      if (number === 1) lead();
      else watch(0);
      return { onMessage: () => void beats++ };
    },
    { count: 2 },
  );
  const schedule: ScheduledFault[] = [
    { atNs: 2e9, kind: 'pause', member: 1 },
    { atNs: 6e9, kind: 'kill', member: 2 },
    { atNs: 6.1e9, kind: 'restart', member: 2 },
  ];
  const machines = { app: { ...pair, hasRoles: false } };

  it('is removed', { tags: 'slow' }, () => {
    const { after, kinds } = shrunk({ ...neverBroken, machines, nemesis: {} }, schedule);
    expect(kinds).not.toContain('pause');
    expect(after.faultSchedule[0]).toMatchObject({ kind: 'kill', member: 1 });
  });

  it('stays under a script, which may spare that copy', { tags: 'slow' }, () => {
    const always: Scenario['always'] = { works: ({ logs }) => none(logs('broken')) };
    expect(shrunk({ always, machines }, schedule).kinds).toContain('pause');
  });
});

it(
  'triggers a fault by the cited line, instead of keeping the fault that made it land there',
  { tags: 'slow' },
  () => {
    const app = callback(
      ({ disk, after, log }) => {
        const charge = (): void => {
          const invoice = Number(disk.readText('charged')) + 1;
          log('charged', { invoice });
          after(2, () => disk.write('charged', String(invoice)));
          after(700, charge);
        };
        charge();
        return {};
      },
      { count: 1 },
    );
    const { after, kinds } = shrunk(
      { machines: { app }, nemesis: {}, check: ({ logs }) => unique(logs('charged'), 'invoice') },
      [
        { atNs: 3e9, kind: 'pause', member: 1 },
        { atNs: 5.3e9, kind: 'resume', member: 1 },
        { atNs: 5.301e9, kind: 'kill', member: 1 },
        { atNs: 5.5e9, kind: 'restart', member: 1 },
      ],
    );
    expect(kinds).not.toContain('pause');
    expect(after.faultSchedule[0]).toMatchObject({ kind: 'kill', trigger: { kind: 'log' } });
  },
);

it('spends little on simplifying an expensive run, once its faults are minimal', { tags: 'slow' }, () => {
  const busy = callback(({ after }) => {
    const tick = (): unknown => after(0.3, tick);
    return (tick(), {});
  });
  const { runs, replays, exhausted, areFaultsMinimal } = shrunkWithoutScript({
    ...neverBroken,
    machines: { app: worker(), busy },
  });
  expect({ exhausted, areFaultsMinimal }).toEqual({ exhausted: false, areFaultsMinimal: true });
  const work = runs.reduce((sum, { file }) => sum + workOf(file), 0);
  expect(work).toBeLessThan(budgetFor('removingFaults', replays.original) / 4);
});

it('replays a result on another scenario, such as the fixed one', () => {
  const failed = run({ ...base, ...neverBroken });
  expect(replay(failed).violations).toHaveLength(1);
  const fixed = { ...base, ...neverBroken, machines: { app: worker({ hasBug: false }) } };
  expect(replay(failed, fixed).violations).toEqual([]);
});

it("estimates the same work wherever a program's project is", () => {
  const scenario = completeScenario({ ...base, ...neverBroken }, 'a.ts');
  const { info, trace } = runScenario({ scenario, seed: '1' });
  const lanes = info.lanes.map((lane) => ({ ...lane, kind: 'machine' as const }));
  const workWith = (fingerprint: Fingerprint) => workOf({ info: { ...info, lanes, fingerprint }, trace });
  expect(workWith({ '..': 'directory', '../package.json': 'missing' })).toBe(workWith({}));
  expect(workWith({ 'app.js': '3f2a9c01be77' })).toBeGreaterThan(workWith({}));
});
