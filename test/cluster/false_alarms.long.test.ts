import { expect, it } from 'vitest';
import { findScenario } from '../../scenarios/catalogue.ts';
import { runScenario } from '../../sim/etcd/run.ts';
import type { Scenario } from '../../sim/etcd/scenario.ts';

it.each([
  ['one-way-link', '3', 'only a watcher knows that a key was made anew'],
  ['open-loop', '13', 'a watcher’s silence rules out a put and a delete'],
  ['defrag-storm', '11', 'the order of a revision’s events tells who made it'],
  ['all-alone', '4', 'a watcher with a filter is silent'],
  ['lease-handovers', '16', 'watchers catch up by one revision a second'],
  ['full-disk', '27', 'a segment of the log never got its name'],
  ['auth-trespass', '3018', 'the answer to switching auth on is lost'],
  ['one-kind-of-message', '3035', 'a pre-vote comes when its term has begun'],
  ['returning-machines', '3051', 'the last member has nobody to be removed by'],
  ['recipe-discovery', '3060', 'watchers catch up by one revision a second'],
  ['swizzle', '3043', 'the end of a lease that was gone is guessed to have deleted a key'],
  ['clock-drift', '41', 'a serializable read is older than the put of a lease’s key'],
])('%s %s was red without a mistake: %s', (name, seed) => {
  const { verdict } = runScenario({ scenario: findScenario(name) as Scenario, seed }).info;
  expect([verdict.violations, verdict.passed]).toEqual([[], true]);
});

it.each([
  ['auth-churn', '1016', 'a grant without an answer is done after the next revoke', 5, 25_000],
  ['replaced-machines', '1022', 'a member is added between a read’s quorum and its answer', 4, 40_000],
])('%s %s was red without a mistake: %s', (name, seed, _why, clients, durationMs) => {
  const scenario = findScenario(name) as Scenario;
  const { verdict } = runScenario({ scenario, seed, members: 3, clients, durationMs }).info;
  expect([verdict.violations, verdict.passed]).toEqual([[], true]);
});
