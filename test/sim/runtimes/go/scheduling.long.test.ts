/** The order of goroutines, and the `preempt` fault from its injection to its report. */
import { assert, describe, expect, it } from 'vitest';
import { explained } from '../../../../sim/report/explained_run.ts';
import { recordedRequest } from '../../../../sim/load/recorded_run.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { shrink } from '../../../../sim/search/shrink/shrink.ts';
import { explain, notesOf } from '../../explain/support.ts';
import { hasGo, lineOf, probe, scenarioOf, simulated } from './support.ts';

const { file, line } = lineOf('the withdrawal');
const withdrawal = `${file}:${line}`;
const machines = { app: probe('race', { restart: 'never' }) };

describe.runIf(hasGo)('the seed', () => {
  it('decides the order of goroutines and of maps, and random bytes', () => {
    const [first, again, other] = ['1', '1', '2'].map(
      (seed) => simulated({ machines: { app: probe('order') } }, { seed }).state.logs('order')[0],
    );
    expect(again).toEqual(first);
    for (const field of ['goroutines', 'keys', 'random']) expect(other?.[field]).not.toEqual(first?.[field]);
  });

  it('gives a run that its fault schedule replays, and whose fingerprint has the build', () => {
    const scenario = scenarioOf({
      machines: { echo: probe('echo'), client: probe('dial echo:7', { count: 2 }) },
      nemesis: {},
      durationMs: 6000,
    });
    const infos = ['1', '2', '3'].map((seed) => runScenario({ scenario, seed }).info);
    expect(infos.flatMap(({ faultSchedule }) => faultSchedule.map(({ kind }) => kind))).toContain('preempt');
    for (const info of infos) {
      expect(runScenario({ scenario, ...recordedRequest(info) }).info.digest).toBe(info.digest);
      expect(Object.keys(info.fingerprint ?? {})).toContainEqual(expect.stringMatching(/^<go> /));
    }
  });
});

describe.runIf(hasGo)('preemption', () => {
  it('is needed for a race, and does not happen without faults', () => {
    expect(simulated({ machines }).info).toMatchObject({ faultSchedule: [], verdict: { violations: [] } });
  });

  it('stalls only at the lines that a script names', () => {
    const { info, violations } = simulated({
      machines,
      *nemesis(nemesis) {
        nemesis.preempt('app', { lines: [`main.go:${line}`] });
        yield* nemesis.sleep(1);
      },
    });
    expect(info.stalledLines).toEqual([withdrawal]);
    expect(violations).toMatchObject([{ id: 'process/keeps-running' }]);
    expect(info.errors).toMatchObject([{ text: 'panic: overdrawn' }]);
  });

  it('narrows a random subset of the lines down to a list', () => {
    const faults = Array.from(
      { length: 64 },
      (_, seed) =>
        ({
          atNs: 1e8,
          kind: 'preempt',
          member: 1,
          seed,
          oneIn: 1,
          oneLineIn: 2,
          stallNs: 2e6,
          forNs: 2e9,
        }) as const,
    );
    const scenario = scenarioOf({ machines });
    const requests = faults.map((fault) => ({ scenario, seed: '1', faultSchedule: [fault] }));
    const [miss, hit] = [false, true].map((isHit) =>
      requests.find((each) => (runScenario(each).info.stalledLines ?? []).includes(withdrawal) === isHit),
    );
    assert(miss !== undefined && hit !== undefined);
    expect(runScenario(miss).info.verdict.violations).toEqual([]);
    const { faultSchedule } = shrink(hit, { attempts: 100 }).after;
    expect(faultSchedule).toMatchObject([{ lines: [withdrawal], points: [expect.stringContaining(file)] }]);
    expect(faultSchedule[0]).not.toHaveProperty('oneLineIn');
  });

  it('outlasts a pause', () => {
    const { info, violations } = simulated({
      machines,
      durationMs: 6000,
      *nemesis(nemesis) {
        nemesis.preempt('app', { lines: [withdrawal], stallMs: 1000 });
        yield* nemesis.sleep(400);
        nemesis.pause('app');
        yield* nemesis.sleep(2000);
        nemesis.resume('app');
      },
    });
    const resumedNs = info.faultSchedule.find(({ kind }) => kind === 'resume')?.atNs ?? Infinity;
    expect(violations[0]?.atNs).toBeGreaterThanOrEqual(resumedNs + 5e8);
  });

  it('shrinks to the line that matters, which the explanation names', () => {
    const request = {
      scenario: scenarioOf({ machines }),
      seed: '1',
      faultSchedule: [
        { atNs: 1e8, kind: 'preempt', member: 1, seed: 1, oneIn: 3, stallNs: 2e6, forNs: 2e9 } as const,
      ],
    };
    expect(runScenario(request).info.stalledLines?.length).toBeGreaterThan(2);
    const shrunk = shrink(request, { attempts: 100 });
    expect(shrunk.after.faultSchedule).toMatchObject([{ kind: 'preempt', lines: [withdrawal] }]);
    // The explanation exists only if naming the lines has left the run as it was.
    const { explanation } = explained({ ...request, ...recordedRequest(shrunk.file.info) }, shrunk.file).info;
    expect(explanation?.steps.map(({ label }) => label.messageId)).toContain('explain/overtakes');
    expect(explanation?.steps.filter(({ kind }) => kind === 'log')).toEqual([]);
    expect(explanation?.steps).toContainEqual(
      expect.objectContaining({
        label: expect.objectContaining({
          messageId: 'go/stall',
          fields: expect.objectContaining({ line: withdrawal }),
        }),
      }),
    );
  });

  it('fails a goroutine that never stops spinning', () => {
    const { info } = simulated({ machines: { app: probe('forever') }, durationMs: 1000 });
    expect(info.verdict.violations).toMatchObject([
      { id: 'process/no-spin', location: lineOf('the spinning') },
    ]);
  });

  it('passes a busy wait that ends during the recovery', () => {
    const { info, state } = simulated({
      machines: { app: probe('busy') },
      durationMs: 1000,
      recoveryMs: 100,
    });
    expect([info.verdict.passed, state.logs('busy').length]).toEqual([true, 1]);
  });

  it('lets time pass for a goroutine that spins', () => {
    expect(simulated({ machines: { app: probe('spin') } }).state.logs('spin')).toHaveLength(1);
  });
});

