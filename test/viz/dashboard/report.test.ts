import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { readResults } from '../../../sim/files/results_files.ts';
import { isResults, sourceOf } from '../../../viz/model/run_source.ts';
import { translatedMessage } from '../../../viz/model/text.ts';
import { failedRunAddress, spanText } from '../../../viz/page/dashboard.ts';
import { parseResults } from '../../../sim/search/swarm_results.ts';
import { swarmReport } from '../../../viz/worker/swarm_report.ts';
import { inChinese } from '../languages.ts';
import { failure, result, resultsText } from './results.ts';

const report = swarmReport({ type: 'swarm', files: [{ name: 'r.jsonl', text: resultsText() }] });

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

  it('tells the runs of one seed apart by their crash points', () => {
    const crashPoint = { point: 2, fault: 'kill', description: 'kill app' } as const;
    const text = resultsText([result({ passed: false, failures: [failure], crashPoint })]);
    const { failures } = swarmReport({ type: 'swarm', files: [{ name: 'r.jsonl', text }] });
    expect(failures).toMatchObject([{ runs: [{ fault: 'kill app' }] }]);
  });

  it('needs no `process`, which a browser lacks', () => {
    const files = [{ name: 'r.jsonl', text: resultsText() }];
    vi.stubGlobal('process', undefined);
    try {
      expect(swarmReport({ type: 'swarm', files })).toEqual(report);
    } finally {
      vi.unstubAllGlobals();
    }
  });

  it('translates the reasons for failure into Chinese', () => {
    expect(inChinese(() => report.reasons.map(translatedMessage))).toEqual([
      '4 次运行中有 3 次失败',
      '“leader-isolated”在 3 次运行中从未达到这个目标：“it never did”',
    ]);
  });

  it('groups failures by cause, with a command that reproduces each run', () => {
    const [first, second] = report.failures;
    expect(first?.runs.map(({ seed }) => seed)).toEqual(['2', '3']);
    expect(first?.runs[0]?.again).toBe(
      'npx detcd run leader-isolated --seed 2 --members 5 --clients 4 --duration 20s',
    );
    expect(first?.runs[1]?.bugs).toEqual(['local-reads']);
    expect(first?.runs[0]?.known).toBe(true);
    expect(second?.runs[0]?.known).toBe(false);
  });

  it('reports the canary separately, fired and never armed failpoints, and runs per minute', () => {
    expect(report.canary).toMatchObject({ runs: 1, found: 1 });
    expect(report.runs).toBe(4);
    expect(report.failpoints).toEqual({ raftAfterSave: 0, walBeforeSync: 4 });
    expect(report.failpointsNeverArmed).toContain('walAfterSync');
    expect(report.failpointsNeverArmed).not.toContain('walBeforeSync');
    expect(report.pace).toEqual([4, 1]);
    expect(report.passed).toBe(false);
    expect(structuredClone(report)).toEqual(report);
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
      'r.jsonl: expected results of version 2, found version 9',
    ],
  ])('rejects a malformed file with a precise message', (text, message) => {
    expect(() => parseResults('r.jsonl', text)).toThrow(message);
  });

  it('distinguishes results from JSON Lines traces by their first bytes', async () => {
    expect(await isResults(new Blob([resultsText()]))).toBe(true);
    expect(await isResults(new Blob(['{"kind":"boot"}\n']))).toBe(false);
    expect(await isResults(new Blob([]))).toBe(false);
  });

  it('links to a failed run with the sizes and bugs it had', () => {
    const run = report.failures[0]?.runs[1];
    if (run === undefined) throw new Error('no failed run');
    expect(sourceOf(new URL(`http://page/${failedRunAddress(run)}`), { getElementById: () => null })).toEqual(
      {
        kind: 'live',
        request: {
          scenario: 'leader-isolated',
          seed: '3',
          options: { members: 5, clients: 4, durationMs: 20_000, bugs: ['local-reads'] },
        },
      },
    );
  });

  it('formats durations', () => {
    expect([400, 12_000, 200_000, 4_800_000, 100_000_000].map(spanText)).toEqual([
      '0 s',
      '12 s',
      '3 min 20 s',
      '1 h 20 min',
      '1 d 3 h',
    ]);
  });
});
