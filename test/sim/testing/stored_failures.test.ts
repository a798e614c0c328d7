import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { constant, constantFrom } from 'fast-check';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { loader } from '../../../cli/shared/run_selection.ts';
import { callback, type Client, none, type Scenario } from '../../../sim/api/library.ts';
import { UsageError } from '../../../sim/base/input.ts';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { replayFailure, type StoredFailure } from '../../../sim/search/stored/neighbourhood.ts';
import { failuresPathOf, readFailures, updateFailures } from '../../../sim/testing/failures_file.ts';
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

  it('does not replace the fault schedule of another bug with its seed', { tags: 'slow' }, async () => {
    const faults = [{ atNs: 50_000_000, kind: 'kill', member: 1 }];
    const fixed = { seed: '2', machines: ['worker-1', 'worker-2', 'worker-3'], faults };
    store(fixed);
    const script: Scenario['nemesis'] = function* (nemesis) {
      yield* nemesis.untilLog('charged');
      for (const each of nemesis.members) nemesis.kill(each);
    };
    const given = { ...billing({ active: [3] }), nemesis: script };
    await expect(runTest(given, { seeds: 0 })).rejects.toThrow('scenario/check');
    expect(entries()).toMatchObject([fixed, { seed: '2', violation: 'scenario/check' }]);
  });

  it('keeps what another process has stored for its seed meanwhile', { tags: 'slow' }, async () => {
    const other = { seed: '2', machines: ['worker-1'], faults: [{ atNs: 1, kind: 'kill', member: 1 }] };
    const script: Scenario['nemesis'] = function* (nemesis) {
      if (entries().length === 0) store(other);
      yield* nemesis.untilLog('charged');
      for (const each of nemesis.members) nemesis.kill(each);
    };
    const options = { seeds: 1, from: 2 };
    await expect(runTest({ ...billing(), nemesis: script }, options)).rejects.toThrow('scenario/check');
    expect(entries()).toMatchObject([other, { seed: '2', violation: 'scenario/check' }]);
  });

  it('keeps its fault schedule until it is shrunk, and that is replayed too', { tags: 'slow' }, async () => {
    await expect(runTest(billing(), { seeds: 20, shrinkAttempts: 0 })).rejects.toThrow('scenario/check');
    expect(entries()).toMatchObject([{ faults: expect.any(Array) }]);
    expect(await outputOf(billing({ isFixed: true }))).toMatch(
      /stored failure of seed 1f\d+: exercised in \d+ runs/,
    );
    await expect(runTest({ ...billing({ startMs: 237 }), ...harmless }, { seeds: 0 })).rejects.toThrow(
      'recurred',
    );
    expect(entries()).toMatchObject([{ steps: expect.any(Array) }]);
  });

  it.each([0, 50])('quotes no credential (%i attempts)', { tags: 'slow' }, async (shrinkAttempts) => {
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
      await expect(runIn('b > works', { ...billing(), ...harmless })).rejects.toThrow(
        'no test is called "constructor"',
      );
      expect([...readFailures(failuresPathOf(testPath())).keys()]).toEqual(['constructor']);
    },
  );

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
    expect(replayFailure({ scenario: job, seed: '1' }, stored, { isFailure, last: 1 })).toMatchObject({
      runs: 1,
      exercisedRuns: 0,
    });
  });

  it('is deterministic', () => {
    const schedules = [1, 2].map(() => replay(billing({ active: [3] })).failing?.faultSchedule);
    expect(schedules[0]).toEqual(schedules[1]);
  });

  it('reports that it exercised a fixed bug, without a warning', { tags: 'slow' }, async () => {
    store(killAfterCharge);
    const output = await outputOf(billing({ isFixed: true }));
    expect(output).toMatch(/stored failure of seed 1 \(scenario\/check\): exercised in \d+ runs/);
    expect(output).not.toMatch(/warning|remove|delete/);
  });

  it('does not call a known failure fixed', { tags: 'slow' }, async () => {
    store(killAfterCharge);
    const output = await outputOf({
      ...billing(),
      knownFailures: [{ id: 'scenario/check', reason: 'ticket 7' }],
    });
    expect(output).toMatch(/exercised in \d+ runs, which had only known failures/);
  });

  it('names the reason if the faults cannot be tried', { tags: 'slow' }, () => {
    const reasonFor = (given: Scenario, stored?: StoredFailure) => replay(given, stored).obstacle?.messageId;
    const fixed = billing({ isFixed: true });
    const late = { ...killAfterCharge, steps: [{ sleepMs: 9000 }, ...killAfterCharge.steps] };
    expect(reasonFor({ ...fixed, ...harmless }, late)).toBe('stored/too-short');
    expect(reasonFor({ ...fixed, input: constant(4) }, { ...killAfterCharge, input: '3' })).toBe(
      'stored/other-input',
    );
    expect(reasonFor({ ...fixed, input: constant(3) }, { ...killAfterCharge, input: '3' })).toBeUndefined();
  });

  it('makes the test inconclusive if the faults cannot be tried', { tags: 'slow' }, async () => {
    store(killAfterCharge);
    await expect(runTest({ ...billing(), nemesis: { faults: ['pause'] } }, { seeds: 0 })).rejects.toThrow(
      /inconclusive.*seed 1 could not be tried, because `nemesis` now rules out its kill/s,
    );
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
    const { obstacle, failing } = replay({ ...billing(), nemesis });
    expect(obstacle?.messageId).toBe(isRuledOut ? 'stored/ruled-out' : undefined);
    expect(failing === undefined).toBe(isRuledOut);
  });
});

