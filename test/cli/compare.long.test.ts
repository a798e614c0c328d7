import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import type { reportJson } from '../../sim/report/swarm_report.ts';
import { packageUnderTest } from '../tidy/sources.ts';
import { detcdIn } from './run_here.ts';

const folder = mkdtempSync(join(tmpdir(), 'detcd-compare-'));
afterAll(() => rmSync(folder, { recursive: true }));
mkdirSync(join(folder, 'node_modules'));
symlinkSync(packageUnderTest, join(folder, 'node_modules/detcd'), 'junction');
writeFileSync(
  join(folder, 'pause.mjs'),
  `import { httpStub } from 'detcd';
export default ({ pauseMs = 100, kind = 'read' }) => ({
  name: 'pause',
  machines: { api: httpStub({}) },
  clients: 1,
  durationMs: 1500,
  *workload(client) {
    for (;;) {
      yield* client.fetch('http://api/');
      yield* client.sleep(50);
    }
  },
  *nemesis(nemesis) {
    yield* nemesis.sleep(300);
    if (pauseMs === 0) return;
    nemesis.pause('api');
    yield* nemesis.sleep(pauseMs);
    nemesis.resume('api');
  },
  check: ({ measure }) => measure({ kind }).longestOutageMs < 500,
});`,
);
writeFileSync(join(folder, 'same.mjs'), `import pause from './pause.mjs'; export default pause({});`);
writeFileSync(
  join(folder, 'empty.mjs'),
  `import same from './same.mjs'; export default { ...same, metrics: () => ({}) };`,
);

writeFileSync(
  join(folder, 'renamed.mjs'),
  `import same from './same.mjs'; export default { ...same, name: 'other' };`,
);

const detcd = (line: string) => detcdIn(folder, ...line.split(' '));

function compare(line: string) {
  const { code, out } = detcd(`compare ${line} --jobs 1 --json`);
  return { code, ...(JSON.parse(out) as ReturnType<typeof reportJson>) };
}

it('says how many seeds it needs', () => {
  expect(detcd('compare leader-failover --vary members=3,5 --seeds 1 --jobs 1').err).toContain(
    'Use --seeds 8 to tell a difference among 6 metrics. --seeds 1 is too few for any.',
  );
});

it('compares the values of a parameter, and each run can be reproduced', () => {
  const {
    code,
    variants,
    metrics,
    results = [],
  } = compare('./pause.mjs --vary pauseMs=480,320 --seeds 9 --out a');
  expect([code, variants, results.length]).toEqual([0, ['pauseMs=480', 'pauseMs=320'], 18]);
  const outage = metrics.rows.findLast(({ metric }) => metric === 'longestOutageMs');
  expect(outage?.difference).toMatchObject({ finding: 'lower', median: expect.closeTo(-160, -1) });
  const { reproduce = '', digest } = results.at(-1) ?? {};
  expect(detcd(reproduce.replaceAll(/npx detcd |'/g, '')).out).toContain(digest);
  expect(detcd('show a').out).toMatch(
    /^Requests served: 100% with pauseMs=480, 100% with pauseMs=320\npauseMs=320 lowers the longest outage by 160 ms, .*\(9 of 9 seeds\)\n/,
  );
  expect(detcd('show a/results.jsonl').code).toBe(3);
});

it('gives files the same random numbers, whatever their names', () => {
  const { code, metrics } = compare('./pause.mjs ./same.mjs ./renamed.mjs --seeds 2');
  expect([code, ...new Set(metrics.rows.flatMap(({ difference }) => difference?.finding ?? []))]).toEqual([
    0,
    'same',
  ]);
});

it('accepts a control without faults, unless no variant has any', () => {
  expect(compare('./pause.mjs --vary pauseMs=0,100 --seeds 3').code).toBe(0);
  expect(compare('./pause.mjs --vary pauseMs=0,0 --seeds 3').code).toBe(3);
});

it('keeps a chosen seedPrefix', () => {
  const { results = [] } = compare('./same.mjs --vary seedPrefix=a,b --seeds 1');
  expect(new Set(results.map(({ digest }) => digest)).size).toBe(2);
});

it('varies a flag of a built-in scenario', () => {
  expect(
    compare('leader-failover --vary members=3,5 --seeds 1').results?.map(({ reproduce }) => reproduce),
  ).toEqual(['npx detcd run leader-failover --seed 1', 'npx detcd run leader-failover --seed 1 --members 5']);
});

it('fails with a run, which keeps its metrics and exports as a test', () => {
  const { code, results } = compare('./pause.mjs --vary pauseMs=100,800 --seeds 1');
  expect([code, results?.[1]]).toMatchObject([
    1,
    { passed: false, metrics: { longestOutageMs: expect.closeTo(800, -2.5) as number } },
  ]);
  expect(detcd('export').out).toContain('The new test fails as expected');
});

it.each(['./pause.mjs --vary kind=read,write', './same.mjs ./empty.mjs'])('%s is inconclusive', (line) => {
  expect(compare(`${line} --seeds 1`).code).toBe(3);
});

it.each([
  ['./same.mjs', 'needs two scenarios'],
  ['./pause.mjs --vary pausMs=1,2', 'Did you mean pauseMs?'],
  ['./same.mjs --vary pauseMs=1,2', 'Export a function'],
  ['./same.mjs --vary clients=1,x', '--vary clients: expected'],
  ['./same.mjs --vary clients', 'a name and its values'],
])('%s is a usage error', (line, error) => {
  expect(detcd(`compare ${line}`)).toMatchObject({ code: 2, err: expect.stringContaining(error) });
});
