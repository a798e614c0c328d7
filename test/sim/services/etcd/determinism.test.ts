import { describe, expect, it } from 'vitest';
import { catalogue } from '../../../../scenarios/catalogue.ts';
import { mixedRegisters, registers } from '../../../../scenarios/workloads/registers.ts';
import { openRun, type RunRequest, runScenario } from '../../../../sim/run/run.ts';
import { clusterOf, etcd, type EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import { decodeRunFile, encodeRunFile } from '../../../../sim/trace/codec.ts';
import { eventsOfKind } from '../../../../sim/trace/trace.ts';
import { DeterminismError } from '../../../../sim/world/guard.ts';
import { sample } from '../../../support/runs.ts';

const short = { members: 3, clients: 3, durationMs: 6000 } as const;

function run(request: Pick<RunRequest, 'scenario' | 'seed'> & Partial<RunRequest>) {
  return runScenario({ ...short, ...request });
}

/** `npm test` runs a sample of the catalogue, and the long checks run all of it. */
const tried = sample(catalogue, 40);

describe.each(tried)('$name', { tags: 'vital' }, (scenario) => {
  it('gives the same file for the same seed, and a different one for a different seed', () => {
    const first = run({ scenario, seed: '11' });
    const second = run({ scenario, seed: '11' });
    expect(Buffer.from(encodeRunFile(second)).equals(Buffer.from(encodeRunFile(first)))).toBe(true);
    expect(run({ scenario, seed: '12' }).info.digest).not.toBe(first.info.digest);
  });

  it('passes, and its recorded faults replay to the same digest', () => {
    const recorded = decodeRunFile(encodeRunFile(run({ scenario, seed: '21', durationMs: 12_000 }))).info;
    expect(recorded.verdict.violations).toEqual([]);
    expect(recorded.verdict.passed).toBe(true);
    const again = run({ scenario, seed: '21', durationMs: 12_000, faultSchedule: recorded.faultSchedule });
    expect(again.info.digest).toBe(recorded.digest);
    expect(again.info.faultSchedule).toEqual(recorded.faultSchedule);
  });
});

const calm: EtcdScenario = {
  name: 'calm',
  description: 'Nothing goes wrong.',
  machines: { etcd: etcd() },
  clients: short.clients,
  durationMs: short.durationMs,
  workload: registers(mixedRegisters),
  *nemesis() {},
};

describe('a run', { tags: 'vital' }, () => {
  it('passes through the wire codec as well as with messages passed by reference', () => {
    const seeds = Array.from({ length: 12 }, (_, seed) => String(seed));
    const inWireMode = (seed: string): boolean =>
      clusterOf(openRun({ scenario: calm, seed })).clusterState.wireMode;
    expect(seeds.some(inWireMode)).toBe(true);
    expect(seeds.every(inWireMode)).toBe(false);
    for (const seed of seeds) {
      expect(run({ scenario: calm, seed, durationMs: 1000 }).info.verdict.violations).toEqual([]);
    }
  });

  it('without faults, completes every operation and has one election', () => {
    const { info, trace } = run({ scenario: calm, seed: '1' });
    expect(info.summary.operations.unknown).toBe(0);
    expect(info.summary.operations.ok).toBeGreaterThan(100);
    expect(info.summary.elections).toBe(1);
    expect(eventsOfKind(trace, 'invoke').length).toBe(eventsOfKind(trace, 'return').length);
  });

  it.each([
    ['Math.random', () => Math.random()],
    ['Date.now', () => Date.now()],
    ['setTimeout', () => setTimeout(() => undefined, 1)],
    ['queueMicrotask', () => queueMicrotask(() => undefined)],
  ])('forbids %s, and restores it afterwards', (name, reach) => {
    const scenario: EtcdScenario = {
      ...calm,
      *nemesis(nemesis) {
        yield* nemesis.sleep(10);
        reach();
      },
    };
    expect(() => run({ scenario, seed: '1' })).toThrow(DeterminismError);
    expect(() => run({ scenario, seed: '1' })).toThrow(`${name} was called during a run`);
    expect(() => reach()).not.toThrow();
  });
});
