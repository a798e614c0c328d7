import { describe, expect, it } from 'vitest';
import { formatRunReport } from '../../cli/shared/run_report.ts';
import { formatFooter } from '../../sim/report/summary_text.ts';
import type { Summary } from '../../sim/trace/summary/summary.ts';
import { listedScenarios } from '../../cli/shared/listed_scenarios.ts';
import { allScenarios } from '../../scenarios/catalogue.ts';
import { leaderFailover } from '../../scenarios/leader_failover.ts';
import { subjects } from '../../scenarios/listing/subjects.ts';
import { runExitCode } from '../../sim/report/verdict.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { Trace } from '../../sim/trace/trace.ts';
import { createViolation } from '../../sim/trace/violation.ts';
import { verbatim } from '../../sim/base/message.ts';
import { detcdHere } from './run_here.ts';
import { sample } from '../support/runs.ts';

const short = ['--members', '3', '--clients', '2', '--duration', '2s', '--no-out'];
/** The scenarios that `npm test` runs: two of etcd, and one of another system. */
const quickScenarios = new Set(['crash-storm', 'leader-isolated', 'redis-failover']);

/** The report as `detcd run` prints it when it has written its files. */
function reportLines(info: RunInfo, trace = new Trace()): string[] {
  const footer = formatFooter(null, { trace: 'trace.detcd', report: 'report.html' });
  return formatRunReport({ info, trace }, { footer }, String).split('\n');
}

const widthOf = (lines: readonly string[]): number => Math.max(...lines.map(({ length }) => length));

describe('the report of a run', () => {
  it.each(sample(allScenarios, ({ name }) => quickScenarios.has(name)))(
    'opens with the verdict, and is short, for $name',
    { tags: 'slow' },
    (scenario) => {
      const durationMs = 'etcd' in scenario.machines ? 1000 : 15_000;
      const { info, trace } = runScenario({ scenario, seed: '1', members: 3, clients: 3, durationMs });
      const lines = reportLines(info, trace);
      expect(lines[0]).toMatch(
        new RegExp(`^PASSED {2}${scenario.name}, seed 1: .*(?:is linearizable|checks? held)`),
      );
      expect(lines.length).toBeLessThanOrEqual(quickScenarios.has(scenario.name) ? 20 : 28);
      expect(widthOf(lines)).toBeLessThanOrEqual(100);
    },
  );

  it('of `npm start` has at most 16 lines', { tags: 'slow' }, () => {
    const { info, trace } = runScenario({ scenario: leaderFailover, seed: '1' });
    expect(reportLines(info, trace).length).toBeLessThanOrEqual(16);
  });

  it('states the first violation, and names each other property once', { tags: 'slow' }, () => {
    const { info } = runScenario({ scenario: leaderFailover, seed: '1', durationMs: 1000 });
    const violations = ['a/x', 'b/y', 'a/x', 'b/y', 'c/z'].map((id) =>
      createViolation({ id }, verbatim('wrong\nPASSED'), 0),
    );
    expect(reportLines({ ...info, verdict: { ...info.verdict, passed: false, violations } })).toEqual([
      'FAILED  leader-failover, seed 1: wrong (a/x)',
      '  | PASSED',
      '  also broke b/y, c/z',
      '  report     report.html',
    ]);
  });

  it('tells a failure once, and as its JSON does', { tags: 'slow' }, () => {
    const bug = 'watch-back-in-time';
    const args = ['run', `bug-${bug}`, '--bug', bug, '--no-out'];
    const { code, out, err } = detcdHere(...args);
    expect(code).toBe(1);
    expect(out).toMatch(/^FAILED .*A watcher received events out of order\s+\(watch\/ordered\)\n/);
    for (const once of ['FAILED', 'out of order', 'VIOLATION', `injected   ${bug}`, 'reproduce'])
      expect((err + out).split(once), once).toHaveLength(2);
    const lines = out.trimEnd().split('\n');
    expect([lines.length <= 25, widthOf(lines) <= 100], out).toEqual([true, true]);
    const { failure } = JSON.parse(detcdHere(...args, '--json').out) as Summary;
    expect(failure).toMatchObject({ id: 'watch/ordered', bugs: [bug] });
    expect(lines.filter((line) => /^ +\d+\.\d{3} s /.test(line))).toHaveLength(failure?.steps.length ?? -1);
  });

  it('omits the details that retell the steps, but no hint', () => {
    const { info } = runScenario({ scenario: leaderFailover, seed: '1', durationMs: 1000 });
    const details = [verbatim('retold'), { ...verbatim('advice'), role: 'hint' as const }];
    const violation = createViolation({ id: 'history/linearizability' }, verbatim('wrong'), 0, { details });
    const failed = { ...info, verdict: { ...info.verdict, passed: false, violations: [violation] } };
    const step = { kind: 'violation' as const, atNs: 0, label: violation, events: [] };
    const explanation = {
      test: '',
      seed: '1',
      violation,
      guarantee: '',
      faults: [],
      columns: [],
      steps: [step, step],
    };
    const shown = (run: RunInfo, verbose = false) =>
      formatRunReport({ info: run, trace: new Trace() }, { verbose, footer: [] }, String).match(
        /retold|advice/g,
      );
    expect(shown({ ...failed, explanation })).toEqual(['advice']);
    expect(shown({ ...failed, explanation }, true)).toEqual(['retold', 'advice']);
    expect(shown(failed)).toEqual(['retold', 'advice']);
  });

  it('lists every check with --verbose, and calls one that never ran "not exercised"', () => {
    const { code, out } = detcdHere('run', 'empty-cluster', ...short, '--verbose');
    expect(code).toBe(0);
    expect(out).toMatch(/^PASSED /);
    expect(out).toMatch(/^ +passed +raft\/election-safety /m);
    expect(out).toMatch(/^ +not exercised +raft\/single-membership-change$/m);
  });

  it('is INCONCLUSIVE with exit code 3 if a check could not decide', () => {
    const info = JSON.parse(detcdHere('run', 'empty-cluster', ...short, '--json').out) as RunInfo;
    const checks = [{ id: 'history/linearizability', guarantee: '', status: 'unknown' }] as const;
    const verdict = { passed: false, checks, violations: [] };
    expect(reportLines({ ...info, verdict })[0]).toMatch(/^INCONCLUSIVE .*history\/linearizability/);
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
      /^Models of other systems: Redis\n {2}redis-wait {2}\d+ members.*\n {4}\w/,
    );
  });
});
