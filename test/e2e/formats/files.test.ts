/** Traces, histories and swarm results that earlier commits wrote open with the contents that they recorded. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { baseSeedOf } from '../../../sim/base/seed.ts';
import { findVersionProblem } from '../../../sim/base/stored_formats.ts';
import { checkParsedHistory, parseRecorded } from '../../../sim/files/history_file.ts';
import { readResults } from '../../../sim/files/results_files.ts';
import { readRunFile } from '../../../sim/files/run_files.ts';
import { parseJsonLines, writeJsonLines } from '../../../sim/services/etcd/checkers/history/json_lines.ts';
import { readFailures } from '../../../sim/testing/failures_file.ts';
import { encodeRunFile, decodeRunFile } from '../../../sim/trace/codec.ts';
import { jsonLines } from '../../../sim/trace/json_lines.ts';
import type { RunInfo } from '../../../sim/trace/run_info.ts';
import { detcdHere, detcdIn } from '../../cli/run_here.ts';
import { project } from '../../sim/runtimes/node/project.ts';
import {
  expectedOf,
  fixtureBytes,
  fixtureNames,
  fixturePath,
  fixturesNamed,
  fixtureText,
  linesOf,
} from '../../support/formats/fixtures.ts';

/** The commit whose JSON lines have other names for faults, events and the fields of the run info. */
const early = 'cf5b86fe/';

function eventsOf(fixture: string): Record<string, unknown>[] {
  return linesOf([...jsonLines(readRunFile(fixturePath(fixture)))].join('')).slice(1);
}

describe('a trace', { tags: 'slow' }, () => {
  const traces = [...fixturesNamed(fixtureNames.trace), ...fixturesNamed(fixtureNames.traceLines)];

  const linesOfTrace = (fixture: string): string => fixture.replace('.detcd', '.jsonl.gz');
  const listed = traces.filter((each) => !each.startsWith(early) && traces.includes(linesOfTrace(each)));

  it.each(listed)('%s has what its writer listed', (fixture) => {
    const [header = {}, ...events] = linesOf(fixtureText(linesOfTrace(fixture)));
    const { scenario, seed, options, faultSchedule, lanes, verdict, summary, digest, ...rest } = header[
      'info'
    ] as RunInfo;
    const { info } = readRunFile(fixturePath(fixture));
    expect(eventsOf(fixture)).toEqual(events);
    expect(info).toMatchObject({ scenario, seed, options, faultSchedule, lanes, digest });
    expect(info).toMatchObject({ sometimes: rest.sometimes, linearizations: rest.linearizations });
    expect(info.detail).toEqual(rest.detail);
    expect(info.explanation?.steps).toEqual(rest.explanation?.steps);
    const { virtualNs, operations, messages, crashes, elections, revision } = summary;
    expect(info.summary).toMatchObject({ virtualNs, operations, messages, crashes, elections, revision });
    expect(info.verdict).toMatchObject({ passed: verdict.passed, checks: verdict.checks });
    expect(info.verdict.violations).toHaveLength(verdict.violations.length);
    for (const { details, ...violation } of verdict.violations)
      expect(info.verdict.violations).toContainEqual({
        ...violation,
        details: expect.arrayContaining([...details]),
      });
  });

  it.each(traces)('%s can be shown, and converted to the binary form', (fixture) => {
    const file = readRunFile(fixturePath(fixture));
    expect(decodeRunFile(encodeRunFile(file)).info.faultSchedule).toEqual(file.info.faultSchedule);
    const { out, err } = detcdHere('show', fixturePath(fixture));
    expect(err).toBe('');
    expect(out).toContain(file.info.verdict.passed ? 'PASSED' : 'FAILED');
  });

  it.each(traces.filter((each) => each.startsWith(early)))(
    '%s has its events under their names of today',
    (fixture) => {
      const renamed = fixtureText(fixture)
        .replaceAll('"kind":"intervene"', '"kind":"fault"')
        .replaceAll('"kind":"peerCall"', '"kind":"peerRequest"')
        .replaceAll('"kind":"peerAnswer"', '"kind":"peerResponse"')
        .replaceAll(String.raw`\"kind\":\"cut\"`, String.raw`\"kind\":\"partition\"`)
        .replaceAll(String.raw`\"kind\":\"mend\"`, String.raw`\"kind\":\"release\"`);
      expect(eventsOf(fixture)).toEqual(linesOf(renamed).slice(1));
    },
  );

  it('of the first JSON lines has its faults, checks and violations', () => {
    const passed = readRunFile(fixturePath(`${early}passed.jsonl.gz`)).info;
    expect(passed.faultSchedule.slice(1)).toEqual([
      { atNs: 2_377_000_000, kind: 'partition', from: [1], to: [2, 3] },
      { atNs: 2_377_000_000, kind: 'partition', from: [2, 3], to: [1] },
    ]);
    expect(passed).toMatchObject({
      digest: '8be7ebbe0c4baff9',
      summary: { faults: [{ family: 'partition' }] },
    });
    expect(passed.verdict.checks).toHaveLength(19);
    expect(passed.verdict.checks[0]).toMatchObject({ detail: { message: '27 operations on 6 keys' } });
    const message = expect.stringContaining('counts entry 9 of term 2 as committed');
    expect(readRunFile(fixturePath(`${early}failed.jsonl.gz`)).info.verdict.violations).toMatchObject([
      { id: "committed entries are on a quorum's disks", atNs: 1_769_149_211, evidence: [828], message },
      { atNs: 2_002_393_446, evidence: [1031] },
    ]);
  });

  it('of the first JSON lines is refused if an event was edited', () => {
    const edited = fixtureText(`${early}passed.jsonl.gz`).replace('c1.1', 'c1.0');
    expect(() => readRunFile(join(project({ 'a.jsonl': edited }), 'a.jsonl'))).toThrow('expected digest');
  });
});

