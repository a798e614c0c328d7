import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { UsageError } from '../../../../sim/base/usage_error.ts';
import { resultsPath } from '../../../../cli/commands/swarm.ts';
import { collect, reportJson } from '../../../../sim/report/swarm_report.ts';
import { verbatim } from '../../../../sim/base/message.ts';
import { formatSwarmReport } from '../../../../sim/report/swarm_text.ts';
import { readResults, ResultsWriter } from '../../../../sim/files/results_files.ts';
import { type SessionLine } from '../../../../sim/search/swarm_results.ts';
import { project } from '../../runtimes/node/project.ts';
import { failing, result } from './results.ts';
import { writeResultsPage } from '../../../../sim/report/results_page.ts';
import { campaignResults } from '../../../../sim/report/results_tally.ts';
import { resultsIn } from '../../report/saved_page.ts';

const session: SessionLine = {
  kind: 'detcd swarm',
  version: 2,
  stamp: '',
  defaults: {},
  build: '0.2.0',
  bugs: [],
  sources: {},
  scenarios: [],
  fingerprints: {},
  goalRuns: { a: 2, b: 2, 'calm-days': 2 },
  shard: { number: 1, count: 1 },
};

let folder = '';
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-results-'));
});
afterAll(() => rmSync(folder, { recursive: true }));

function written(name: string, results: readonly ReturnType<typeof result>[], head = session): string {
  const path = join(folder, name);
  const writer = new ResultsWriter(path, head, 0);
  for (const each of results) writer.add(each);
  writer.close();
  return path;
}

describe('a results file', () => {
  it('holds what was written, session after session', () => {
    const results = [result('a', 1), failing('a', 2, 'c', 'a "text" with\nlines')];
    const path = written('two/sessions.jsonl', results);
    const first = readResults(path);
    expect(first.results).toEqual(results);
    const writer = new ResultsWriter(path, session, first.wholeBytes);
    writer.add(result('a', 3, { endedMs: 500 }));
    writer.close();
    const both = readResults(path);
    expect(both.sessions).toHaveLength(2);
    expect(both.results).toHaveLength(3);
    expect(both.elapsedMs).toBe(40 + 500);
  });

  it('has each part of a fingerprint once', () => {
    const fingerprints = [{ a: '1' }, { a: '1' }, { a: '1', b: '2' }];
    const results = fingerprints.map((fingerprint, at) => result('a', at, { fingerprint }));
    const { results: read } = readResults(written('once.jsonl', results));
    expect(read.map(({ fingerprint }) => fingerprint)).toEqual([{ a: '1' }, undefined, { b: '2' }]);
  });

  it('applies the one limit for goals of version 3 to each scenario', () => {
    const old = { ...session, version: 3, goalRuns: 2 } as unknown as SessionLine;
    const runs = [1, 2].map((seed) => result('x', seed, { missed: ['g'] }));
    const file = readResults(written('version-3.jsonl', runs, old));
    expect(file.sessions[0]?.goalRuns).toEqual({ x: 2 });
    expect(collect([file]).verdict.reasons).toMatchObject([{ messageId: 'swarm/goal-missed' }]);
  });

  it('ignores an incomplete last line, which the next session truncates', () => {
    const path = written('torn.jsonl', [result('a', 1), result('a', 2)]);
    appendFileSync(path, '{"kind":"run","scenario":"ä');
    const torn = readResults(path);
    expect(torn.results.map(({ seed }) => seed)).toEqual(['1', '2']);
    const writer = new ResultsWriter(path, session, torn.wholeBytes);
    writer.add(result('a', 3));
    writer.close();
    expect(readResults(path).results.map(({ seed }) => seed)).toEqual(['1', '2', '3']);
  });

  it.each([
    ['', /expected the results of `detcd swarm`, found none/],
    ['hello\n', /line 1: expected a line of `detcd swarm`, found no JSON/],
    ['{"kind":"other"}\n', /line 1: expected kind to be "detcd swarm", found "other"/],
    ['null\n', /line 1: .* found null/],
    [`${JSON.stringify({ kind: 'run', ...result('a', 1) })}\n`, /line 1: .* "detcd swarm", found "run"/],
    [
      `${JSON.stringify(session)}\n{"kind":"run"}\n`,
      /line 2: expected scenario to be a string, found undefined/,
    ],
    [`${JSON.stringify({ ...session, version: 9 })}\n`, /a newer release .* swarm results.* version 9/],
  ])('is rejected with a message if it is %j', (text, message) => {
    const path = join(folder, 'bad.jsonl');
    writeFileSync(path, text);
    expect(() => readResults(path)).toThrow(UsageError);
    expect(() => readResults(path)).toThrow(message);
  });
});

