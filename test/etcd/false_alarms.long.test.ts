/**
 * Runs that were red without a mistake, or for one that is mended, a line each in testdata/false_alarms.jsonl. They are kept with their faults and knobs: a seed alone means
 * another run as soon as strikes draw differently.
 */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { findScenario } from '../../scenarios/catalogue.ts';
import { runScenario, type RunRequest } from '../../sim/run/run.ts';
import type { EtcdScenario } from '../../sim/services/etcd/service.ts';

const runs = readFileSync(new URL('testdata/false_alarms.jsonl', import.meta.url), 'utf8')
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line) as Omit<RunRequest, 'scenario'> & { name: string; why: string });

it.each(runs)('$name $seed was red: $why', ({ name, ...request }) => {
  expect(Object.keys(request), 'Store the fault schedule, not only the seed.').toEqual(
    expect.arrayContaining(['knobs', 'faultSchedule']),
  );
  const { verdict } = runScenario({ ...request, scenario: findScenario(name) as EtcdScenario }).info;
  expect([verdict.violations, verdict.passed]).toEqual([[], true]);
});
