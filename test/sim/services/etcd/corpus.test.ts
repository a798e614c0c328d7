import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, expect, it } from 'vitest';
import { allScenarios } from '../../../../scenarios/catalogue.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { isThorough } from '../../../support/runs.ts';
import type { CompleteScenario } from '../../../../sim/run/scenario/scenario.ts';

/**
 * Pinned trace digests. They also check that every machine and JavaScript engine produces the same bytes. If
 * a change alters them on purpose, regenerate the file with DETCD_UPDATE=1 and explain why in the commit.
 */
const file = new URL('testdata/digests.json', import.meta.url);
const updates = process.env['DETCD_UPDATE'] === '1';
const isWhole = isThorough || updates;
const pinned = JSON.parse(readFileSync(file, 'utf8')) as Record<string, string[]>;
/** `npm test` runs the first seed of every eighth scenario, and of each one that is not pinned yet. */
const seeds = isWhole ? ['1', '2', '3'] : ['1'];
const scenarios = allScenarios.filter(
  ({ name }, position) => isWhole || position % 8 === 0 || !(name in pinned),
);
/** Scenarios of other systems need enough time for a full failover. */
const short = ({ machines }: CompleteScenario) => ({
  members: 3,
  clients: 3,
  durationMs: 'etcd' in machines ? 6000 : 15_000,
});

it.for(scenarios)('$name passes, with its pinned digests', { tags: 'vital' }, (scenario, { skip }) => {
  const runs = seeds.map((seed) => runScenario({ scenario, seed, ...short(scenario) }).info);
  expect(
    runs.filter(({ verdict }) => !verdict.passed).map(({ seed, verdict }) => ({ seed, verdict })),
  ).toEqual([]);
  const digests = runs.map(({ digest }) => digest);
  expect(new Set(digests).size).toBe(seeds.length);
  if (updates) pinned[scenario.name] = digests;
  skip(!(scenario.name in pinned), 'it passes, but is not pinned yet: run this file with DETCD_UPDATE=1');
  expect(digests).toEqual(pinned[scenario.name]?.slice(0, seeds.length));
});

it.skipIf(updates)('every pinned scenario exists', () => {
  expect(allScenarios.map(({ name }) => name)).toEqual(expect.arrayContaining(Object.keys(pinned)));
});

afterAll(() => {
  const ordered = Object.fromEntries(allScenarios.map(({ name }) => [name, pinned[name]]));
  if (updates) writeFileSync(file, `${JSON.stringify(ordered, null, 2)}\n`);
});
