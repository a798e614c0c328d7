import { describe, expect, it } from 'vitest';
import { onFastestClock } from '../../../../sim/services/etcd/checkers/history/etcd_history.ts';
import { parseJsonLines } from '../../../../sim/services/etcd/checkers/history/json_lines.ts';
import { checkParsedHistory, parseRecorded } from '../../../../sim/files/history_file.ts';
import * as leases from '../../../../sim/services/etcd/checkers/leases.ts';
import {
  checkLeases,
  type EtcdHistory,
  type EtcdOperation,
  historyOf,
  writeJsonLines,
} from '../../services/etcd/checkers/plain_history.ts';

const second = 1_000_000_000;

function operation(
  id: number,
  [callNs, returnNs]: readonly [number, number],
  input: EtcdOperation['input'],
  output: Extract<EtcdOperation['outcome'], { status: 'ok' }>['output'],
): EtcdOperation {
  const places = { callSequence: 2 * id, returnSequence: 2 * id + 1 };
  return { id, process: 1, callNs, returnNs, ...places, input, outcome: { status: 'ok', output } };
}

const granted = operation(
  1,
  [0, second / 10],
  { kind: 'leaseGrant', lease: '7', ttl: 6 },
  { kind: 'leaseGrant', lease: '7', ttl: 6, revision: 1, term: 2 },
);

/** A renewal that finds the lease gone. */
const goneAt = (ns: number): EtcdOperation =>
  operation(
    2,
    [ns, ns + second / 100],
    { kind: 'leaseKeepAlive', lease: '7' },
    { kind: 'leaseKeepAlive', ttl: 0, revision: 1, term: 2 },
  );

function broken(ns: number, fastPpm: number): boolean {
  const history = { operations: [granted, goneAt(ns)], watches: [] };
  const own = checkLeases(history, { fastPpm }).violations.length > 0;
  // The lease check must give the same result with a clock bound as with TTLs shortened by `onFastestClock`.
  const shortened = onFastestClock(historyOf(history), fastPpm);
  expect(leases.checkLeases(shortened, {}).violations.length > 0).toBe(own);
  return own;
}

describe('a history with a clock drift bound', () => {
  const clocks = { fastPpm: 200_000, slowPpm: 100_000 };
  const operations = [granted, goneAt(5.2 * second)];
  const verdict = (history: EtcdHistory): string =>
    checkParsedHistory(parseRecorded(writeJsonLines(history)), { stepsMax: 1000 }).violations.map(
      ({ id }) => id,
    )[0] ?? 'none';

  it('is checked with that bound', () => {
    expect(verdict({ operations, watches: [] })).toBe('lease/no-early-expiry');
    expect(verdict({ operations, watches: [], clocks })).toBe('none');
  });

  it('round-trips through JSON lines', () => {
    expect(parseJsonLines(writeJsonLines({ operations, watches: [], clocks }))).toEqual(
      historyOf({ operations, watches: [], clocks }),
    );
    const none = writeJsonLines({ operations, watches: [], clocks: { fastPpm: 0, slowPpm: 0 } });
    expect(parseJsonLines(none)).toEqual(historyOf({ operations, watches: [] }));
  });
});

describe('a history under a bound on fast clocks', () => {
  it('guarantees a lease for its TTL on the fastest clock', () => {
    expect(broken(5.2 * second, 0)).toBe(true);
    expect(broken(5.2 * second, 200_000)).toBe(false);
    expect(broken(4.8 * second, 200_000)).toBe(true);
    expect(broken(6.1 * second, 0)).toBe(false);
  });

  it('is unchanged if the bound is 0', () => {
    const history = historyOf({ operations: [granted], watches: [] });
    expect(onFastestClock(history, 0)).toBe(history);
  });

  it('changes only the TTLs', () => {
    const put = operation(3, [1, 2], { kind: 'put', key: 'a', value: 'b' }, { kind: 'put', revision: 2 });
    const history = historyOf({ operations: [granted, put], watches: [] });
    const { operations } = onFastestClock(history, 500_000);
    expect(operations[1]).toBe(history.operations[1]);
    expect(operations[0]).toMatchObject({
      id: 1,
      callNs: 0,
      input: { lease_grant: { TTL: 4 } },
      outcome: { output: { lease_grant: { TTL: 4 } } },
    });
  });
});
