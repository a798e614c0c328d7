import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { formatElapsed } from '../../../sim/report/format.ts';
import { progressLine, SwarmProgress } from '../../../cli/commands/swarm.ts';
import { type Campaign, isRealFailure, runCampaign } from '../../../sim/pool/campaign.ts';
import type { Runner, RunOutcome, SeedJob } from '../../../sim/pool/worker_pool.ts';
import type { SwarmRun } from '../../../sim/search/swarm.ts';
import { failing, result } from '../search/swarm/results.ts';
import { verbatim } from '../../../sim/base/message.ts';
import { createViolation } from '../../../sim/trace/violation.ts';
import { loader } from '../../../cli/shared/run_selection.ts';

const scenario = loader.load('calm-days');
const campaign = {
  plan: { scenarios: ['a', 'b'], firstSeed: 1, runs: 20, shard: { number: 1, count: 1 }, canaryEvery: 0 },
  settings: { bugs: [] },
  scenarioOf: () => scenario,
  runLimitMs: Infinity,
} satisfies Campaign;

/** A runner that records each run and returns a canned outcome asynchronously. */
class FakeRunner implements Runner {
  readonly received: string[] = [];
  private readonly outcome: (run: SwarmRun) => RunOutcome;

  constructor(outcome: (run: SwarmRun) => RunOutcome) {
    this.outcome = outcome;
  }

  run({ run }: SeedJob): Promise<RunOutcome> {
    this.received.push(`${run.scenario}${run.seed}`);
    return new Promise((resolve) => setImmediate(() => resolve(this.outcome(run))));
  }

  stop(): Promise<void> {
    return Promise.resolve();
  }
}

const passes = (run: SwarmRun): RunOutcome => ({
  kind: 'result',
  result: result(run.scenario, Number(run.seed)),
});
const failsWith = (run: SwarmRun): RunOutcome => ({
  kind: 'result',
  result: failing(run.scenario, Number(run.seed), 'check', 'message'),
});

describe('a campaign', () => {
  it('gives every run to one runner, and each result to the listener', async () => {
    const runners = [new FakeRunner(passes), new FakeRunner(passes), new FakeRunner(passes)];
    const counts: number[] = [];
    const made = await runCampaign(campaign, runners, (_, state) => counts.push(state.results.length));
    expect(runners.flatMap(({ received }) => received).toSorted((x, y) => (x < y ? -1 : 1))).toHaveLength(20);
    expect(new Set(runners.flatMap(({ received }) => received)).size).toBe(20);
    expect(runners.every(({ received }) => received.length > 3)).toBe(true);
    expect(counts).toEqual(Array.from({ length: 20 }, (_, i) => i + 1));
    expect(made).toHaveLength(20);
  });

  it('skips the runs of an earlier session', async () => {
    const runner = new FakeRunner(passes);
    await runCampaign({ ...campaign, before: [result('a', 1), result('b', 7)] }, [runner], () => undefined);
    expect(runner.received).toHaveLength(18);
    expect(runner.received).not.toContain('a1');
    expect(runner.received).not.toContain('b7');
  });

  it('stops after a failure that satisfies `stopsAfter`, but not after a canary', async () => {
    const fails = new FakeRunner((run) => (run.seed === '3' ? failsWith(run) : passes(run)));
    await runCampaign({ ...campaign, stopsAfter: isRealFailure }, [fails], () => undefined);
    expect(fails.received).toEqual(['a1', 'b1', 'a2', 'b2', 'a3']);
    const collects = new FakeRunner(failsWith);
    expect(await runCampaign(campaign, [collects], () => undefined)).toHaveLength(20);
    const plan = { ...campaign.plan, canaryEvery: 2 };
    const canaries = new FakeRunner((run) => {
      const outcome = run.canary ? failsWith(run) : passes(run);
      return outcome.kind === 'result'
        ? { ...outcome, result: { ...outcome.result, canary: run.canary } }
        : outcome;
    });
    await runCampaign({ ...campaign, plan, stopsAfter: isRealFailure }, [canaries], () => undefined);
    expect(canaries.received).toHaveLength(30);
  });

  it('stops on request, and starts no run once the time is up', async () => {
    const stop = { requested: false };
    const runner = new FakeRunner(passes);
    await runCampaign(campaign, [runner], ({ seed }) => (stop.requested = seed === '2'), stop);
    expect(runner.received).toEqual(['a1', 'b1', 'a2']);
    const late = new FakeRunner(passes);
    expect(await runCampaign({ ...campaign, timeMs: 0 }, [late], () => undefined)).toEqual([]);
    expect(late.received).toEqual([]);
  });

  it('records a lost run as a failure', async () => {
    const lost = new FakeRunner(() => ({
      kind: 'lost',
      violation: createViolation({ id: 'run/thread-survives' }, verbatim('out of memory'), 0),
      wallMs: 7,
    }));
    const [first] = await runCampaign(
      { ...campaign, plan: { ...campaign.plan, runs: 1 } },
      [lost],
      () => undefined,
    );
    expect(first).toMatchObject({ scenario: 'a', seed: '1', passed: false, digest: null, wallMs: 7 });
    expect(first?.members).toBe(scenario.machines['etcd']?.members);
    expect(first?.failures[0]).toMatchObject({ id: 'run/thread-survives', message: 'out of memory' });
  });
});

describe('the progress line', () => {
  const made = [result('a', 1), failing('a', 2, 'c', 's'), result('a', 3, { canary: true, passed: false })];

  it('shows progress, speed and remaining time', () => {
    const state = { results: made, elapsedMs: 6000 };
    expect(progressLine(state, { runs: 33, timeMs: Infinity })).toBe(
      '3/33 runs  30 seeds/min  1 min 0 s left  1 failed',
    );
    expect(progressLine(state, { runs: Infinity, timeMs: 16_000 })).toBe(
      '3 runs  30 seeds/min  10 s left  1 failed',
    );
    expect(progressLine({ results: [], elapsedMs: 0 }, { runs: 9, timeMs: Infinity })).toBe(
      '0/9 runs  0 seeds/min',
    );
  });

  it('goes to a pipe every 30 s', () => {
    const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
    onTestFinished(() => write.mockRestore());
    const progress = new SwarmProgress(true);
    const limits = { runs: Infinity, timeMs: Infinity };
    for (const elapsedMs of [1000, 30_000, 31_000, 60_000])
      progress.update({ results: made, elapsedMs }, limits);
    progress.clear();
    expect(write.mock.calls).toEqual([6, 3].map((rate) => [`swarm  3 runs  ${rate} seeds/min  1 failed\n`]));
  });

  it('formats durations in readable units', () => {
    expect([900, 61_000, 7_500_000].map(formatElapsed)).toEqual(['1 s', '1 min 1 s', '2 h 5 min']);
  });
});
