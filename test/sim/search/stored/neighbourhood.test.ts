/** A stored failure recurs after an edit that keeps its bug. */
import { describe, expect, it } from 'vitest';
import { type Nemesis, none } from '../../../../sim/api/library.ts';
import { replayFailure, type StoredFailure } from '../../../../sim/search/stored/neighbourhood.ts';
import { scenarioOf } from '../../runtimes/node/project.ts';

/** Each step logs the same line, but only the fifth holds a lease. */
const holder = (leaseMs: number): string => `
  const { setTimeout: sleep } = require('node:timers/promises');
  (async () => {
    for (let step = 1; ; step++) {
      const start = Date.now();
      console.log('step');
      await sleep(100);
      if (step === 5 && Date.now() - start > ${leaseMs}) console.log('expired');
    }
  })();`;

const stored: StoredFailure = {
  violation: 'always/holds the lease',
  seed: '1',
  steps: [
    { sleepMs: 350 },
    { until: { machine: 'app', kind: 'log', text: 'step' } },
    { inject: { kind: 'pause', member: 'app' } },
    { sleepMs: 1000 },
    { inject: { kind: 'resume', member: 'app' } },
  ],
};

function* script(nemesis: Nemesis) {
  yield* nemesis.sleep(350);
  yield* nemesis.untilBoundary({ machine: 'app', kind: 'log', text: 'step' }, 1000);
  nemesis.pause('app');
  yield* nemesis.sleep(1000);
  nemesis.resume('app');
}

function replay(leaseMs: number, isScripted = false) {
  const scenario = scenarioOf(
    { 'app.cjs': holder(leaseMs) },
    {
      nemesis: isScripted ? script : { faults: ['pause'] },
      durationMs: 5000,
      recoveryMs: 0,
      always: { 'holds the lease': ({ logs }) => none(logs('expired')) },
    },
  );
  return replayFailure({ scenario, seed: '1' }, stored, {
    isFailure: ({ verdict }) => verdict.violations.length > 0,
    searches: true,
  });
}

describe('a stored pause that only just outlasts a lease', { tags: 'slow' }, () => {
  it('fails in its first run while the lease is unchanged', () => {
    expect(replay(900)).toMatchObject({ runs: 1, failing: { seed: '1' } });
  });

  it.each([1400, 2900])('still fails once the lease has grown to %i ms', (leaseMs) => {
    expect(replay(leaseMs).failing).toBeDefined();
  });

  it('passes once the lease cannot expire', () => {
    const { failing, exercisedRuns } = replay(Infinity);
    expect(failing).toBeUndefined();
    expect(exercisedRuns).toBeGreaterThan(0);
  });

  it('is not lengthened if a script has chosen it', () => {
    const { failing, exercisedRuns } = replay(1400, true);
    expect(failing).toBeUndefined();
    expect(exercisedRuns).toBeGreaterThan(0);
  });
});