it('an invalid step is rejected with its place in the file', async () => {
  store({ ...killAfterCharge, steps: [{ sleepMs: 5 }, { until: { machine: 2, kind: 'log' } }] });
  await expect(runTest(billing(), { seeds: 0 })).rejects.toThrow(
    /billing\.seeds\.json: .*steps\[1\]\.until\.machine/,
  );
});

describe('an entry is an error, even while the bug is there,', () => {
  const withStep = (step: object) => ({ ...killAfterCharge, steps: [step, ...killAfterCharge.steps] });
  const unshrunk = (fault: object, machines = ['worker-1']) => ({
    seed: '1',
    machines,
    faults: [{ atNs: 5, kind: 'kill', member: 1, ...fault }],
  });

  it.each<[string, object]>([
    ['steps[0]: there is no fault "kil". Did you mean kill?', withStep({ inject: { kind: 'kil' } })],
    ['steps[0]: unknown field `membr`', withStep({ inject: { kind: 'kill', member: 'worker-1', membr: 1 } })],
    ['steps[0]: expected `member`', withStep({ inject: { kind: 'kill' } })],
    ['there is no event "wrote"', withStep({ until: { machine: 'worker-1', kind: 'wrote' } })],
    ['no machine "cache"', withStep({ until: { machine: 'cache', kind: 'log' } })],
    ['no machine "db"', withStep({ until: { machine: 'worker-1', kind: 'send', target: 'db' } })],
    ['no machine "n1"', withStep({ leader: 'n1' })],
    ['no machine "worker-4"', withStep({ inject: { kind: 'kill', member: 'worker-4' } })],
    [
      'no machine "db"',
      withStep({ inject: { kind: 'partition', from: ['worker-1'], to: ['worker-2', 'db'] } }),
    ],
    ['no step injects a fault', { ...killAfterCharge, steps: [{ sleepMs: 5 }] }],
    ['faults[0]: the scenario has no machine "cache"', unshrunk({}, ['cache'])],
    ['faults[0]: there is no fault "kil"', unshrunk({ kind: 'kil' })],
    ['faults[0].trigger: expected `kind`', unshrunk({ trigger: { machine: 1 } })],
  ])('with %s', async (message, entry) => {
    store(entry);
    await expect(runTest(billing(), { seeds: 20 })).rejects.toMatchObject({
      name: 'UsageError',
      message: expect.stringContaining(message),
    });
  });

  it.each([
    ['billing', '{ "billing": ["1"],\n"billing": ["2"] }'],
    ['seed', '{ "billing": [{ "violation": "a", "seed": "1", "steps": [],\n"s\\u0065ed": "2" }] }'],
  ])('if the key %s is repeated, and the file is not rewritten', async (key, text) => {
    store();
    writeFileSync(failuresPathOf(testPath()), text);
    await expect(runTest(billing(), { seeds: 20 })).rejects.toThrow(`:2: the key "${key}" is also on line 1`);
    expect(() => updateFailures(failuresPathOf(testPath()), 'other', () => ['3'])).toThrow('is also on line');
    expect(readFailures(failuresPathOf(testPath()), (test) => test === 'other').size).toBe(1);
  });
});

it("reads a property's former id as its current one", () => {
  store(
    ...['store/linearizability', 'workload/progress'].map((violation) => ({ ...killAfterCharge, violation })),
  );
  expect(entries()).toMatchObject([
    { violation: 'history/linearizability' },
    { violation: 'workload/serves-again' },
  ]);
});

