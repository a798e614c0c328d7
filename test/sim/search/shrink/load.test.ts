import { describe, expect, it } from 'vitest';
import { mixedRegisters, registers } from '../../../../scenarios/workloads/registers.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { etcd, type EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import { rangesOf } from '../../../../sim/search/shrink/candidates.ts';
import { workloadCalls } from '../../../../sim/search/shrink/shrunk_steps.ts';
import { decodeRunFile, encodeRunFile } from '../../../../sim/trace/codec.ts';
import type { ClientLoad } from '../../../../sim/trace/run_info.ts';

const calm: EtcdScenario = {
  name: 'calm-load',
  description: 'Nothing goes wrong.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 2,
  durationMs: 4000,
  workload: registers(mixedRegisters),
  *nemesis() {},
};

function callsOf(load: readonly ClientLoad[], client: number) {
  const file = runScenario({ scenario: calm, seed: '4', load });
  return workloadCalls(file).filter((call) => call.client === `c${client}`);
}

const whole = [1, 2].map((client) => callsOf([], client));
const of = (client: number) => whole[client - 1] ?? [];
const numbered = (client: number, numbers: readonly number[]) =>
  rangesOf(numbers.map((number) => ({ number, atNs: of(client)[number - 1]?.atNs ?? 0 })));

describe('a client with a partial workload', () => {
  it(
    'performs the kept operations unchanged and at their original times, without affecting other clients',
    { tags: 'slow' },
    () => {
      expect(of(1).length).toBeGreaterThan(20);
      const kept = [2, 3, 7, 15, 16];
      const load = [{ client: 1, operations: numbered(1, kept) }];
      expect(load[0]?.operations).toHaveLength(3);
      const left = callsOf(load, 1);
      // A swap's expected value depends on earlier reads, so compare only the randomly drawn key and value.
      const drawn = (calls: typeof left) =>
        calls.map(({ description }) => description.replace(/, if it is .*/, ''));
      expect(drawn(left)).toEqual(drawn(of(1).filter((_, i) => kept.includes(i + 1))));
      // The kept operations form contiguous ranges. Only the first operation of each range starts at its
      // original time.
      expect(left[0]?.atNs).toBe(of(1)[1]?.atNs);
      expect(left[2]?.atNs).toBe(of(1)[6]?.atNs);
      expect(drawn(callsOf(load, 2))).toEqual(drawn(of(2)));
    },
  );

  it('stops after the last kept operation', { tags: 'slow' }, () => {
    const left = callsOf([{ client: 2, operations: numbered(2, [1, 2, 3]) }], 2);
    expect(left).toEqual(of(2).slice(0, 3));
  });

  it('does nothing if no operation is kept', { tags: 'slow' }, () => {
    expect(callsOf([{ client: 1, operations: [] }], 1)).toEqual([]);
  });

  it('is recorded in the trace, and replays from it', { tags: 'slow' }, () => {
    const load = [{ client: 1, operations: [] }];
    const { info } = decodeRunFile(encodeRunFile(runScenario({ scenario: calm, seed: '4', load })));
    expect(info.options.load).toEqual(load);
    const again = runScenario({ scenario: calm, seed: info.seed, load: info.options.load ?? [] });
    expect(again.info.digest).toBe(info.digest);
    expect(runScenario({ scenario: calm, seed: '4' }).info.digest).not.toBe(info.digest);
  });

  it('stops skipping sleeps if its script never performs an operation', () => {
    const waiting: EtcdScenario = {
      ...calm,
      *workload(client) {
        for (let i = 0; i < 20_000; i++) yield* client.sleep(1);
      },
    };
    const load = [{ client: 1, operations: [{ first: 5, last: 5, atNs: 0 }] }];
    expect(runScenario({ scenario: waiting, seed: '1', load }).info.verdict.passed).toBe(true);
  });
});
