import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { constant } from 'fast-check';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { loader } from '../../../cli/shared/run_selection.ts';
import { callback, none, type Scenario } from '../../../sim/api/library.ts';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { replayFailure, type StoredFailure } from '../../../sim/search/neighbourhood.ts';
import { failuresPathOf, readFailures } from '../../../sim/testing/failures_file.ts';
import type { SimTestOptions } from '../../../sim/testing/options.ts';
import { runSimTest } from '../../../sim/testing/running_test.ts';
import { simTestOf } from '../../../sim/testing/sim_test.ts';
import type { RunInfo } from '../../../sim/trace/run_info.ts';
import { scenarioOf } from '../runtimes/node/project.ts';
import { hideFailureNotices } from './quiet_notices.ts';

hideFailureNotices();

interface Edits {
  readonly isFixed?: boolean;
  readonly name?: string;
  readonly count?: number;
  /** The machines that charge. */
  readonly active?: readonly number[];
  readonly startMs?: number;
  readonly topic?: string;
}

/** A worker that is killed between a charge and its record charges again. The default nemesis finds that. */
function billing(edits: Edits = {}): Scenario {
  const {
    isFixed = false,
    name = 'worker',
    count = 3,
    active = [1, 2, 3],
    startMs = 200,
    topic = 'charged',
  } = edits;
  const worker = callback(
    ({ number, disk, log, after }) => {
      if (disk.readText('state') === 'charging' && !isFixed) log('duplicate');
      const charge = (): void => {
        disk.write('state', 'charging');
        log(`${topic} invoice 7`);
        disk.write('state', 'idle');
        after(130, charge);
      };
      disk.write('state', 'idle');
      if (active.includes(number)) after(startMs, charge);
      return {};
    },
    { count },
  );
  return {
    durationMs: 4000,
    recoveryMs: 100,
    machines: { [name]: worker },
    nemesis: { faults: ['kill'] },
    check: ({ logs }) => (logs(topic), none(logs('duplicate'))),
  };
}

const killAfterCharge: StoredFailure = {
  violation: 'scenario/check',
  seed: '1',
  steps: [
    { until: { machine: 'worker-2', kind: 'log', text: 'charged' } },
    { inject: { kind: 'kill', member: 'worker-2' } },
    { sleepMs: 50 },
    { inject: { kind: 'restart', member: 'worker-2' } },
  ],
};

let folder = '';
const testPath = (): string => join(folder, 'billing.test.ts');
const entries = (test = 'billing') => readFailures(failuresPathOf(testPath())).get(test) ?? [];
const runTest = (given: Scenario, options: SimTestOptions): Promise<string> =>
  runSimTest(loader, 'billing', { jobs: 1, ...options }, given, testPath()).then(({ summary }) => summary);

function store(...stored: unknown[]): void {
  mkdirSync(join(folder, 'testdata'), { recursive: true });
  writeFileSync(failuresPathOf(testPath()), JSON.stringify({ billing: stored }));
}

/** Runs the stored failures of a test that passes, and returns what it prints. */
async function outputOf(given: Scenario): Promise<string> {
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  await runTest(given, { seeds: 0 });
  return write.mock.calls.map(([text]) => String(text)).join('');
}

const replay = (given: Scenario, stored = killAfterCharge) =>
  replayFailure({ scenario: completeScenario(given, testPath()), seed: '1' }, stored, {
    isFailure: ({ verdict }) => verdict.violations.length > 0,
  });

/** A script that injects a fault which never meets the bug. */
const harmless: Pick<Scenario, 'nemesis'> = {
  *nemesis(nemesis) {
    yield* nemesis.bounce(1, 10);
  },
};

beforeEach(() => void (folder = mkdtempSync(join(tmpdir(), 'detcd-stored-'))));
afterEach(() => {
  rmSync(folder, { recursive: true });
  vi.restoreAllMocks();
});

