/** Checks that the convergence check reports every kind of difference between members. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Member } from '../../../../core/server/member.ts';
import { mixedRegisters, registers } from '../../../../scenarios/workloads/registers.ts';
import type { Cluster } from '../../../../sim/services/etcd/builtin/cluster.ts';
import { differentHashes, laggingWatchers } from '../../../../sim/services/etcd/builtin/convergence.ts';
import { openCluster } from './open_cluster.ts';

function idleCluster(): Cluster {
  const workload = registers({ ...mixedRegisters, pauseMeanMs: 10 });
  const { cluster, run } = openCluster({ seed: 'agreement', clients: 2, workload });
  cluster.run(1_500_000_000);
  expect(run.close().info.verdict).toMatchObject({ passed: true, violations: [] });
  return cluster;
}

const cluster = idleCluster();

function difference(): string | null {
  return (cluster.disagreement() ?? laggingWatchers(cluster) ?? differentHashes(cluster))?.message ?? null;
}

function memberOf(number: number): Member {
  const member = cluster.processes[number - 1]?.member;
  if (!member) throw new Error(`n${number} is not running`);
  return member;
}

type Field = readonly [object: object, name: string, value: unknown];

/**
 * Ways to make one member's state differ from the others'. Each key is a substring of the violation message
 * that is expected.
 */
const mutants: Readonly<Record<string, (number: number, by: number) => Field>> = {
  applied: (number, by) => {
    const member = memberOf(number);
    return [member, 'appliedIndex', member.appliedIndex - by];
  },
  'has not applied all': (number, by) => {
    const member = memberOf(number);
    return [member, 'commitIndex', member.commitIndex + by];
  },
  'differs from that of': (number, by) => {
    const member = memberOf(number);
    return [member, 'stateDigest', member.stateDigest + by];
  },
  'is not running': (number) => [cluster.processes[number - 1] ?? {}, 'member', null],
  'did not catch up to the latest revision': (number, by) => {
    const watches = memberOf(number).state?.watches ?? {};
    return [watches, by % 2 === 0 ? 'unsyncedCount' : 'victimCount', by];
  },
  'different hashes': (number, by) => {
    const { store } = memberOf(number);
    if (store === null) throw new Error('the member has no store');
    const { hash, ...rest } = store.hashKv();
    return [store, 'hashKv', () => ({ ...rest, hash: (hash + by) >>> 0 })];
  },
};

describe('the convergence check', () => {
  it.each(Object.keys(mutants))('reports a difference: %s', async (expected) => {
    await fc.assert(
      fc.property(fc.constantFrom(1, 2, 3), fc.integer({ min: 1, max: 1000 }), (number, by) => {
        expect(difference()).toBeNull();
        const [object, name, value] = mutants[expected]?.(number, by) ?? [{}, '', null];
        const own = Object.getOwnPropertyDescriptor(object, name);
        Object.defineProperty(object, name, { value, configurable: true, writable: true });
        const message = difference();
        if (own === undefined) Reflect.deleteProperty(object, name);
        else Object.defineProperty(object, name, own);
        expect(message).toContain(expected);
      }),
      // Run only three cases, because a run keeps at most three violations per invariant, and the hash
      // comparison is one invariant.
      { numRuns: 3 },
    );
  });
});
