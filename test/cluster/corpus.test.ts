import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { allStories } from '../../scenarios/catalogue.ts';
import { isOwnSystem, runScenario } from '../../scenarios/any_run.ts';
import { isThorough } from '../runs.ts';

/**
 * Pinned digests. A change that moves them must mean to: rewrite the file with DETCD_UPDATE=1 and say why in the commit. They also
 * hold other machines and engine versions to the same bytes.
 */
const file = new URL('testdata/digests.json', import.meta.url);
const updates = process.env['DETCD_UPDATE'] === '1';
const isWhole = isThorough || updates;
/** `npm test` looks at the first, of every eighth story. */
const seeds = isWhole ? ['1', '2', '3'] : ['1'];
const stories = allStories.filter((_, position) => isWhole || position % 8 === 0);
/** Other systems' stories need the time of a whole failover. */
const short = (scenario: object) => ({
  members: 3,
  clients: 3,
  durationMs: isOwnSystem(scenario) ? 15_000 : 6000,
});

// All three seeds of every story take longer than a test may, where others work, too.
it('the digests of the corpus are those that were pinned', { timeout: isWhole ? 600_000 : 30_000 }, () => {
  const infos = stories.map((scenario) =>
    seeds.map((seed) => runScenario({ scenario, seed, ...short(scenario) }).info),
  );
  const found = Object.fromEntries(
    infos.map((runs, at) => [stories[at]?.name, runs.map(({ digest }) => digest)]),
  );
  // What is pinned is right, too.
  const red = infos.flat().flatMap(({ scenario, seed, verdict }) => {
    return verdict.passed ? [] : [`${scenario} ${seed}: ${verdict.violations[0]?.sentence}`];
  });
  expect(red).toEqual([]);
  if (updates) writeFileSync(file, `${JSON.stringify(found, null, 2)}\n`);
  expect(existsSync(file)).toBe(true);
  const pinned = JSON.parse(readFileSync(file, 'utf8')) as Record<string, string[]>;
  expect(Object.keys(pinned)).toEqual(allStories.map(({ name }) => name));
  const first = stories.map(({ name }) => [name, pinned[name]?.slice(0, seeds.length)]);
  expect(found).toEqual(Object.fromEntries(first));
});