describe('a new failure', () => {
  it('points to more shrinking only if a fault may be needless', { tags: 'slow' }, async () => {
    const messageOf = (options: SimTestOptions) =>
      runTest(billing(), { seeds: 20, singleFaults: 0, from: 3, ...options }).catch(String);
    expect(await messageOf({ shrinkAttempts: 0 })).toMatch(/shrink +npx detcd shrink \S+/);
    expect(await messageOf({})).not.toContain('npx detcd shrink');
  });

  it('shows progress while it is replayed later, also in the middle of a run', { tags: 'slow' }, async () => {
    store(killAfterCharge);
    const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
    let nowMs = 0;
    vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 40_000));
    await outputOf(billing({ isFixed: true }));
    const lines = write.mock.calls.map(([text]) => String(text));
    expect(lines).toContain('RUNS    billing: seed 1\n');
    expect(lines.filter((line) => line.includes('stored failure of seed 1, run 2')).length).toBeGreaterThan(
      1,
    );
  });

  it('is stored as a few steps with names and anchors', { tags: 'slow' }, async () => {
    await expect(runTest(billing(), { seeds: 20, singleFaults: 0, from: 3 })).rejects.toThrow(
      /Shrunk to 1 of \d+ faults/,
    );
    const [stored, ...others] = entries() as StoredFailure[];
    expect(others).toEqual([]);
    expect(stored).toMatchObject({
      violation: 'scenario/check',
      message: expect.stringContaining('duplicate'),
    });
    expect(stored?.steps.length).toBeLessThan(12);
    expect(stored?.steps).toContainEqual({
      inject: { kind: 'kill', member: expect.stringMatching(/^worker-/) },
    });
    expect(stored?.steps).toContainEqual({
      until: expect.objectContaining({ machine: expect.any(String) }),
    });
    expect(readFileSync(failuresPathOf(testPath()), 'utf8')).toMatch(
      /^ {8}\{ "inject": \{ "kind": "kill".* \},?$/m,
    );
    expect(replay(billing(), stored)).toMatchObject({ runs: 1, failing: { seed: stored?.seed } });
  });

  it('is stored once, however often it recurs', { tags: 'slow' }, async () => {
    await expect(runTest(billing(), { seeds: 20, shrinkAttempts: 1 })).rejects.toThrow('scenario/check');
    const before = entries();
    await expect(runTest(billing(), { seeds: 20, shrinkAttempts: 1 })).rejects.toThrow('scenario/check');
    await expect(runTest({ ...billing(), ...harmless }, { seeds: 0 })).rejects.toThrow('recurred');
    expect(entries()).toEqual(before);
  });

  it('is added even if a fixed bug has the same seed and property', { tags: 'slow' }, async () => {
    const fixed = {
      ...killAfterCharge,
      seed: '2',
      steps: [{ inject: { kind: 'kill', member: 'worker-1' } }],
    };
    store(fixed);
    const script: Scenario['nemesis'] = function* (nemesis) {
      yield* nemesis.untilLog('charged');
      for (const each of nemesis.members) nemesis.kill(each);
    };
    await expect(runTest({ ...billing(), nemesis: script }, { seeds: 0 })).rejects.toThrow('scenario/check');
    expect(entries()).toMatchObject([fixed, { seed: '2', violation: 'scenario/check' }]);
  });

  it('keeps its fault schedule until it is shrunk, and that is replayed too', { tags: 'slow' }, async () => {
    await expect(runTest(billing(), { seeds: 20, shrinkAttempts: 0 })).rejects.toThrow('scenario/check');
    expect(entries()).toMatchObject([{ faults: expect.any(Array) }]);
    expect(await outputOf(billing({ isFixed: true }))).toMatch(
      /stored failure of seed 1f\d+: exercised in 9 runs/,
    );
    await expect(runTest({ ...billing({ startMs: 237 }), ...harmless }, { seeds: 0 })).rejects.toThrow(
      'recurred',
    );
    expect(entries()).toMatchObject([{ steps: expect.any(Array) }]);
  });

  it.each([0, 50])('quotes no credential (%i attempts)', async (shrinkAttempts) => {
    const scenario: Scenario = {
      durationMs: 2000,
      machines: {
        store: callback(({ log, after }) => (after(500, () => log('login password=hunter22')), {}), {
          count: 1,
        }),
      },
      *nemesis(nemesis) {
        yield* nemesis.untilLog('login');
        nemesis.kill(1);
      },
      check: ({ logs }) => none(logs('login').slice(1)),
    };
    await expect(runTest(scenario, { seeds: 1, shrinkAttempts })).rejects.toThrow('scenario/check');
    expect(JSON.stringify(entries())).toContain('"text":"login"');
    expect(JSON.stringify(entries())).not.toContain('hunter22');
  });

  it.each([0, 50])(
    'quotes no credential in a path, and is valid JSON (%i attempts)',
    async (shrinkAttempts) => {
      const writer = callback(
        ({ disk, log, after }) => (
          log('boot'),
          after(500, () => disk.write('token=Hunterhunter22', 'x')),
          {}
        ),
        { count: 1 },
      );
      const scenario: Scenario = {
        durationMs: 2000,
        machines: { writer },
        *nemesis(nemesis) {
          yield* nemesis.untilBoundary({ kind: 'write' });
          nemesis.inject({ kind: 'kill', member: 1, process: undefined });
        },
        check: ({ logs }) => none(logs('boot').slice(1)),
      };
      await expect(runTest(scenario, { seeds: 1, shrinkAttempts })).rejects.toThrow('scenario/check');
      expect(JSON.stringify(entries())).toContain('kill');
      expect(JSON.stringify(entries())).not.toContain('Hunter');
    },
  );

  it(
    'is stored under the names of its suites, even one like an inherited property',
    { tags: 'slow' },
    async () => {
      const runIn = (fullName: string, given: Scenario): Promise<void> =>
        new Promise((resolve) => {
          const simTest = simTestOf(loader, 'vitest', (_, __, body) => resolve(body(testPath(), fullName)));
          simTest('works', { seeds: 20, shrinkAttempts: 0, jobs: 1 }, given);
        });
      await expect(runIn('constructor', billing())).rejects.toThrow('scenario/check');
      await runIn('b > works', { ...billing(), ...harmless });
      expect([...readFailures(failuresPathOf(testPath())).keys()]).toEqual(['constructor']);
    },
  );

  it.each([
    ['a test', 'charges once', 1],
    ['a suite', 'old > kept', 1],
    ['neither', 'suite > sibling', 0],
  ])('gets a warning if %s was renamed', async (what, stored, count) => {
    const [kept, sibling] = ['kept', 'sibling'].map((name) => `${name} ${what}`) as [string, string];
    mkdirSync(join(folder, 'testdata'));
    writeFileSync(failuresPathOf(testPath()), JSON.stringify({ [`${stored} ${what}`]: ['1'] }));
    const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
    const given = { ...billing({ isFixed: true }), seeds: 1, jobs: 1 };
    simTestOf(loader, 'vitest', () => undefined)(sibling, given);
    await new Promise((resolve) => {
      simTestOf(loader, 'vitest', (_, __, body) => resolve(body(testPath(), `suite > ${kept}`)))(kept, given);
    });
    expect(write.mock.calls.filter(([text]) => String(text).includes('no test is called'))).toHaveLength(
      count,
    );
  });

  it('has the line of a syntax error in its file reported', () => {
    mkdirSync(join(folder, 'testdata'));
    writeFileSync(failuresPathOf(testPath()), '{\n  "a": []\n  "b": []\n}');
    expect(entries).toThrow('billing.seeds.json:3: expected JSON');
  });
});

