import { type EtcdOperation, type EtcdRequest, type EtcdResponse, checkLeases } from '../plain_history.ts';
import { describe, expect, it } from 'vitest';
import { nsPerSecond } from '../../../../../../core/limits.ts';

let ids = 0;
function operation(
  from: number,
  to: number,
  input: EtcdRequest,
  output: EtcdResponse | null,
  client = 'c1',
): EtcdOperation {
  const id = ++ids;
  return {
    id,
    process: 1,
    client,
    input,
    callNs: from * nsPerSecond,
    callSequence: 2 * id,
    returnNs: to * nsPerSecond,
    returnSequence: 2 * id + 1,
    outcome: output === null ? { status: 'unknown' } : { status: 'ok', output },
  };
}

const grant = operation(
  0,
  1,
  { kind: 'leaseGrant', lease: '7', ttl: 10 },
  { kind: 'leaseGrant', lease: '7', ttl: 10, revision: 1 },
);
const renew = (from: number, ttl: number | null): EtcdOperation =>
  operation(
    from,
    from + 1,
    { kind: 'leaseKeepAlive', lease: '7' },
    ttl === null ? null : { kind: 'leaseKeepAlive', ttl },
  );
const attach = (from: number, found: boolean): EtcdOperation =>
  operation(
    from,
    from + 1,
    { kind: 'put', key: 'k', value: 'v', lease: '7' },
    found ? { kind: 'put', revision: 2 } : { kind: 'error', error: 'leaseNotFound' },
  );
const revoke = (from: number): EtcdOperation =>
  operation(from, from + 1, { kind: 'leaseRevoke', lease: '7' }, { kind: 'leaseRevoke', revision: 3 });

const check = (operations: EtcdOperation[]): string[] =>
  checkLeases({ operations }, {}).violations.map(({ guarantee }) => guarantee);

describe('leases', () => {
  it('name the clients in a violation, and leave the operations to its details', () => {
    const violationOf = (...operations: EtcdOperation[]) => checkLeases({ operations }, {}).violations[0];
    const early = violationOf(grant, renew(8, 10), { ...attach(12, false), client: 'c2' });
    expect(early?.message).toBe(
      'c2 found lease 7 gone by 13 s, but the renewal that c1 requested at 8 s guaranteed it until 18 s',
    );
    expect(early?.details).toHaveLength(2);
    expect(violationOf(grant, attach(2, false))?.fields).toMatchObject({
      request: { messageId: 'lease/grant' },
    });
  });

  it('do not expire before their TTL', () => {
    expect(check([grant, attach(5, true), attach(12, false)])).toEqual([]);
    expect(check([grant, attach(5, false)])).toEqual(['notEarly']);
    expect(check([grant, attach(8, false)])).toEqual(['notEarly']);
    expect(check([grant, revoke(3), attach(5, false)])).toEqual([]);
  });

  it('are extended by an acknowledged renewal, but not by one without a response', () => {
    expect(check([grant, renew(8, 10), attach(15, true)])).toEqual([]);
    expect(check([grant, renew(8, 10), attach(15, false)])).toEqual(['renewed']);
    expect(check([grant, renew(8, null), attach(15, false)])).toEqual([]);
  });
});

/**
 * Operations that prove an active leader: a put every 300 ms and a renewal of another lease every second.
 * Times are in seconds.
 */
function activeLeader(term: number, from: number, to: number, every = 0.3): EtcdOperation[] {
  const operations: EtcdOperation[] = [];
  for (let at = from, count = 0; at < to; at = from + ++count * every) {
    const put = operation(
      at,
      at + 0.01,
      { kind: 'put', key: 'other', value: 'v' },
      { kind: 'put', revision: 2, term },
      'c2',
    );
    operations.push(put);
  }
  return operations;
}
const renewOther = (at: number, term: number): EtcdOperation =>
  operation(
    at,
    at + 0.01,
    { kind: 'leaseKeepAlive', lease: '8' },
    { kind: 'leaseKeepAlive', ttl: 30, term },
    'c3',
  );

