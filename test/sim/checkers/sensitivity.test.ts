import {
  type EtcdOperation,
  type EtcdRequest,
  type EtcdResponse,
  checkLeases,
} from '../services/etcd/checkers/plain_history.ts';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';

const numRuns = Number(process.env['DETCD_RUNS'] ?? 40);
const byName = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);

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
    checkLeases({ operations }, {}).violations.map(({ guarantee }) => guarantee);
  const gaps = fc.array(fc.integer({ min: 100, max: 4900 }), { maxLength: 6 });

  it('live for their TTL, however they were renewed', async () => {
    const caught = new Set<string>();
    const found = (operations: EtcdOperation[]): string[] => {
      const names = broken(operations);
      for (const name of names) caught.add(name);
      return names;
    };
    await fc.assert(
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
        },
      ),
      { numRuns },
    );
    expect([...caught].toSorted(byName)).toEqual(['notEarly', 'renewed']);
  });
});
