import { expect, it } from 'vitest';
import { findScenario } from '../../../scenarios/catalogue.ts';
import { runScenario } from '../../../sim/run/run.ts';
import type { EtcdScenario } from '../../../sim/services/etcd/service.ts';
import { caseOf } from '../../../sim/search/candidates.ts';
import { describeShrunkRun, loadCalls } from '../../../sim/search/shrunk_steps.ts';

const readers = findScenario('slow-readers') as EtcdScenario;

function left(durationMs: number): { readonly lines: readonly string[]; readonly calls: number } {
  const request = { scenario: readers, seed: '1', members: 1, clients: 5, durationMs, faultSchedule: [] };
  const file = runScenario(request);
  return { lines: describeShrunkRun(file, caseOf(file.info)), calls: loadCalls(file).length };
}

it('lists calls and watches individually if there are few', () => {
  const { lines } = left(60);
  expect(lines).toContainEqual(expect.stringMatching(/^at 0\.\d{3} s {2}c\d: put /));
  expect(lines).toContainEqual(expect.stringMatching(/^at 0\.\d{3} s {2}c\d: watch key\.\.kez/));
});

it('counts calls per client if there are many', () => {
  const { lines, calls } = left(1500);
  expect(lines.every((line) => line.startsWith('throughout  c'))).toBe(true);
  expect(lines.join()).toMatch(/c\d: (\w+ (once|\d+ times), )*watch (once|\d+ times)/);
  const counts = [...lines.join().matchAll(/(\w+) (once|\d+)/g)].filter(([, what]) => what !== 'watch');
  expect(counts.reduce((sum, [, , count]) => sum + (count === 'once' ? 1 : Number(count)), 0)).toBe(calls);
});