describe('after the trigger is gone', () => {
  /**
   * Each version but `fixed` is inconsistent between its two writes. `old` logs "charged" between them,
   * `reordered` after them, and the others never.
   */
  function ledger(
    version: 'old' | 'reordered' | 'edited' | 'fixed',
    nemesis: Scenario['nemesis'] = { faults: ['kill'] },
  ): Scenario {
    const app = callback(
      ({ disk, log, after }) => {
        if (disk.readText('begun') !== disk.readText('ended') && version !== 'fixed') log('duplicate');
        let count = Number(disk.readText('ended'));
        const charge = (): void => {
          log('tick');
          disk.write('begun', String(++count));
          if (version === 'old') log('charged');
          disk.write('ended', String(count));
          if (version === 'reordered') log('charged');
          after(130, charge);
        };
        after(200, charge);
        return {};
      },
      { count: 1 },
    );
    const check: Scenario['check'] = ({ logs }) => none(logs('duplicate'));
    return { durationMs: 2000, recoveryMs: 100, machines: { app }, nemesis, check };
  }
  const steps = JSON.parse(JSON.stringify(killAfterCharge).replaceAll('worker-2', 'app')) as StoredFailure;
  const schedule = {
    seed: '1',
    machines: ['app'],
    faults: [
      { atNs: 220e6, kind: 'kill', member: 1, trigger: { machine: 1, kind: 'log', text: 'charged' } },
      { atNs: 270e6, kind: 'restart', member: 1 },
    ],
  };
  const waitingFor = (...texts: string[]): NonNullable<Scenario['nemesis']> =>
    function* (nemesis) {
      yield* nemesis.untilLog(texts[0] ?? '');
      nemesis.kill('app');
      yield* nemesis.sleep(50);
      nemesis.restart('app');
      if (texts[1] === undefined) return;
      yield* nemesis.untilLog(texts[1]);
      nemesis.kill('app');
    };
  /** Its seed passes by itself, so only the entry can fail the test. */
  const atTick = waitingFor('tick');

  it.each([steps, schedule])(
    'an entry still fails a program with the bug (%#)',
    { tags: 'slow' },
    async (entry) => {
      store(entry);
      await expect(runTest(ledger('edited', atTick), { seeds: 0, shrinkAttempts: 0 })).rejects.toThrow(
        'recurred',
      );
    },
  );

  it.each([steps, schedule])(
    'an entry passes a fixed one, and says what it tried (%#)',
    { tags: 'slow' },
    async (entry) => {
      store(entry);
      const output = (await outputOf(ledger('fixed'))).replaceAll(/\n +/g, ' ');
      expect(output).toMatch(
        /app logs "charged".* no longer fires\. It was tried at (\d) of app's \1 I\/O boundaries/,
      );
      expect(output).not.toMatch(/exercised|warning/);
    },
  );

  it('an entry still fails a program whose trigger has moved away from the bug', { tags: 'slow' }, () => {
    const base = { scenario: completeScenario(ledger('reordered'), testPath()), seed: '1' };
    const isFailure = ({ verdict }: RunInfo): boolean => verdict.violations.length > 0;
    expect(replayFailure(base, steps, { isFailure })).toMatchObject({ runs: 9, exercisedRuns: 9 });
    const { failing } = replayFailure(base, steps, { isFailure, searches: true });
    expect(failing?.faultSchedule?.[0]).toMatchObject({ kind: 'kill', trigger: { target: 'begun' } });
  });

  describe('an error in a run with a moved wait', { tags: 'slow' }, () => {
    const runExported = (given: Scenario) =>
      runSimTest(loader, 'billing, with the faults of seed 1', { jobs: 1, seeds: 1 }, given, testPath());
    /** Makes fast-check throw at a log line, which is the first boundary that the search tries. */
    const rejectingLogs: Scenario['nemesis'] = function* (nemesis) {
      const boundary = yield* nemesis.untilBoundary({ machine: 'app', kind: 'log', text: 'charged' }, 1000);
      if (boundary === null) return;
      // A library's error is not converted to a UsageError, unlike one that the script throws itself.
      if (boundary.kind === 'log') constantFrom();
      yield* nemesis.bounce('app', 50);
    };

    it("does not end the search if it is the script's", async () => {
      await expect(runExported(ledger('edited', rejectingLogs))).rejects.toThrow('at another I/O boundary');
    });

    it('does not count as a try of that boundary', async () => {
      const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
      await runExported(ledger('fixed', rejectingLogs));
      const output = write.mock.calls.join('').replaceAll(/\s+/g, ' ');
      const [, tried, total] = /tried at (\d) of app's (\d) I\/O/.exec(output) ?? [];
      expect(Number(total) - Number(tried)).toBe(1);
    });

    it('is reported if the faults alone cause it', async () => {
      const app = callback(
        ({ disk, log, after }) => {
          const hasRestarted = disk.readText('started') !== null;
          disk.write('started', 'yes');
          after(200, () => log('tick'));
          return { onRequest: (_, respond) => respond(hasRestarted) };
        },
        { count: 1 },
      );
      const given: Scenario = {
        durationMs: 1000,
        recoveryMs: 100,
        machines: { app },
        clients: 1,
        *workload(client: Client) {
          yield* client.sleep(600);
          const response = yield* client.request(1, 'hasRestarted');
          if (JSON.stringify(response).includes('true')) throw new UsageError('the workload broke');
        },
        nemesis: waitingFor('charged'),
      };
      await expect(runExported(given)).rejects.toThrow('the workload broke');
    });
  });

  it("a script's wait is moved if a stored failure has it", { tags: 'slow' }, async () => {
    store(steps);
    expect(await outputOf(ledger('fixed', waitingFor('charged')))).toContain('nemesis script: its trigger');
  });

  it.each([
    ['without a stored failure', [], ledger('fixed', waitingFor('charged'))],
    ['with a typo', [steps], ledger('fixed', waitingFor('chargd'))],
    ['after one that is moved', [steps], ledger('fixed', waitingFor('charged', 'tock'))],
  ])('a wait %s stays open', { tags: 'slow' }, async (_, stored, given) => {
    store(...stored);
    await expect(runTest(given, { seeds: 3 })).rejects.toThrow(/inconclusive.*never matched/s);
  });

  describe.each([
    ['name', 'billing, with the faults of seed 1', ''],
    ['comment', 'renamed', "// These faults violated scenario/check.\nsimTest('renamed', {});"],
  ])('a test that is exported by its %s', (_, name, source) => {
    const run = (given: Scenario) => {
      writeFileSync(testPath(), source);
      return runSimTest(loader, name, { jobs: 1, seeds: 3 }, given, testPath());
    };

    it('still fails a program with the bug, and stores that', { tags: 'slow' }, async () => {
      await expect(run(ledger('edited', waitingFor('charged')))).rejects.toThrow('at another I/O boundary');
      expect(entries(name)).toMatchObject([{ violation: 'scenario/check' }]);
    });

    it.each([
      ['has no I/O left', 0, 1],
      ['logs the line less often', 1, 3],
    ])(
      'passes with a wait longer than the run, if the program %s',
      { tags: 'slow' },
      async (_title, lines, nth) => {
        const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
        await run({
          durationMs: 1000,
          recoveryMs: 100,
          machines: {
            app: callback(({ log, after }) => (after(200, () => lines > 0 && log('charged')), {}), {
              count: 1,
            }),
          },
          *nemesis(nemesis) {
            yield* nemesis.sleep(50);
            for (let i = 0; i < nth; i++)
              yield* nemesis.untilBoundary({ machine: 'app', kind: 'log', text: 'charged' }, 5000);
            nemesis.kill('app');
            yield* nemesis.sleep(50);
            nemesis.restart('app');
          },
        });
        const output = write.mock.calls.join('').replaceAll(/\s+/g, ' ');
        expect(output).toMatch(/PASSED.*no longer fires.*then once without waiting, and none failed/);
      },
    );

    it('passes a fixed one, although two waits are gone', { tags: 'slow' }, async () => {
      await expect(run(ledger('fixed', waitingFor('charged', 'paid')))).resolves.toMatchObject({
        status: 'passed',
      });
    });
  });
});