describe('merged results files', () => {
  it('form one campaign: speeds add up, and goals are checked across all files', () => {
    const shard = (number: number) => ({ ...session, shard: { number, count: 2 } });
    const one = written('s1.jsonl', [result('a', 1, { missed: ['g'], endedMs: 1000 })], shard(1));
    const two = written('s2.jsonl', [result('a', 2, { reached: ['g'], endedMs: 2000 })], shard(2));
    expect(collect([readResults(one)]).verdict.reasons).toEqual([]);
    const both = collect([readResults(one), readResults(two)]);
    expect(both).toMatchObject({ verdict: { reasons: [] }, seedsPerMinute: 90, elapsedMs: 2000 });
    expect(both.counted.scenarios[0]?.goals).toEqual([{ goal: 'g', reached: 1, of: 2 }]);
  });

  it('list a scenario without its subject, whose passes count for nothing and whose failures count', () => {
    const warnings = [{ messageId: 'test/lost', fields: {}, message: 'lost', kind: 'lostSubject' } as const];
    const runs = [result('a', 1), result('b', 1, { warnings })];
    const ofCatalogue = (name: string, all: typeof runs) =>
      collect([readResults(written(name, all, { ...session, isCatalogue: true }))]);
    const found = ofCatalogue('all.jsonl', runs);
    expect(reportJson(found)).toMatchObject({ passed: true, runs: 1, notApplicable: [{ scenario: 'b' }] });
    expect(formatSwarmReport(found, (plain) => plain)).toContain('not counted: b (1 run): lost');
    const failed = result('b', 2, { warnings, passed: false });
    expect(ofCatalogue('failed.jsonl', [...runs, failed]).verdict.outcome).toBe('failed');
    const { reasons } = collect([readResults(written('named.jsonl', runs))]).verdict;
    expect(reasons).toMatchObject([{ outcome: 'inconclusive', id: 'scenario/subject' }]);
  });

  it('are inconclusive while a shard is missing or unfinished', () => {
    const shard = (number: number) => ({ ...session, shard: { number, count: 3 }, runs: 2 });
    const one = readResults(written('m1.jsonl', [result('a', 1), result('a', 4)], shard(1)));
    const two = readResults(written('m2.jsonl', [result('a', 2)], shard(2)));
    const three = readResults(written('m3.jsonl', [result('a', 3), result('a', 6)], shard(3)));
    const found = collect([one, two], { allShards: true });
    expect(found.missing).toEqual(['shard 3/3', `1 of 2 runs of ${two.path}`]);
    expect(found.verdict.outcome).toBe('inconclusive');
    expect(formatSwarmReport(found, (plain) => plain)).toMatch(
      /^INCONCLUSIVE {2}a: no violation in 3 seeds, but:\n {2}missing: shard 3\/3, 1 of 2 runs/,
    );
    expect(campaignResults(found).campaign?.outcome).toBe('inconclusive');
    expect(reportJson(found).passed).toBe(false);
    expect(collect([one]).missing).toEqual([]);
    const last = readResults(written('m4.jsonl', [result('a', 2), result('a', 5)], shard(2)));
    expect(collect([one, last, three], { allShards: true }).verdict.outcome).toBe('passed');
  });

  it.each([
    [{ '<detcd>': '1' }, { '<detcd>': '2' }, ['the build of detcd']],
    [{ 'a.js': '1' }, { 'a.js': '2' }, ['a.js']],
    [{ 'a.js': 'missing' }, { 'a.js': 'file' }, ['a.js']],
    [{ '<engine> postgres': '1' }, { '<engine> postgres': '2' }, ['the postgres engine']],
    [{ 'a.js': '1', 'b.js': '2' }, { 'a.js': 'file', 'c.js': '3' }, []],
  ])('with the fingerprints %j and %j differ in %j', (one, other, names) => {
    const files = [one, other].map((fingerprint, at) =>
      readResults(written(`code-${at}.jsonl`, [result('a', at, { fingerprint })])),
    );
    const {
      verdict: { reasons: inconclusive },
    } = collect(files);
    expect(inconclusive).toMatchObject(
      names.map((each) => ({ id: 'run/same-code', fields: { names: each } })),
    );
  });

  it('are inconclusive if they are of several versions of detcd', () => {
    const files = ['0.2.0', '9.0.0'].map((build) =>
      readResults(written(`${build}.jsonl`, [result('a', 1)], { ...session, build })),
    );
    expect(collect(files).verdict.reasons).toMatchObject([{ fields: { names: 'the build of detcd' } }]);
  });
});

