/** Stored failures and exported tests that earlier commits wrote still catch their bugs, and pass once fixed. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { replayFailure, type StoredFailure } from '../../../sim/search/stored/neighbourhood.ts';
import { replayUnshrunk, type UnshrunkFailure } from '../../../sim/search/stored/unshrunk_failure.ts';
import type { RunInfo } from '../../../sim/trace/run_info.ts';
import { readFailures, updateFailures } from '../../../sim/testing/failures_file.ts';
import { project, scenarioOf } from '../../sim/runtimes/node/project.ts';
import {
  fixtureNames,
  fixturePath,
  fixturesNamed,
  fixtureText,
  projectFiles,
} from '../../support/formats/fixtures.ts';
import { testMsMax } from '../../support/timeouts.ts';

/** Runs a test file. Returns the output and, for each test, `ok` or the property that it reports. */
function runTests(source: string, files: Readonly<Record<string, string>> = {}) {
  // Shrinking would only cost time.
  const test = source.replaceAll(/\bseeds(?:: \d+)?,/g, '$& shrinkAttempts: 0,');
  const { stdout: out } = spawnSync(process.execPath, ['--test', '--test-reporter=tap', 'stored.test.mjs'], {
    cwd: project({ ...projectFiles(), ...files, 'stored.test.mjs': test }),
    // `simTest` would take the child for a worker of Vitest.
    env: Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('VITEST'))),
    encoding: 'utf8',
    timeout: testMsMax,
  });
  const reports = out.split(/^(?=(?:not )?ok \d+ - )/m).slice(1);
  const outcomeOf = (report: string): string =>
    report.startsWith('ok')
      ? 'ok'
      : (/etcd\/progress|scenario\/check|raft\/commit-quorum/.exec(report)?.[0] ?? report);
  return { out, outcomes: reports.map(outcomeOf) };
}

/** The counter still truncates its file, so the stored steps fit. It keeps the count in another file. */
const fixedCounter = {
  'counter.cjs': `const fs = require('node:fs');
    let count = Number(fs.existsSync('/data/safe') && fs.readFileSync('/data/safe', 'utf8'));
    setInterval(() => {
      fs.writeFileSync('/data/next', String(++count));
      fs.renameSync('/data/next', '/data/safe');
      fs.writeFileSync('/data/count', String(count));
    }, 200);`,
};

describe.each(fixturesNamed(/^stored\.seeds\.json$/))('the stored failures %s', (fixture) => {
  const stored = { 'testdata/stored.seeds.json': fixtureText(fixture) };
  const source = fixtureText('project/stored.test.mjs');

  it('have all their entries', () => {
    const { $version: _, ...tests } = JSON.parse(fixtureText(fixture));
    const read = Object.fromEntries(readFailures(fixturePath(fixture)));
    const withoutMarks = JSON.stringify(read, (key, value) =>
      key === 'mayNeedMajorityCheck' ? undefined : value,
    );
    expect(JSON.parse(withoutMarks)).toEqual(tests);
  });

  it('catch their bugs', { tags: 'slow' }, () => {
    expect(runTests(source, stored).outcomes).toEqual(Array(4).fill('scenario/check'));
  });

  it("catch the bug with their own faults, whatever their seed's nemesis does now", { tags: 'slow' }, () => {
    const scenario = scenarioOf(projectFiles(), (node) => ({
      machines: { app: node('counter.cjs', { files: { '/data/count': '0' } }) },
      nemesis: { faults: ['kill'] },
      durationMs: 3000,
      recoveryMs: 500,
      check: ({ logs }) => logs('lost').length === 0,
    }));
    const entries = readFailures(fixturePath(fixture));
    const steps = entries.get('steps')?.[0] as StoredFailure;
    const unshrunk = entries.get('fault schedule')?.[0] as UnshrunkFailure;
    const isFailure = ({ verdict }: RunInfo): boolean => verdict.violations[0]?.id === 'scenario/check';
    expect(replayFailure({ scenario, seed: steps.seed }, steps, { isFailure }).failing).toBeDefined();
    expect(replayUnshrunk({ scenario, seed: unshrunk.seed }, unshrunk, isFailure).failing).toBeDefined();
  });

  it('are exercised and pass after the fix', { tags: 'slow' }, () => {
    const { out, outcomes } = runTests(source, { ...stored, ...fixedCounter });
    expect(outcomes).toEqual(Array(4).fill('ok'));
    expect(out).toMatch(/stored failure of seed \w+ \(scenario\/check\): exercised in/);
  });
});