describe.each([{ violation: 'scenario/check', seed: '40', steps: [] }, '40'])(
  'a race without steps (%#)',
  (entry) => {
    const race = (oneIn: number): Scenario => ({
      durationMs: 100,
      recoveryMs: 100,
      machines: {
        app: callback(({ log, random }) => (log(random.below(oneIn) === 7 ? 'raced' : 'fine'), {}), {
          count: 1,
        }),
      },
      nemesis: { faults: [] },
      check: ({ logs }) => none(logs('raced')),
    });

    it('is found with other seeds', { tags: 'slow' }, async () => {
      store(entry);
      await expect(runTest(race(60), { seeds: 0, shrinkAttempts: 0 })).rejects.toThrow(
        'in the search for the failure',
      );
    });

    it('is not called exercised after its fix', { tags: 'slow' }, async () => {
      store(entry);
      const output = await outputOf(race(2));
      expect(output).toMatch(/sought in 400\s+runs/);
      expect(output).not.toContain('exercised');
    });
  },
);

it('says that the faults of a bare seed are unknown, in a test with faults', { tags: 'slow' }, async () => {
  store('1');
  const output = await outputOf(billing({ isFixed: true }));
  expect(output).toMatch(/its faults are unknown/);
  expect(output).not.toMatch(/no\s+faults\s+to\s+repeat/);
});