describe('a history', () => {
  it.each(fixturesNamed(fixtureNames.history))(
    '%s has its calls and its verdict',
    { tags: 'slow' },
    (fixture) => {
      const text = fixtureText(fixture);
      // A lease of 0 is the default, which a writer may omit.
      const [written, read] = [text, writeJsonLines(parseJsonLines(text))].map((each) =>
        linesOf(each.replaceAll(',"lease":"0"', '')).slice(1),
      );
      expect(read).toMatchObject(written ?? []);
      const { files } = JSON.parse(fixtureText(expectedOf(fixture))) as { files: { operations: number }[] };
      const { verdict, operations } = checkParsedHistory(parseRecorded(text), { stepsMax: 1_000_000 });
      expect([verdict, operations]).toEqual([
        fixture.includes('failed') ? 'failed' : 'passed',
        files[0]?.operations,
      ]);
    },
  );

  const recipes = ['lock', 'election', 'queue', 'priorityQueue', 'barrier', 'stm', 'discovery', 'followers'];
  it.each([...recipes, 'permissions', 'membership', 'v2'])(
    'of the recipe %s says how to convert it',
    (recipe) => {
      for (const head of [
        `{"type": "recipe", "recipe": "${recipe}"}`,
        `\n{"recipe":"${recipe}","type":"recipe"}`,
      ])
        expect(() => parseRecorded(`${head}\n{"type": "ok"}\n`)).toThrow(
          `a recipe history ("${recipe}"). The last commit of detcd that reads it is f804362e. Convert it to Jepsen's EDN`,
        );
    },
  );

  it('of a recipe is a usage error, and its conversion can be checked', { tags: 'slow' }, () => {
    const folder = project({
      'recipe.jsonl':
        '{"type": "recipe", "recipe": "lock"}\n{"type": "hold", "resource": "a", "owner": "c1", "token": 1, "call": 0, "return": 5, "released": 9}\n',
      'lock.edn': ['acquire', 'release']
        .flatMap((f) => ['invoke', 'ok'].map((type) => `{:process 0, :type :${type}, :f :${f}}\n`))
        .join(''),
    });
    const { code, out, err } = detcdIn(folder, 'check', 'recipe.jsonl');
    expect([code, (out + err).replaceAll(/\s+/g, ' ')]).toEqual([
      2,
      expect.stringMatching(/recipe\.jsonl.*f804362e.*--model owned-mutex/),
    ]);
    expect(detcdIn(folder, 'check', 'lock.edn', '--model', 'owned-mutex').code).toBe(0);
  });
});