describe("the stored failures that need the recovery's partition of 0.1.0", { tags: 'slow' }, () => {
  const source = fixtureText('project/quorum.test.mjs');
  const written = fixtureText('3f2228e4/quorum.seeds.json');
  const runWith = (text: string, test = source) => runTests(test, { 'testdata/stored.seeds.json': text });

  it('are found by their entries, also once another test has rewritten the file', () => {
    const path = join(project({ 'seeds.json': written }), 'seeds.json');
    updateFailures(path, 'another test', () => []);
    const rewritten = readFileSync(path, 'utf8');
    expect(rewritten).toContain('"$version": 4');
    const { out, outcomes } = runWith(rewritten);
    expect(outcomes).toEqual(['etcd/progress', 'etcd/progress']);
    expect(out.match(/recurred +with the faults in \S+, and a minority partitioned/g)).toHaveLength(2);
  });

  it('are not found by their seed, or by their faults alone', () => {
    const { out, outcomes } = runWith(written.replace('"$version": 2', '"$version": 3'));
    expect(outcomes).toEqual(['ok', 'ok']);
    expect(out).toContain('did not recur');
  });

  it('pass after the fix', { tags: 'long' }, () => {
    expect(runWith(written, source.replace(/bugs: .*/, '')).outcomes).toEqual(['ok', 'ok']);
  });
});

/** Commits may have exported the same text, which need not run twice. */
const exportedTests = new Map(
  fixturesNamed(fixtureNames.exportedTest).map((each) => [fixtureText(each), each]),
);

it.each([...exportedTests.values()])('the exported test %s catches its bug', { tags: 'slow' }, (fixture) => {
  const source = fixtureText(fixture);
  const isOfEtcd = fixture.includes('/etcd.');
  expect(runTests(source).outcomes).toEqual([isOfEtcd ? 'raft/commit-quorum' : 'scenario/check']);
  const fixed = source.replace(/bugs: .*/, '').replace(/seeds: \d+/, 'seeds: 1');
  expect(runTests(fixed, fixedCounter).outcomes).toEqual(['ok']);
});

/** The counter under another name for its file, and with a fix that never truncates that file. */
const renamedCounter = (isFixed: boolean) => ({
  'counter.cjs': `const fs = require('node:fs');
    let count = fs.existsSync('/data/total') ? fs.readFileSync('/data/total', 'utf8') : '0';
    if (count === '') console.log('lost');
    setInterval(() => {
      fs.writeFileSync('${isFixed ? '/data/next' : '/data/total'}', String(++count));
      ${isFixed ? "fs.renameSync('/data/next', '/data/total');" : ''}
    }, 200);`,
});

it.each([...exportedTests.values()].filter((each) => each.includes('/counter.')))(
  'the exported test %s guards after its event is gone',
  { tags: 'slow' },
  (fixture) => {
    expect(runTests(fixtureText(fixture), renamedCounter(false)).outcomes).toEqual(['scenario/check']);
    const { out, outcomes } = runTests(fixtureText(fixture), renamedCounter(true));
    expect(outcomes).toEqual(['ok']);
    expect(out).toContain('no longer fires');
  },
);

it(
  'an exported test of a newer release is refused by the name of its unknown option',
  { tags: 'slow' },
  () => {
    const source = fixtureText('ab28c6a9/counter.exported.test.js.txt').replace(
      'from:',
      'futureOption: 1, from:',
    );
    const { out, outcomes } = runTests(source);
    expect(outcomes).not.toContain('ok');
    expect(out).toContain('futureOption');
  },
);