describe('the expiry deadline of a lease', () => {
  const evident = (operations: EtcdOperation[], slowPpm = 0): string[] =>
    checkLeases({ operations }, { slowPpm }).violations.map(({ guarantee }) => guarantee);
  /**
   * Returns an operation at `from` seconds that shows that the lease still exists. The lease has a 10 s TTL
   * and was granted at 1 s. The checker's deadline for its expiry adds an election timeout and the time to
   * revoke it.
   */
  const alive = (from: number): EtcdOperation => attach(from, true);

  it('follows from an active leader and a renewal that proves its lease timers ran', () => {
    const leader = [...activeLeader(1, 0, 40), renewOther(6, 1)];
    expect(evident([grant, ...leader])).toEqual([]);
    expect(evident([grant, ...leader, alive(24)])).toEqual([]);
    expect(evident([grant, ...leader, alive(26.5)])).toEqual(['notImmortal']);
    const offender = alive(30);
    const [found] = checkLeases({ operations: [grant, ...leader, offender] }, {}).violations;
    expect(found?.operations[0]).toBe(offender.id);
    expect(found?.fields).toMatchObject({ client: 'c1' });
    expect(found?.message).toContain(
      'found lease 7 alive at 30 s, but it should have expired by 17.01 s, and the leader of term 1 has been active for',
    );
    // Without the renewal of another lease, nothing proves that the leader's lease timers were running. The
    // checker then allows extra time for the leader to apply its log.
    expect(evident([grant, ...activeLeader(1, 0, 40), alive(26.5)])).toEqual([]);
    expect(evident([grant, ...activeLeader(1, 0, 40), alive(31)])).toEqual(['notImmortal']);
  });

  it('is postponed by a renewal, or a possible one', () => {
    const leader = [...activeLeader(1, 0, 60), renewOther(6, 1)];
    expect(evident([grant, ...leader, renew(9, 10), alive(26.5)])).toEqual([]);
    expect(evident([grant, ...leader, renew(9, 10), alive(34)])).toEqual(['notImmortal']);
    expect(evident([grant, ...leader, renew(9, null), alive(34)])).toEqual([]);
    // A successful renewal itself proves that the lease was alive.
    expect(evident([grant, ...leader, renew(15, 10)])).toEqual([]);
    expect(evident([grant, ...leader, renew(30, 10)])).toEqual(['notImmortal']);
  });

  it('is postponed by a new leader', () => {
    const leaders = [
      ...activeLeader(1, 0, 15),
      renewOther(6, 1),
      ...activeLeader(2, 15, 60),
      renewOther(22, 2),
    ];
    expect(evident([grant, ...leaders, alive(30)])).toEqual([]);
    expect(evident([grant, ...leaders, alive(44)])).toEqual(['notImmortal']);
    const restless = Array.from({ length: 12 }, (_, at) => activeLeader(at + 1, at * 5, at * 5 + 5)).flat();
    expect(evident([grant, ...restless, alive(59)])).toEqual([]);
  });

  it('is unknown while no leader can commit, or if responses carry no term', () => {
    const asleep = [...activeLeader(1, 0, 15), renewOther(6, 1), ...activeLeader(1, 30, 32)];
    expect(evident([grant, ...asleep, alive(31)])).toEqual([]);
    expect(
      evident([grant, ...activeLeader(1, 0, 15), renewOther(6, 1), ...activeLeader(1, 30, 44), alive(42)]),
    ).toEqual(['notImmortal']);
    expect(evident([grant, ...activeLeader(1, 0, 15), renewOther(6, 1), alive(40)])).toEqual([]);
    expect(evident([grant, ...activeLeader(0, 0, 60), alive(50)])).toEqual([]);
  });

  it('assumes the slowest clock', () => {
    const leader = [...activeLeader(1, 0, 60), renewOther(6, 1)];
    expect(evident([grant, ...leader, alive(40)], 500_000)).toEqual([]);
    expect(evident([grant, ...leader, alive(58)], 500_000)).toEqual(['notImmortal']);
    expect(evident([grant, ...leader, alive(59)], 1_000_000)).toEqual([]);
  });
});
