/** A swarm that tests a patch: its steering, its verdict and its report. */
import { describe, expect, it } from 'vitest';
import { storedFormats } from '../../../../sim/base/stored_formats.ts';
import { collect, reportJson, swarmExitCode } from '../../../../sim/report/swarm_report.ts';
import { formatSwarmReport } from '../../../../sim/report/swarm_text.ts';
import type { PatchResult, ResponseDifference } from '../../../../sim/search/patch_results.ts';
import { steeredRuns } from '../../../../sim/search/steering.ts';
import {
  onlyShard,
  runKey,
  type SwarmPlan,
  type SwarmResult,
  swarmRuns,
} from '../../../../sim/search/swarm.ts';
import { parseResults } from '../../../../sim/search/swarm_results.ts';
import { failing, result } from './results.ts';

describe('steering', () => {
  const scenarios = Array.from({ length: 30 }, (_, at) => `s${at}`);
  const plan: SwarmPlan = { scenarios, firstSeed: 1, runs: 90, shard: onlyShard, canaryEvery: 0 };

  /** Each line is named after the scenario that reaches it. All of them reach `hot`. */
  function play(lines: string[], own = plan, results: SwarmResult[] = []): SwarmResult[] {
    for (const { scenario, seed } of steeredRuns(own, lines, results))
      results.push(
        result(scenario, Number(seed), { work: 10, patch: { lines: { hot: [], [scenario]: [] } } }),
      );
    return results;
  }
  const runsOf = (results: SwarmResult[], name: string): number =>
    results.filter(({ scenario }) => scenario === name).length;

  it('gives most seeds to the scenarios that reach the rare lines', () => {
    const results = play(['hot', 's2', 's5']);
    expect(new Set(results.map(runKey)).size).toBe(90);
    expect([runsOf(results, 's2'), runsOf(results, 's5')].every((runs) => runs > 25)).toBe(true);
    expect(new Set(results.map(({ scenario }) => scenario)).size).toBe(30);
  });

  it('keeps the plan if no line is rare', () => {
    expect(play(['hot', 'never']).map(runKey)).toEqual([...swarmRuns(plan)].map(runKey));
  });

  it('tries the other scenarios sooner while a line has not run', () => {
    const early = (lines: string[]): number => runsOf(play(lines).slice(0, 24), 's2');
    expect(early(['s2', 'never'])).toBeLessThan(early(['s2']));
  });

  it('repeats no run after a resume, or in another shard', () => {
    const resumed = play(['s2'], plan, play(['s2']).slice(0, 40));
    const shards = [1, 2].flatMap((number) => play(['s2', 's3'], { ...plan, shard: { number, count: 2 } }));
    for (const results of [resumed, shards])
      expect([results.length, new Set(results.map(runKey)).size]).toEqual([90, 90]);
  });
});

describe('the results', () => {
  const changes = {
    base: 'v3.6.18',
    lines: ['a.go:1', 'a.go:2', 'a.go:3'],
    declarations: [],
    uncompared: [],
  };
  const difference: ResponseDifference = {
    kind: 'status',
    field: 'dbSizeQuota',
    expected: '5',
    found: '0',
    request: 'status()',
    member: 1,
    atNs: 0,
  };
  const patchOf = (compared: number, ...differences: ResponseDifference[]): PatchResult => ({
    lines: { 'a.go:2': ['crash'] },
    comparison: { responses: 10, compared, differences },
  });

  function collected(...results: SwarmResult[]) {
    const session = {
      kind: 'detcd swarm',
      version: storedFormats.results.version,
      build: '',
      bugs: [],
      sources: {},
      goalRuns: {},
      shard: onlyShard,
      defaults: { a: { members: 3, clients: 2, durationMs: 9000 } },
      against: 'v3.6.18',
      changes,
    };
    const lines = [session, ...results.map((each) => ({ kind: 'run', ...each, etcd: '../etcd' }))];
    return collect([
      parseResults('results.jsonl', lines.map((line) => `${JSON.stringify(line)}\n`).join('')),
    ]);
  }

  it('of a pass lead with the lines that never ran', () => {
    const swarm = collected(result('a', 1, { patch: patchOf(7), failpoints: { 'a.go:2': 1 } }));
    expect(swarmExitCode(swarm)).toBe(0);
    expect(swarm.changes?.lines[1]).toEqual({ line: 'a.go:2', runs: 1, faults: ['crash'], hits: 1 });
    expect(formatSwarmReport(swarm, String)).toMatch(
      /^PASSED .*\n +never ran +2 of 3 .*\n +a\.go:1, 3\n[^]*70%/,
    );
  });

  it('group the differences by request and field, each with its commands', () => {
    const swarm = collected(
      result('a', 1, { patch: patchOf(10, { ...difference, field: 'version' }) }),
      result('a', 2, { patch: patchOf(10, difference) }),
      result('a', 3, { patch: patchOf(10, { ...difference, found: '1' }) }),
    );
    const groups = reportJson(swarm).comparison?.differences ?? [];
    expect(groups.map(({ field, runs }) => [field, runs.length])).toEqual([
      ['dbSizeQuota', 2],
      ['version', 1],
    ]);
    expect(groups[0]?.runs[0]?.reproduce).toBe(
      'npx detcd swarm a --from 2 --seeds 1 --duration 1s --etcd ../etcd --against v3.6.18',
    );
    expect(swarmExitCode(swarm)).toBe(5);
  });

  it('fail despite a difference, and do not pass if nothing was compared', () => {
    const failed = { ...failing('a', 1, 'check', 'text'), patch: patchOf(10, difference) };
    const swarms = [collected(failed), collected(result('a', 1, { patch: patchOf(0) }))];
    expect(swarms.map(swarmExitCode)).toEqual([1, 3]);
  });
});
