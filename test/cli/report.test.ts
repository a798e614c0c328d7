import { describe, expect, it } from 'vitest';
import { formatFooter, formatRow, formatRunReport } from '../../cli/shared/run_report.ts';
import { listedScenarios } from '../../cli/shared/listed_scenarios.ts';
import { allScenarios } from '../../scenarios/catalogue.ts';
import { leaderFailover } from '../../scenarios/leader_failover.ts';
import { subjects } from '../../scenarios/listing/subjects.ts';
import { runExitCode } from '../../sim/report/verdict.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { createViolation } from '../../sim/trace/violation.ts';
import { verbatim } from '../../sim/base/message.ts';
import { detcdHere } from './run_here.ts';
import { sample } from '../runs.ts';

const short = ['--members', '3', '--clients', '2', '--duration', '2s', '--no-out'];
/** The scenarios that `npm test` runs: two of etcd, and one of another system. */
const quickScenarios = new Set(['crash-storm', 'leader-isolated', 'redis-failover']);
const verdictLine = /^(?:PASSED|FAILED|INCONCLUSIVE) {2}/;

/** The report as `detcd run` prints it when it has written its files. */
function reportLines(info: RunInfo): string[] {
  const footer = formatFooter('npx detcd run', { trace: 'trace.detcd', report: 'report.html' });
  return formatRunReport(info, { rows: [formatRow('took', '1 s')], footer }, (text) => text).split('\n');
}

describe('the report of a run', () => {
  it.each(sample(allScenarios, ({ name }) => quickScenarios.has(name)))(
    'fits 24 lines and ends with the verdict for $name',
    { tags: 'slow' },
    (scenario) => {
      const durationMs = 'etcd' in scenario.machines ? 1000 : 15_000;
      const { info } = runScenario({ scenario, seed: '1', members: 3, clients: 3, durationMs });
      const lines = reportLines(info);
      expect(lines.at(-4)).toMatch(/^PASSED /);
      expect(lines.length).toBeLessThanOrEqual(24);
    },
  );

  it('has no row of operations if only the programs made calls', { tags: 'slow' }, () => {
    const { info } = runScenario({ scenario: leaderFailover, seed: '1', durationMs: 1000 });
    const { service: _, ...summary } = { ...info.summary, calls: { attempts: 18, served: 18 } };
    const rows = reportLines({ ...info, summary }).filter((line) => /^ {2}(?:operations|calls) /.test(line));
    expect(rows).toEqual([expect.stringContaining('18 of 18')]);
  });

  it('states the first violation, and folds the others after it', () => {
    const { info } = runScenario({
      scenario: allScenarios[0] as (typeof allScenarios)[0],
      seed: '1',
      durationMs: 1000,
    });
    const violations = ['a/x', 'a/x', 'a/x', 'b/y'].map((id) =>
      createViolation({ id }, verbatim('wrong'), 0),
    );
    const lines = reportLines({ ...info, verdict: { ...info.verdict, passed: false, violations } });
    expect(lines.filter((line) => /wrong|more violation/.test(line))).toEqual([
      '  a/x: wrong',
      '  3 more violations: a/x, b/y',
    ]);
  });

  it('prints a failure before the verdict, and lists no passed check', { tags: 'slow' }, () => {
    const bug = 'watch-back-in-time';
    const { code, out, err } = detcdHere('run', `bug-${bug}`, '--bug', bug, '--no-out');
    expect(code).toBe(1);
    expect(out).toMatch(/\n\n {2}A watcher received events out of order\.\n {2}watch\/ordered: /);
    for (const once of ['FAILED', 'out of order', 'watch/ordered: ', `Injected bug: ${bug}`])
      expect((err + out).split(once), once).toHaveLength(2);
    expect(out).toMatch(/\n {2}watch\/ordered: [^]*\nFAILED {2}.*watch\/ordered.*\n {2}reproduce .*\n$/);
    expect(out).not.toContain('raft/election-safety');
  });

  it('lists every check with --verbose, and calls one that never ran "not exercised"', () => {
    const { code, out } = detcdHere('run', 'empty-cluster', ...short, '--verbose');
    expect(code).toBe(0);
    expect(out).toMatch(/^ +passed +raft\/election-safety /m);
    expect(out).toMatch(/^ +not exercised +raft\/single-membership-change$/m);
    expect(out.trimEnd().split('\n').at(-2)).toMatch(verdictLine);
  });

  it('is INCONCLUSIVE with exit code 3 if a check could not decide', () => {
    const info = JSON.parse(detcdHere('run', 'empty-cluster', ...short, '--json').out) as RunInfo;
    const checks = [{ id: 'history/linearizability', guarantee: '', status: 'unknown' }] as const;
    const verdict = { passed: false, checks, violations: [] };
    expect(reportLines({ ...info, verdict }).at(-4)).toMatch(/^INCONCLUSIVE .*history\/linearizability/);
    expect(runExitCode(verdict)).toBe(3);
  });
});

describe('detcd list', () => {
  it('groups the scenarios by subject', () => {
    const { out } = detcdHere('list');
    expect(out).toMatch(/^etcd: clock faults\n {2}clock-drift, clock-steps\n/m);
    for (const { group } of listedScenarios) expect(out.split(`${group}\n`)).toHaveLength(2);
  });

  it('has a declared subject for every scenario, and a scenario for every subject', () => {
    expect(new Set([leaderFailover, ...allScenarios].map(({ subject }) => subject))).toEqual(
      new Set(Object.values(subjects)),
    );
  });

  it('describes only the scenarios that match all words', () => {
    const names = (...words: string[]): string[] =>
      (JSON.parse(detcdHere('list', ...words, '--json').out) as { name: string }[]).map(({ name }) => name);
    expect(names('REDIS', 'redis-wait')).toEqual(['redis-wait']);
    expect(names('redis')).not.toContain('leader-isolated');
    expect(detcdHere('list', 'redis-wait').out).toMatch(
      /^Redis model\n {2}redis-wait {2}\d+ members.*\n {4}\w/,
    );
  });
});
