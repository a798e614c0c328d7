/**
 * Regression tests for runs that once failed, either as a false positive or because of a bug that is now
 * fixed. testdata/false_positives.jsonl has one per line. Each stores its fault schedule and knobs, because a
 * seed alone gives a different run whenever the triggered faults change.
 */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { findScenario } from '../../scenarios/catalogue.ts';
import { runScenario, type RunRequest } from '../../sim/run/run.ts';
import type { EtcdScenario } from '../../sim/services/etcd/service.ts';

const runs = readFileSync(new URL('testdata/false_positives.jsonl', import.meta.url), 'utf8')
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line) as Omit<RunRequest, 'scenario'> & { name: string; why: string });

it.each(runs)('$name $seed passes: $why', ({ name, ...request }) => {
  expect(Object.keys(request), 'Store the fault schedule, not only the seed.').toEqual(
    expect.arrayContaining(['knobs', 'faultSchedule']),
  );
  const { verdict } = runScenario({ ...request, scenario: findScenario(name) as EtcdScenario }).info;
  expect([verdict.violations, verdict.passed]).toEqual([[], true]);
});