describe('the text and HTML reports', () => {
  const source = { mine: { path: './my own/<b>.ts' } };
  const results = [
    result('calm-days', 1, {
      missed: ['a goal'],
      faults: { crash: 3 },
      failpoints: { beforeSave: 2, afterSave: 0 },
    }),
    result('calm-days', 2, { missed: ['a goal'] }),
    failing('mine', 7, 'history/linearizability', 'get(<key1>) = "x"'),
    failing('mine', 9, 'history/linearizability', 'get(<key2>) = "y"'),
  ];

  const linesOf = (name: string, runs: typeof results, verbose = false): string[] => {
    const path = written(`${name}.jsonl`, runs, {
      ...session,
      sources: source,
      scenarios: Object.keys(source),
    });
    return formatSwarmReport(collect([readResults(path)]), (plain) => plain, verbose).split('\n');
  };

  it('do not count an undecided run as failed', () => {
    const undecided = {
      ...failing('mine', 8, 'scenario/check', 'unknown'),
      outcome: 'inconclusive',
    } as const;
    expect(linesOf('undecided', [undecided])[0]).toBe('INCONCLUSIVE  mine: 1 of 1 seed, 1 cause');
    expect(linesOf('mixed', [undecided, ...results.slice(2)])[0]).toBe('FAILED  mine: 2 of 3 seeds, 1 cause');
  });

  it('show the other error of a scenario that throws through the same line', () => {
    const runs = Object.entries({ a: 'negative', b: 'twice' }).map(([scenario, message]) => {
      const run = failing(scenario, 1, 'process/no-failure', message);
      const location = { file: 'lib.ts', line: 1 };
      return { ...run, failures: run.failures.map((each) => ({ ...each, location })) };
    });
    expect(linesOf('helper', runs)).toEqual(expect.arrayContaining(['      in a, b', '      also: twice']));
  });

  it('state the verdict first, each cause once with one command, and then the other reasons', () => {
    expect(linesOf('words', results)).toEqual([
      'FAILED  2 scenarios: 2 of 4 runs, 1 cause',
      '  2x  get(<key1>) = "x" (history/linearizability)',
      '      also: get(<key2>) = "y"',
      "      npx detcd run './my own/<b>.ts' --seed 7 --members 3 --clients 2 --duration 1s",
      '  calm-days never reached this goal in 2 runs: a goal',
    ]);
    expect(linesOf('verbose', results, true)).toEqual(
      expect.arrayContaining(['      Seeds: 7, 9', '  faults     3: crash 3', '  calm-days  2     0']),
    );
  });

  it('of a pass name the longest outage and its seed, and blame no fault', () => {
    const runs = [1, 2].map((seed) => {
      const faults = [verbatim(`pause n${seed}`)];
      const longestOutage = { startNs: 0, durationNs: seed * 1e9, end: 'served', faults } as const;
      const checks = { 'not exercised': ['raft/log'] };
      return result('a', seed, {
        checks,
        faults: { pause: 2 },
        service: { attempts: 5, served: 4, longestOutage },
      });
    });
    expect(linesOf('pass', runs)).toEqual([
      'PASSED  a: no violation in 2 seeds',
      '  faults     4: pause 4',
      '  operations 8 of 10 served',
      '  outage     longest: 2 s (seed 2)',
    ]);
  });

  it('list unreached goals if there are few, and count them if there are many', () => {
    const goalLines = (...missed: string[]): string[] =>
      linesOf(`few${missed.length}`, [result('calm-days', 1, { missed })]).slice(2);
    expect(goalLines('a', 'b')).toEqual(['  never reached: a', '  never reached: b']);
    expect(goalLines('a', 'b', 'c')).toEqual(['  never reached: 3 goals (--verbose)']);
  });

  it("list a scenario's properties only when they change", () => {
    const lists = [['a/b'], ['a/b'], [], ['a/b']];
    const path = written(
      'checked.jsonl',
      lists.map((checked) => ({ ...(results[0] ?? expect.unreachable()), checked })),
    );
    expect(readFileSync(path, 'utf8').match(/"checked"/g)).toHaveLength(3);
    expect(readResults(path).results.map(({ checked }) => checked)).toEqual(lists);
  });

  it('produce a self-contained page that escapes its contents', () => {
    const path = written('page.jsonl', results, {
      ...session,
      sources: source,
      scenarios: Object.keys(source),
    });
    const page = writeResultsPage(collect([readResults(path)])) ?? '';
    expect(JSON.stringify(resultsIn(page))).toContain('get(<key1>)');
    expect(readFileSync(path, 'utf8').split('\n')).toHaveLength(6);
  });
});

describe('the results path', () => {
  const name = 'results.jsonl';

  it.each([
    [[], 'swarm', 'swarm'],
    [['swarm', 'swarm-2'], 'swarm-3', 'swarm-2'],
    [['swarm-2', 'swarm-11', 'swarm-20240131'], 'swarm-12', 'swarm-11'],
  ])('after %j is in %s, or in %s when resuming', (existing, next, last) => {
    const files = Object.fromEntries(existing.map((each) => [`runs/${each}/${name}`, '']));
    for (const [flags, expected] of [
      [{}, next],
      [{ resume: true }, last],
    ] as const) {
      const runs = join(project(files), 'runs');
      expect(resultsPath(name, flags, runs)).toBe(join(runs, expected, name));
    }
  });

  it('is in the directory of --out', () => {
    expect(resultsPath(name, { out: 'night' })).toBe(join('night', name));
  });
});
