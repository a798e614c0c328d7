import {
  type EtcdOperation,
  type EtcdRequest,
  type EtcdResponse,
  checkLeases,
  checkSessions,
} from './plain_history.ts';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { nsPerSecond } from '../../core/limits.ts';
import { leaseGuarantees } from '../../sim/services/etcd/checkers/leases.ts';
import { sessionGuarantees } from '../../sim/services/etcd/checkers/sessions.ts';
import { drawFrom } from './linearizability/histories.ts';
import { mayBeOld } from './store/naive_store.ts';
import { realStoreHistory } from './store/real_store.ts';

const numRuns = Number(process.env['DETCD_RUNS'] ?? 40);
const byName = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);
const seeds = fc.integer({ min: 1, max: 100_000 });

describe('sessions', () => {
  const shape = {
    operations: 60,
    clients: 3,
    keys: 3,
    unknownPer1000: 30,
    values: 0,
    puts: 40,
    gets: 40,
    swaps: 5,
    deletes: 5,
    rich: true,
  };
  const revisionOf = ({ input, outcome }: EtcdOperation): number =>
    outcome.status !== 'ok' || outcome.output.kind === 'error' || input.kind === 'compact'
      ? 0
      : (outcome.output.revision ?? 0);

  it('of real histories are accepted, and rejected if a response is older than the previous one', () => {
    let injected = 0;
    const broken = new Set<string>();
    const property = fc.property(seeds, fc.nat(), fc.boolean(), (seed, pick, onlyReads) => {
      // Sometimes keep only the reads. If the history has writes, the mutation violates read-your-writes
      // before any other session guarantee.
      const history = realStoreHistory(shape, drawFrom(seed)).filter(
        ({ input }) => !onlyReads || input.kind === 'range',
      );
      expect(checkSessions(history).violations).toEqual([]);
      const later = history.filter((each) =>
        history.some(
          (other) =>
            !mayBeOld(each.input) &&
            other.process === each.process &&
            (other.returnNs ?? Infinity) < each.callNs &&
            revisionOf(each) > 0 &&
            revisionOf(other) > 1,
        ),
      );
      const victim = later[pick % Math.max(1, later.length)];
      if (victim?.outcome.status !== 'ok') return;
      const { output } = victim.outcome;
      const back = { ...victim, outcome: { status: 'ok' as const, output: { ...output, revision: 1 } } };
      const { violations } = checkSessions(history.map((each) => (each === victim ? back : each)));
      expect(violations[0]?.operations).toContain(victim.id);
      for (const { guarantee } of violations) broken.add(guarantee);
      injected++;
    });
    fc.assert(property, { numRuns });
    expect(injected).toBeGreaterThan(numRuns / 2);
    expect([...broken].toSorted(byName)).toEqual(Object.keys(sessionGuarantees).toSorted(byName));
  });
});

describe('leases', () => {
  const operation = (
    id: number,
    fromMs: number,
    toMs: number,
    input: EtcdRequest,
    output: EtcdResponse,
  ): EtcdOperation => ({
    id,
    process: 1,
    input,
    callNs: fromMs * 1_000_000,
    callSequence: 2 * id,
    returnNs: toMs * 1_000_000,
    returnSequence: 2 * id + 1,
    outcome: { status: 'ok', output },
  });
  /**
   * Builds the history of a 5 s lease that is renewed after each of the intervals in `gaps` (ms). `afterMs`
   * after the last renewal, a client finds it alive or expired, according to `alive`.
   */
  const life = (gaps: readonly number[], afterMs: number, alive: boolean): EtcdOperation[] => {
    const grant: EtcdRequest = { kind: 'leaseGrant', lease: '7', ttl: 5 };
    const out = [operation(1, 0, 10, grant, { kind: 'leaseGrant', lease: '7', ttl: 5, revision: 1 })];
    let now = 0;
    for (const gap of gaps) {
      now += gap;
      const renew: EtcdRequest = { kind: 'leaseKeepAlive', lease: '7' };
      out.push(operation(out.length + 1, now, now + 10, renew, { kind: 'leaseKeepAlive', ttl: 5 }));
    }
    const put: EtcdRequest = { kind: 'put', key: 'k', value: 'v', lease: '7' };
    const response: EtcdResponse = alive
      ? { kind: 'put', revision: 2 }
      : { kind: 'error', error: 'leaseNotFound' };
    return [...out, operation(out.length + 1, now + afterMs, now + afterMs + 10, put, response)];
  };
  const broken = (operations: EtcdOperation[]): string[] =>
    checkLeases({ operations }, { graceNs: 2 * nsPerSecond }).violations.map(({ guarantee }) => guarantee);
  const gaps = fc.array(fc.integer({ min: 100, max: 4900 }), { maxLength: 6 });

  it('live for their TTL and not much longer, however they were renewed', () => {
    const caught = new Set<string>();
    const found = (operations: EtcdOperation[]): string[] => {
      const names = broken(operations);
      for (const name of names) caught.add(name);
      return names;
    };
    fc.assert(
      fc.property(
        gaps,
        fc.integer({ min: 20, max: 4980 }),
        fc.integer({ min: 7030, max: 60_000 }),
        (g, soon, late) => {
          expect(broken(life(g, soon, true))).toEqual([]);
          expect(broken(life(g, late, false))).toEqual([]);
          // If the lease expires within its initial TTL, the checker reports `notEarly`, regardless of
          // renewals. If it expires later, but too soon after a renewal, it reports `renewed`.
          const age = g.reduce((sum, gap) => sum + gap, soon);
          const early = age < 4980 ? 'notEarly' : age > 5030 ? 'renewed' : expect.any(String);
          expect(found(life(g, soon, false))).toEqual([early]);
          expect(found(life(g, late, true))).toEqual(['notImmortal']);
        },
      ),
      { numRuns },
    );
    expect([...caught].toSorted(byName)).toEqual(Object.keys(leaseGuarantees).toSorted(byName));
  });
});