describe('a replay', () => {
  it.each<[string, Edits]>([
    ['a later start', { startMs: 1777 }],
    ['fewer machines', { count: 1 }],
    ['a renamed log line', { topic: 'billed' }],
  ])('finds the bug after %s', (_, edits) => {
    expect(replay(billing(edits)).failing).toBeDefined();
  });

  it('lets another machine of the group take the part of the stored one', () => {
    expect(replay(billing({ active: [3] })).failing?.faultSchedule).toContainEqual(
      expect.objectContaining({ kind: 'kill', member: 3 }),
    );
  });

  it.each<NonNullable<Scenario['nemesis']>>([{ exempt: ['worker-3'] }, harmless.nemesis ?? {}])(
    'spares a machine that the nemesis may not target (%#)',
    (nemesis) => {
      expect(replay({ ...billing({ active: [3] }), nemesis })).toMatchObject({ runs: 9 });
    },
  );

  it('repeats the faults of the default nemesis, but not those of a script', { tags: 'slow' }, () => {
    const scenario: Scenario = { ...billing(), check: ({ logs }) => logs('duplicate').length < 3 };
    expect(replay(scenario).failing).toBeDefined();
    expect(replay({ ...scenario, ...harmless }).failing).toBeUndefined();
  });

  it("never makes a script's fault last longer", () => {
    const steps = [
      { inject: { kind: 'pause', member: 'worker-1' } },
      { sleepMs: 400 },
      { inject: { kind: 'resume', member: 'worker-1' } },
    ];
    const lengthsNs = new Set<number>();
    replayFailure(
      { scenario: completeScenario({ ...billing(), ...harmless }, testPath()), seed: '1' },
      { ...killAfterCharge, steps },
      {
        isFailure: ({ faultSchedule: [pause, resume] }) =>
          !lengthsNs.add((resume?.atNs ?? 0) - (pause?.atNs ?? 0)),
      },
    );
    expect([...lengthsNs]).toEqual([400e6]);
  });

  it('does not restart a job that has finished', { tags: 'slow' }, () => {
    const job = scenarioOf(
      { 'worker.cjs': "console.log('done');" },
      {
        durationMs: 2000,
        nemesis: {},
        check: ({ logs }) => none(logs('done').slice(1)),
      },
    );
    const steps = [{ sleepMs: 500 }, ...killAfterCharge.steps.slice(1)];
    const stored = { ...killAfterCharge, steps };
    const isFailure = ({ verdict }: RunInfo): boolean => verdict.violations.length > 0;
    expect(replayFailure({ scenario: job, seed: '1' }, stored, { isFailure, last: 1 })).toEqual({ runs: 1 });
  });

  it('is deterministic', () => {
    const schedules = [1, 2].map(() => replay(billing({ active: [3] })).failing?.faultSchedule);
    expect(schedules[0]).toEqual(schedules[1]);
  });

  it('reports that it exercised a fixed bug, without a warning', { tags: 'slow' }, async () => {
    store(killAfterCharge);
    const output = await outputOf(billing({ isFixed: true }));
    expect(output).toContain('stored failure of seed 1 (scenario/check): exercised in 9 runs');
    expect(output).not.toMatch(/warning|remove|delete/);
  });

  it('does not call a known failure fixed', { tags: 'slow' }, async () => {
    store(killAfterCharge);
    const output = await outputOf({
      ...billing(),
      knownFailures: [{ id: 'scenario/check', reason: 'ticket 7' }],
    });
    expect(output).toContain('exercised in 9 runs, which had only known failures');
  });

  it('warns if a trigger never occurs', { tags: 'slow' }, async () => {
    store(killAfterCharge);
    const output = await outputOf(billing({ isFixed: true, topic: 'billed' }));
    expect(output.replaceAll(/\n +/g, ' ')).toMatch(
      /warning: .*billing\.seeds\.json: stored failure of seed 1 .*worker-2 logs "charged"/,
    );
    expect(output).not.toMatch(/remove|delete/);
  });

  it('names the reason if the faults cannot be injected', { tags: 'slow' }, () => {
    const reasonFor = (given: Scenario, stored?: StoredFailure) =>
      replay(given, stored).unexercised?.messageId;
    const withStep = (step: StoredFailure['steps'][number]) => ({
      ...killAfterCharge,
      steps: [step, ...killAfterCharge.steps],
    });
    const fixed = billing({ isFixed: true });
    expect(reasonFor(billing({ name: 'cache' }))).toBe('stored/no-anchor-machine');
    expect(reasonFor(fixed, withStep({ inject: { kind: 'kill', member: 'cache' } }))).toBe(
      'stored/no-machine',
    );
    expect(reasonFor(fixed, withStep({ until: { machine: 'worker-1', kind: 'wrote' } }))).toBe(
      'stored/invalid-fault',
    );
    expect(reasonFor(fixed, withStep({ inject: { kind: 'flood' } }))).toBe('stored/invalid-fault');
    expect(reasonFor({ ...fixed, ...harmless }, withStep({ sleepMs: 9000 }))).toBe('stored/too-short');
    expect(reasonFor({ ...fixed, input: constant(4) }, { ...killAfterCharge, input: '3' })).toBe(
      'stored/other-input',
    );
    expect(reasonFor({ ...fixed, input: constant(3) }, { ...killAfterCharge, input: '3' })).toBeUndefined();
  });

  it.each<[NonNullable<Scenario['nemesis']>, boolean]>([
    [{ exempt: ['worker'] }, true],
    [{ exempt: ['worker-2'] }, true],
    [{ machines: ['worker-1'] }, true],
    [{ faults: ['pause'] }, true],
    [{ faults: [] }, true],
    [function* () {}, true],
    [{ faults: ['kill'], exempt: ['worker-1'] }, false],
    [{ machines: ['worker'] }, false],
  ])('under the nemesis %j omits a stored kill: %s', (nemesis, isRuledOut) => {
    const { unexercised, failing } = replay({ ...billing(), nemesis });
    expect(unexercised?.messageId).toBe(isRuledOut ? 'stored/ruled-out' : undefined);
    expect(failing === undefined).toBe(isRuledOut);
  });
});

it('an invalid step is rejected with its place in the file', async () => {
  store({ ...killAfterCharge, steps: [{ sleepMs: 5 }, { until: { machine: 2, kind: 'log' } }] });
  await expect(runTest(billing(), { seeds: 0 })).rejects.toThrow(
    /billing\.seeds\.json: .*steps\[1\]\.until\.machine/,
  );
});
