import { describe, expect, it } from 'vitest';
import { nsPerMs } from '../../../core/limits.ts';
import { v2Keys } from '../../../scenarios/etcd/v2_keys.ts';
import { checkV2Store, checkV2Traffic } from '../../../scenarios/workloads/v2_traffic.ts';
import type { V2Operation } from '../../../sim/services/etcd/checkers/v2/operation.ts';
import { checkV2 } from '../../../sim/services/etcd/checkers/v2/store.ts';
import { openRun, runScenario } from '../../../sim/run/run.ts';
import { type ClientLog, clientLogs } from '../../../scenarios/workloads/client_logs.ts';
import { logsOf } from '../../support/client_lines.ts';

/** Runs the v2 scenario briefly, and returns the records that its clients logged. */
function linesOf(seed: string): readonly ClientLog[] {
  const run = openRun({ scenario: v2Keys, seed, durationMs: 3000 });
  run.finish();
  return clientLogs(run.state);
}

const lines = linesOf('3');

function runCheck(seen: readonly ClientLog[]) {
  const [check] = checkV2Traffic(logsOf(seen));
  return { messages: check?.violations.map(({ message }) => message), detail: check?.detail?.message };
}

type ResponseRecord = Pick<V2Operation, 'id' | 'outcome'>;

function hasValue({ topic, data }: ClientLog): boolean {
  const { outcome } = data as ResponseRecord;
  if (topic !== 'v2-response' || outcome.status !== 'ok' || outcome.output.error !== null) return false;
  return outcome.output.node?.value !== undefined && outcome.output.prevNode === null;
}

describe('traffic on the v2 API', () => {
  it('is linearizable in a run with faults', { tags: 'slow' }, () => {
    const { verdict } = runScenario({ scenario: v2Keys, seed: '2', durationMs: 4000 }).info;
    expect(verdict.violations).toEqual([]);
    const check = verdict.checks.find(({ id }) => id === 'v2/linearizability');
    expect(check?.status).toBe('passed');
    expect(Number(/^(\d+) operations$/.exec(check?.detail?.message ?? '')?.[1])).toBeGreaterThan(30);
  });

  it('the checker rejects a wrong value, and accepts a change that a request without a response explains', () => {
    expect(runCheck(lines).messages).toEqual([]);
    const at = lines.findIndex(hasValue);
    const line = lines[at] as ClientLog;
    const recorded = line.data as { outcome: { output: { node: object } } };
    const { output } = recorded.outcome;
    const outcome = {
      status: 'ok',
      output: { ...output, node: { ...output.node, value: 'never written' } },
    };
    const wrong = lines.with(at, { ...line, data: { ...recorded, outcome } });
    expect(runCheck(wrong).messages).toHaveLength(1);
    // Without a response, the request may or may not have been applied.
    expect(runCheck(lines.toSpliced(at, 1)).messages).toEqual([]);
  });

  it('the applied results fill in lost responses, but cannot refute the history', () => {
    const lossy = lines.filter(({ topic }) => topic !== 'v2-response');
    const statuses: string[] = [];
    checkV2Store(logsOf(lossy), (operations, budget) => {
      statuses.push(...operations.map(({ outcome }) => outcome.status));
      return checkV2(operations, budget);
    });
    expect(new Set(statuses)).toEqual(new Set(['ok']));

    const wrong = lines
      .toSpliced(lines.findIndex(hasValue), 1)
      .map((line) =>
        line.topic === 'v2-applied'
          ? { ...line, data: { ...(line.data as object), outcome: { status: 'ok', output: { error: 999 } } } }
          : line,
      );
    expect(checkV2Traffic(logsOf(wrong))).toEqual(checkV2Traffic(logsOf(lines)));
  });

  it('a search that runs out of steps is not a pass', { tags: 'slow' }, () => {
    const check: typeof v2Keys.check = (observed) => [
      checkV2Store(observed, (operations) => checkV2(operations, { stepsMax: 1 })),
    ];
    const { verdict } = runScenario({ scenario: { ...v2Keys, check }, seed: '3', durationMs: 2500 }).info;
    expect(verdict).toMatchObject({ passed: false, violations: [] });
    expect(verdict.checks.find(({ id }) => id === 'v2/linearizability')?.status).toBe('unknown');
  });

  it('works if the cluster has fewer members than the clients target', () => {
    const run = openRun({ scenario: v2Keys, seed: '1', members: 1, durationMs: 2000 });
    run.runUntil(2000 * nsPerMs);
    const logged = clientLogs(run.state);
    expect(new Set(logged.map(({ client }) => client))).toEqual(new Set([1, 2, 3]));
    expect(runCheck(logged).messages).toEqual([]);
  });

  it('the checker reports how many operations it checked', () => {
    const requested = lines.filter(({ topic }) => topic === 'v2-request').length;
    expect(runCheck(lines).detail).toBe(`${requested} operations`);
    expect(runCheck([]).detail).toBe('0 operations');
  });
});
