import { expect, it } from 'vitest';
import { callback, run, type Scenario } from '../../../sim/api/library.ts';
import { UsageError } from '../../../sim/base/usage_error.ts';
import { explainRun, withDetail } from '../../../sim/explain/explain.ts';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { formatSummary } from '../../../sim/report/summary_text.ts';
import { runScenario } from '../../../sim/run/run.ts';

/** Its program logs the result of `next` after 500 ms. */
function fieldsOf(next: () => unknown, holds: boolean): Scenario {
  const app = callback(({ after, log }) => (after(500, () => log(`value ${String(next())}`)), {}), {
    count: 1,
  });
  return { machines: { app }, nemesis: { faults: [] }, durationMs: 1000, check: () => holds };
}

function runOnce(next: () => unknown, holds = false) {
  const request = { scenario: completeScenario(fieldsOf(next, holds), 'a.ts'), seed: '1' };
  return [request, runScenario(request)] as const;
}

function counter() {
  let count = 0;
  return () => count++;
}

it('a failure whose replay differs says when, and has no steps', () => {
  const { info } = explainRun(...runOnce(counter()));
  expect(info.explanation).toBeUndefined();
  expect(info.verdict.violations[0]?.details[0]).toMatchObject({ messageId: 'explain/diverged' });
  expect(formatSummary(info).body.join(' ').replaceAll(/ +/g, ' ')).toMatch(
    /replay differed from it at 0\.5/,
  );
});

it('a failure that replays exactly has steps, and no such hint', () => {
  const { info } = explainRun(...runOnce(() => 1));
  expect(info.explanation).toBeDefined();
  expect(info.verdict.violations[0]?.details).toEqual([]);
});

it('a replay that ends with a usage error is reported with it', () => {
  let isReplay = false;
  const ran = runOnce(() => {
    if (isReplay) throw new UsageError('only once');
  });
  isReplay = true;
  expect(explainRun(...ran).info.verdict.violations[0]?.details[0]?.fields).toMatchObject({
    reason: { messageId: 'explain/replay-threw', fields: { error: 'only once' } },
  });
});

it('a passing run whose replay differs gets a warning instead of its source lines', () => {
  const { info } = withDetail(...runOnce(counter(), true), undefined);
  expect([info.detail, info.warnings]).toMatchObject([undefined, [{ messageId: 'explain/diverged' }]]);
});

it('`explain` throws if the replay differs', () => {
  expect(() => run(fieldsOf(counter(), false)).explain()).toThrow(/replay differed/);
});
