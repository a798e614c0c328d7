/** The figures in the docs equal their committed records (bench/records). */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, relative } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { hunted } from '../../scenarios/bugs/hunted.ts';
import { hitTotals, mutantTotals, runsByOrigin, scoreboard } from '../../bench/records/bug_report.ts';
import { measuredCommit } from '../../bench/records/commit.ts';
import {
  formatRecord,
  pagesWithRecords,
  readRecord,
  recordBlock,
  withRecords,
} from '../../bench/records/documents.ts';
import { measurements } from '../../bench/records/measurements.ts';
import { root } from '../tidy/sources.ts';

const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const pages = pagesWithRecords().map((path) => relative(root, path));
const names = Object.keys(measurements).filter((name) => measurements[name]?.module === undefined);

it.each(pages)('%s shows its records', async (page) => {
  expect(read(page).replaceAll(recordBlock, ''), 'a malformed block').not.toMatch(/<!--.*record/);
  expect(read(page), 'run `npm run record -- docs`').toBe(await withRecords(join(root, page)));
});

it('each measurement has one record, and one block in the docs', () => {
  const shown = pages.flatMap((page) => [...read(page).matchAll(recordBlock)].map(([, name = '']) => name));
  const recorded = readdirSync(join(root, 'bench/records/results')).map((file) => basename(file, '.json'));
  expect(shown.toSorted()).toEqual(names.toSorted());
  expect(recorded.toSorted()).toEqual(names.toSorted());
});

it.each(names)('the record of %s names a commit', (name) => {
  expect(readRecord(name), `commit the code, and run \`npm run record -- ${name}\``).toMatchObject({
    commit: expect.stringMatching(/^[\da-f]{8,}$/),
  });
});

it('the search for the known bugs names a commit', () => {
  expect(hunted.commit).toMatch(/^[\da-f]{8,}$/);
});

it.each(['compatibility', 'go-compatibility'])('the generated page %s comes from committed code', (name) => {
  const text = read(`docs/reference/${name}.md`);
  expect(text).toMatch(/ at (?:commit )?[\da-f]{8}/);
  expect(text).not.toMatch(/ at (?:commit )?(?:[\da-f]{8,}\W+(?:or |and )?)*uncommitted/);
});

it('an edited figure is replaced by the recorded one', async () => {
  const page = 'docs/reference/node.md';
  const edited = read(page).replace(/(?<=\| dgram +\| +)\d+/, '999');
  expect(edited).not.toBe(read(page));
  expect(await withRecords(join(root, page), edited)).toBe(read(page));
});

// A command that prints JSON fails instead.
const scraped = names.filter((name) => measurements[name]?.view === undefined);

it.each(scraped)('%s is not published if its benchmark was skipped', (name) => {
  const output = ['skipped: a program is not installed'];
  expect(() => formatRecord(name, { ...readRecord(name), output })).toThrow('has nothing that matches');
});

it('a benchmark is not published if one of its rows was skipped', () => {
  const record = readRecord('scaling');
  const output = [...(record.output ?? []), 'go: skipped: Go is not installed'];
  expect(() => formatRecord('scaling', { ...record, output })).toThrow('is incomplete: go: skipped');
});

// It needs git, which `npm test` must not.
it('a record names the commit only if the code equals it', { tags: 'long' }, () => {
  const cwd = mkdtempSync(join(tmpdir(), 'detcd-records-'));
  const warn = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => {
    warn.mockRestore();
    rmSync(cwd, { recursive: true });
  });
  const git = (line: string) => execFileSync('git', line.split(' '), { cwd, encoding: 'utf8' });
  git('init --quiet');
  git('-c user.name=a -c user.email=a@example.com commit --allow-empty --message a');
  writeFileSync(join(cwd, 'README.md'), '');
  expect(measuredCommit(cwd)).toBe(git('rev-parse HEAD').slice(0, 8));
  writeFileSync(join(cwd, 'code.ts'), '');
  expect(measuredCommit(cwd)).toBe('uncommitted');
});

it.each([
  [{ seed: 3, isSymptom: true }, 0, '1 of 10'],
  [{ seed: 4, isSymptom: true }, 1, '1 of 10'],
  [{ seed: 3 }, 1, '0 of 10'],
])('a scoreboard counts a bug unless its seed has the symptom with the fix too: %j', (run, count, cell) => {
  const failure = { seed: 3, id: 'etcd/hash-kv', message: '' };
  const cases = [
    { name: '13766', cpuSeconds: 7, failure, twinRuns: 10, falsePositives: [{ ...failure, ...run }] },
  ];
  const [total, table] = scoreboard({ sets: [{ cases }] } as never);
  expect(total).toContain(`reproduces ${count} of`);
  expect(table?.[1]?.slice(-2)).toEqual([count === 1 ? '7 s' : 'Not counted', `v3.5.3: ${cell}`]);
});

it('rejects a scoreboard with a row that did not run', () => {
  const cases = [{ name: '13766', outcome: 'error', error: 'no Go' }];
  expect(() => scoreboard({ sets: [{ cases }] } as never)).toThrow('13766 did not run: no Go');
});

it('counts real and invented bugs apart, and takes the runs of the finds only', () => {
  const cases = [
    ['reported/undici', 'found', 30],
    ['libraries/qos2', 'found', 2],
    ['libraries/redlock', 'found', 9],
    ['libraries/etcd-watch', 'missed', 62],
    ['libraries/framing', 'found', 4],
    ['classic/half-open', 'missed', 62],
  ].map(([name, outcome, runs]) => ({ name, outcome, runs }));
  expect(runsByOrigin({ sets: [{ cases, seeds: 50 }] } as never)[0]?.slice(1)).toEqual([
    ['Real', '3 of 4', 9, 30],
    ['Invented', '1 of 2', 4, 4],
  ]);
});

it('counts a bug once over all its first seeds', () => {
  const cases = [
    ['a', 0],
    ['a', 3],
    ['b', 0],
  ].map(([name, failingRuns]) => ({ name, rate: { runs: 10, failingRuns, cpuSeconds: 1 } }));
  expect(hitTotals({ sets: [{ cases }] } as never)).toEqual([
    'The search finds 1 of these 2 bugs. Of its 30 runs, 3 show one.',
  ]);
});

it('counts the mutants that no run reached in the total', () => {
  const cases = ['found', 'found', 'unseen', 'never reached'].map((outcome) => ({ outcome }));
  expect(mutantTotals({ sets: [{ cases }] } as never)).toEqual([
    'The checks find 2 of 4 mutants. Another 1 change a run, but fail no check.',
  ]);
});
