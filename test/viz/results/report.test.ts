import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { readResults, ResultsWriter } from '../../../sim/files/results_files.ts';
import { isResults } from '../../../viz/model/run_source.ts';
import { translatedMessage } from '../../../viz/model/text.ts';
import { campaignResults } from '../../../sim/report/results_tally.ts';
import type { FaultTries } from '../../../sim/trace/activity.ts';
import type { SwarmResult } from '../../../sim/search/swarm.ts';
import { parseResults } from '../../../sim/search/swarm_results.ts';
import { collect } from '../../../sim/report/swarm_report.ts';
import { formatSwarmReport } from '../../../sim/report/swarm_text.ts';
import { verbatim } from '../../../sim/base/message.ts';
import { mergeFindings } from '../../../viz/results/findings.ts';
import { inChinese } from '../languages.ts';
import { failure, result, resultsText, session } from './results.ts';

const reportOf = (runs?: readonly SwarmResult[], first = session) =>
  campaignResults(collect([parseResults('r.jsonl', resultsText(runs, first))]));
const tallyOf = (runs?: readonly SwarmResult[], first = session) =>
  reportOf(runs, first).subjects[0]?.tally ?? expect.unreachable();
const report = reportOf();

describe('the report of a swarm', () => {
  it('parses a file as the CLI does, ignoring an unfinished last line', () => {
    const folder = mkdtempSync(join(tmpdir(), 'detcd-results-'));
    try {
      const path = join(folder, 'results.jsonl');
      const text = `${resultsText()}{"kind":"run","scen`;
      writeFileSync(path, text);
      expect(parseResults(path, text)).toEqual(readResults(path));
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  });

  it('needs no `process`, which a browser lacks', () => {
    vi.stubGlobal('process', undefined);
    try {
      expect(reportOf()).toEqual(report);
    } finally {
      vi.unstubAllGlobals();
    }
  });

  it('translates the reasons for failure into Chinese', { tags: 'long' }, () => {
    expect(inChinese(() => report.campaign?.reasons.map(translatedMessage))).toEqual([
      '4 次运行中有 3 次失败',
      '“leader-isolated”在 3 次运行中从未达到这个目标：“it never did”',
    ]);
  });

  it('groups failures by cause, with a command that reproduces each run', () => {
    const { findings, listed } = tallyOf();
    expect(findings).toMatchObject([
      { id: failure.id, outcome: 'failed', runs: 2, examples: [1, 2] },
      { id: 'lease/expiry', outcome: 'passed', runs: 1, examples: [0] },
    ]);
    expect(listed[1]?.command).toBe(
      'npx detcd run leader-isolated --seed 2 --members 5 --clients 4 --duration 20s',
    );
    expect(listed[2]?.options.bugs).toEqual(['local-reads']);
  });

  describe('with one cause in two scenarios', () => {
    const failing = (scenario: string, seed: string, headline: string): SwarmResult =>
      result({
        scenario,
        seed,
        passed: false,
        checked: ['etcd/no-panic'],
        failures: [{ ...failure, signature: `${scenario} history`, headline: verbatim(headline) }],
      });
    const shown = (...runs: SwarmResult[]) => {
      const first = { ...session, scenarios: ['a', 'b'], goalRuns: {} };
      const collected = collect([parseResults('r.jsonl', resultsText(runs, first))]);
      const subjects = campaignResults(collected).subjects.map((each) => ({
        ...each,
        tally: each.tally ?? expect.unreachable(),
      }));
      return { text: formatSwarmReport(collected, (plain) => plain), findings: mergeFindings(subjects) };
    };

    it('has one finding, as the terminal has one cause', () => {
      const { text, findings } = shown(failing('a', '2', 'Stale.'), failing('b', '1', 'Stale.'));
      expect(text).toMatch(/1 cause\n {2}2x {2}Stale \(/);
      expect(findings).toMatchObject([{ runs: 2 }]);
      expect(findings[0]?.parts.map(({ subject }) => subject.name)).toEqual(['b', 'a']);
      expect(findings[0]?.parts[0].messages[0]?.message).toBe('Stale.');
    });

    it('has a headline that is true of both runs', () => {
      const { text, findings } = shown(failing('a', '1', 'Stale.'), failing('b', '1', 'Backwards.'));
      expect(findings[0]?.parts[0].messages[0]?.messageId).toBe('headline/not-linearizable');
      expect(text).toMatch(/2x {2}A response contradicts.*1 of them: Stale\.\s+1 of them: Backwards\./s);
    });
  });

  it('leads a finding with the run that has the fewest faults', () => {
    const runs = [3, 1, 2].map((crash, at) =>
      result({ seed: String(at), passed: false, failures: [failure], faults: { crash } }),
    );
    expect(tallyOf(runs).findings[0]).toMatchObject({ examples: [1, 2, 0], described: 0 });
  });

  it('fails the scenario that missed a goal, although its runs passed', () => {
    const runs = [result({}), result({ seed: '2' }), result({ scenario: 'other' })];
    expect(reportOf(runs).subjects.map(({ status }) => status)).toEqual(['failed', 'passed']);
  });

  it('adds up a cell, and has none for what was not tested', () => {
    const tries: FaultTries[] = [
      ['crash', 'a', 1],
      ['crash', 'a', 2],
      ['network', null, 1],
    ];
    const activity = { expectsFaults: true, reads: [], operations: [], machines: ['a', 'b'] };
    const { cells, untestedFamilies } = tallyOf(
      tries.map((each, at) =>
        result({ seed: String(at), activity: { ...activity, faults: { [each[0]]: 1 }, tries: [each] } }),
      ),
    );
    expect(cells).toEqual([
      { family: 'crash', machine: 'a', tries: 3 },
      { family: 'network', machine: 'a', tries: 1 },
      { family: 'network', machine: 'b', tries: 1 },
    ]);
    expect(untestedFamilies).toContain('pause');
    expect(untestedFamilies).not.toContain('crash');
  });

  it('stays small with 100,000 runs, and keeps the extremes', { tags: 'long' }, () => {
    const runs = Array.from({ length: 100_000 }, (_, at) =>
      result({ seed: String(at), metrics: { p99Ms: at } }),
    );
    // Only a comparison has distributions.
    const tally = tallyOf(runs, { ...session, variant: { label: 'base', index: 0, count: 1 } });
    const points = tally.distributions[0]?.points.map(([value, run]) => [value, tally.listed[run]?.seed]);
    expect([points?.[0], points?.at(-1)]).toEqual([
      [0, '0'],
      [99_999, '99999'],
    ]);
    expect(JSON.stringify(tally).length).toBeLessThan(50_000);
  });

  it('reports the canary separately, and the failpoints that never fired', () => {
    expect(report.subjects.map(({ tally }) => tally?.runs)).toEqual([3, 1]);
    expect(report.campaign).toMatchObject({
      outcome: 'failed',
      canary: { runs: 1, found: 1 },
      failpoints: { raftAfterSave: 0, walBeforeSync: 4, walAfterSync: 0 },
    });
  });

  it.each([
    ['', 'r.jsonl: expected the results of `detcd swarm`, found none'],
    ['{"kind":"run"}\n', 'r.jsonl: line 1: expected kind to be "detcd swarm", found "run"'],
    [`${resultsText([])}nonsense\n`, 'r.jsonl: line 2: expected a line of `detcd swarm`, found no JSON'],
    [
      `${resultsText([])}{"kind":"run","scenario":7}\n`,
      'r.jsonl: line 2: expected scenario to be a string, found 7',
    ],
    [
      resultsText([]).replace('"version":2', '"version":9'),
      'r.jsonl: a newer release of detcd wrote this file of swarm results, in format version 9. This release reads up to version 5: upgrade detcd',
    ],
  ])('rejects a malformed file with a precise message', (text, message) => {
    expect(() => parseResults('r.jsonl', text)).toThrow(message);
  });

  it('distinguishes results from JSON Lines traces by their first bytes', async () => {
    expect(await isResults(new Blob([resultsText()]))).toBe(true);
    expect(await isResults(new Blob(['{"kind":"boot"}\n']))).toBe(false);
    expect(await isResults(new Blob([]))).toBe(false);
  });

  it('recognizes results whose header was read and written again', async ({ onTestFinished }) => {
    const folder = mkdtempSync(join(tmpdir(), 'detcd-results-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const path = join(folder, 'again.jsonl');
    for (const header of parseResults('r.jsonl', resultsText()).sessions)
      new ResultsWriter(path, header, 0).close();
    expect(await isResults(new Blob([readFileSync(path)]))).toBe(true);
  });
});