it.each(fixturesNamed(fixtureNames.results))(
  'the results %s have their runs and failures',
  { tags: 'slow' },
  (fixture) => {
    const [session, ...runs] = linesOf(fixtureText(fixture));
    const { sessions, results } = readResults(fixturePath(fixture));
    // Before version 4, one limit applied to the goals of all scenarios.
    const limit = session?.['goalRuns'];
    const goalRuns = typeof limit === 'number' ? { [results[0]?.scenario ?? '']: limit } : limit;
    expect(sessions).toMatchObject([{ ...session, version: expect.any(Number), goalRuns }]);
    // The tests below compare the fields that are migrated.
    const kept = runs.map(({ kind: _kind, activity: _activity, service: _service, ...run }) => run);
    expect(
      results.map((each) => ({ ...each, seed: 'crashPoint' in each ? baseSeedOf(each.seed) : each.seed })),
    ).toMatchObject(kept);
    const summaryOf = (json: string) => {
      const {
        runs: count,
        failedRuns,
        virtualNs,
        failures,
      } = JSON.parse(json) as {
        failures: { id: string; runs: { seed: string }[] }[];
      } & Record<string, unknown>;
      const seeds = failures.flatMap(({ id, runs: failed }) =>
        failed.map(({ seed }) => `${id} ${baseSeedOf(seed)}`),
      );
      return { count, failedRuns, virtualNs, seeds: new Set(seeds) };
    };
    const { out } = detcdIn(
      project({ 'results.jsonl': fixtureText(fixture) }),
      'show',
      'results.jsonl',
      '--json',
    );
    expect(summaryOf(out)).toEqual(summaryOf(fixtureText(expectedOf(fixture))));
  },
);

describe('early results', () => {
  const show = (fixture: string): string =>
    detcdIn(project({ 'results.jsonl': fixtureText(fixture) }), 'show', 'results.jsonl').out;

  it('have their outages and the faults on each machine', { tags: 'slow' }, () => {
    const fixture = 'c9e1ce23/outages.results.jsonl';
    expect(readResults(fixturePath(fixture)).results.map(({ service }) => service)).toMatchObject([
      { attempts: 141, served: 99, longestOutage: { durationNs: 1_190_292_339, end: 'served' } },
      { attempts: 129, served: 36, longestOutage: { durationNs: 2_035_396_828, end: 'served' } },
    ]);
    expect(show(fixture)).toMatch(/outage +longest: 2 s \(seed 8\)/);
    const [first] = readResults(fixturePath('c9e1ce23/results.jsonl')).results;
    expect(first?.activity).toMatchObject({
      faults: { kill: 1 },
      machines: ['app'],
      tries: [['kill', 'app', 1]],
    });
  });

  it('of crash points are separate runs, which do not disagree', { tags: 'slow' }, () => {
    const fixture = 'c9e1ce23/points.results.jsonl';
    expect(new Set(readResults(fixturePath(fixture)).results.map(({ seed }) => seed)).size).toBe(39);
    expect(show(fixture)).not.toContain('not deterministic');
  });
});

describe('data from a newer release is refused by name', () => {
  const newer = (noun: string): string => `a newer release of detcd wrote this ${noun}, in format version 99`;
  /** A newer version may also have fields that this release does not know. */
  const withVersion99 = (fixture: string): string =>
    join(project({ file: fixtureText(fixture).replace(/"version":\d+/, '"version":99,"more":1') }), 'file');

  it('a trace', () => {
    const path = join(project({}), 'trace.detcd');
    writeFileSync(path, fixtureBytes('ab28c6a9/program.detcd').fill(99, 8, 9));
    expect(() => readRunFile(path)).toThrow(newer('trace'));
    expect(() => readRunFile(withVersion99('ab28c6a9/program.jsonl.gz'))).toThrow(newer('JSON lines trace'));
  });

  it('a history', () => {
    expect(() => parseRecorded('{"type":"history","format":"detcd","version":99,"more":1}')).toThrow(
      newer('history'),
    );
  });

  it('swarm results', () => {
    expect(() => readResults(withVersion99('ab28c6a9/results.jsonl'))).toThrow(
      newer('file of swarm results'),
    );
  });

  it('stored failures, which may state their version', () => {
    const read = (file: object) => [...readFailures(join(project({ file: JSON.stringify(file) }), 'file'))];
    expect(() => read({ $version: 99, tests: {} })).toThrow(newer('file of stored failures'));
    expect(() => read({ $version: 'one' })).toThrow('to have format version 1-4, found "one"');
    expect(read({ $version: 1, a: ['7'] })).toEqual([['a', ['7']]]);
    expect(read({ $version: ['7'] })).toEqual([['$version', ['7']]]);
  });

  it('but no version from the oldest to the current one', () => {
    const format = { noun: { messageId: 'a', fields: {}, message: 'a' }, oldest: 2, version: 3, reader: '' };
    const isRead = (version: unknown): boolean => findVersionProblem(format, version) === null;
    expect([1, 2, 2.5, 3, 4, '3', undefined].filter(isRead)).toEqual([2, 3]);
  });
});