it.runIf(hasGo)('explains a hang by the lines at which goroutines are blocked', () => {
  const scenario = scenarioOf({
    machines: { app: probe('locks') },
    eventually: { never: { withinMs: 2000, holds: () => false } },
  });
  // The stalls have nothing to do with the deadlock, so they must not be among its waits.
  const stalled = ['the second lock', 'the first lock'].map((each) => `${file}:${lineOf(each).line}`);
  const faultSchedule = [
    { atNs: 1e8, kind: 'preempt', member: 1, seed: 1, oneIn: 1, lines: stalled, stallNs: 5e7, forNs: 2e9 },
  ] as const;
  const { explanation } = explain({ scenario, faultSchedule }, { replays: 0 });
  const wait = explanation.steps.find(({ label }) => label.messageId === 'wait/forever');
  // Each goroutine has locked the other's mutex two lines before it waits.
  const lines = ['the second lock', 'the first lock'].map((each) => lineOf(each).line);
  const [own = 0, other = 0] = lines[0] === wait?.source?.line ? lines : lines.toReversed();
  expect(notesOf(explanation)).toEqual([
    `wait/forever ${file}:${own}`,
    `wait/last-lock ${file}:${other - 2}`,
    `wait/forever ${file}:${other}`,
    `wait/last-lock ${file}:${own - 2}`,
  ]);
  expect(wait?.label.fields).toMatchObject({ what: { messageId: 'wait/lock' } });
  expect(Math.floor((wait?.atNs ?? 0) / 1e9)).toBe(1);
});

it.runIf(hasGo).for([
  ['abba', 'the second lock'],
  ['sleep', 'the long sleep'],
])('explains the probe %s by %s', ([name = '', comment = '']) => {
  const scenario = scenarioOf({
    machines: { app: probe(name) },
    eventually: { never: { withinMs: 2000, holds: () => false } },
  });
  const { explanation } = explain({ scenario }, { replays: 0 });
  expect(notesOf(explanation)).toContain(`wait/forever ${file}:${lineOf(comment).line}`);
});

it.runIf(hasGo)('survives a memory profile of a timer', () => {
  const { state, violations } = simulated({ machines: { app: probe('profiled') } });
  expect([violations, state.logs('profiled').length]).toEqual([[], 1]);
});
