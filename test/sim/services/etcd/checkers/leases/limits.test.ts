import { type EtcdOperation, type EtcdRequest, type EtcdResponse, checkLeases } from '../plain_history.ts';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { nsPerMs } from '../../../../../../core/limits.ts';
import { runs } from '../../../../../support/runs.ts';
import { type Draw, drawFrom } from '../../../../checkers/linearizability/histories.ts';

const electionMs = 1000;
const endMs = 60_000;
const lease = '7';

/** The history of one lease under changing leaders, with every step as late as etcd allows. */
interface LeaseHistory {
  readonly operations: EtcdOperation[];
  /**
   * The latest time by which the lease must have expired. `reign` is the period of leadership at that time.
   */
  readonly goneMs: number;
  readonly reign: Reign;
}

interface Reign {
  readonly term: number;
  readonly fromMs: number;
  readonly untilMs: number;
}

function reignsOf(draw: Draw): Reign[] {
  const reigns: Reign[] = [];
  for (let [fromMs, term] = [0, 1]; fromMs < endMs; term += 1 + draw(2)) {
    const untilMs = draw(3) === 0 ? endMs : Math.min(endMs, fromMs + 500 + draw(30_000));
    reigns.push({ term, fromMs, untilMs });
    fromMs = untilMs + draw(3000);
  }
  return reigns;
}

function leaseHistory(seed: number): LeaseHistory {
  const draw = drawFrom(seed);
  const operations: EtcdOperation[] = [];
  const add = (client: string, fromMs: number, input: EtcdRequest, output: EtcdResponse): void => {
    const id = operations.length + 1;
    const [callNs, returnNs] = [fromMs * nsPerMs, (fromMs + 1 + draw(20)) * nsPerMs];
    const when = { callNs, callSequence: 2 * id, returnNs, returnSequence: 2 * id + 1 };
    operations.push({ id, process: 1, client, input, ...when, outcome: { status: 'ok', output } });
  };
  const reigns = reignsOf(draw);
  const ttl = 2 + draw(6);
  const grantMs = 1500 + draw(3000);
  const renewals = Array.from({ length: draw(4) }, (_, at) => grantMs + (at + 1) * (200 + draw(ttl * 700)));
  let dueMs = 0;
  let last = reigns[0] as Reign;
  for (const reign of reigns) {
    const { term, fromMs, untilMs } = reign;
    const isThere = grantMs < untilMs && (dueMs === 0 || dueMs > fromMs);
    // A new leader restarts the TTL and adds an election timeout.
    if (dueMs > 0 && isThere) dueMs = fromMs + 300 + ttl * 1000 + electionMs;
    for (let ms = fromMs + 200; ms < untilMs; ms += 20 + draw(180)) {
      add('c1', ms, { kind: 'put', key: 'other', value: 'v' }, { kind: 'put', revision: 2, term });
    }
    for (let ms = fromMs + 300; ms < untilMs; ms += 1000 + draw(4000)) {
      add('c2', ms, { kind: 'leaseKeepAlive', lease: '8' }, { kind: 'leaseKeepAlive', ttl: 9, term });
    }
    if (grantMs >= fromMs && grantMs < untilMs - 50) {
      add('c3', grantMs, { kind: 'leaseGrant', lease, ttl }, { kind: 'leaseGrant', lease, ttl, term });
      dueMs = grantMs + 25 + ttl * 1000;
    }
    for (const ms of renewals) {
      if (dueMs === 0 || ms < fromMs || ms >= untilMs - 50 || ms >= dueMs) continue;
      add('c3', ms, { kind: 'leaseKeepAlive', lease }, { kind: 'leaseKeepAlive', ttl, term });
      dueMs = Math.max(dueMs, ms + 25 + ttl * 1000);
    }
    if (dueMs > 0 && isThere) last = reign;
    // Add 500 ms for the leader's expiry scan, and 7 s because the revocation may be lost once and retried.
    const goneMs = dueMs + 500 + 7000;
    if (dueMs > 0 && goneMs < untilMs) return { operations, goneMs, reign };
  }
  return { operations, goneMs: Math.max(dueMs, last.fromMs), reign: last };
}

function foundAt(ms: number, { operations, reign: { term } }: LeaseHistory): EtcdOperation[] {
  const id = operations.length + 1;
  const kvs = [{ key: 'k', value: 'v', modRevision: 2, lease }];
  return [
    ...operations,
    {
      id,
      process: 2,
      client: 'c4',
      input: { kind: 'range', key: 'k' },
      callNs: ms * nsPerMs,
      callSequence: 2 * id,
      returnNs: (ms + 5) * nsPerMs,
      returnSequence: 2 * id + 1,
      outcome: { status: 'ok', output: { kind: 'range', kvs, count: 1, revision: 2, term } },
    },
  ];
}

const check = (operations: readonly EtcdOperation[]): string[] =>
  checkLeases({ operations }, {}).violations.map(({ guarantee }) => guarantee);

describe('a lease under changing leaders', () => {
  const seeds = fc.integer({ min: 1, max: 1_000_000 });

  it('may exist until its leader revokes it, however late', { tags: 'slow' }, async () => {
    await fc.assert(
      fc.property(seeds, (seed) => {
        const history = leaseHistory(seed);
        const lastMs = Math.min(history.goneMs - 1, history.reign.untilMs);
        expect(check(history.operations)).toEqual([]);
        expect(check(foundAt(lastMs, history))).toEqual([]);
      }),
      { numRuns: runs(60, 5000) },
    );
  });

  it('is a violation if it still exists after a leader had enough time to revoke it', async () => {
    let injected = 0;
    await fc.assert(
      fc.property(seeds, (seed) => {
        const history = leaseHistory(seed);
        const { goneMs, reign } = history;
        // Compute a time by which the checker must report a lease that still exists. It allows for ten
        // responses from the new leader, the old leader stepping down, and applying the log. It then adds the
        // TTL, an election timeout, the grace period, and one-second gaps between responses.
        const ripeMs = Math.max(reign.fromMs + 10_000, goneMs) + 7000 + electionMs + 12_000;
        if (ripeMs > reign.untilMs - 500) return;
        injected++;
        expect(check(foundAt(ripeMs, history))).toEqual(['notImmortal']);
      }),
      { numRuns: runs(60, 5000) },
    );
    expect(injected).toBeGreaterThan(0);
  });
});
