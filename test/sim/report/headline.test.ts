/** How a violation is stated: its headline, and the labels of its steps. */
import { describe, expect, it } from 'vitest';
import { verbatim } from '../../../sim/base/message.ts';
import { abridge, type Leg } from '../../../sim/explain/action.ts';
import { abridgeApart, distinctSummaries } from '../../../sim/explain/distinguish.ts';
import { invariantGuarantees } from '../../../sim/services/etcd/invariants/invariants.ts';
import { headlineOf } from '../../../sim/trace/summary/headline.ts';
import { operationLabel } from '../../../sim/trace/operation_label.ts';
import { createViolation, type Violation } from '../../../sim/trace/violation.ts';
import { builtInProfiles } from '../../../sim/services/profiles.ts';

const violationOf = (id: string, text = 'wrong', atNs = 0): Violation =>
  createViolation({ id }, verbatim(text), atNs);

describe('a headline', () => {
  it("exists for each of etcd's invariants", () => {
    const ids = Object.values(invariantGuarantees).map(({ id }) => id);
    expect(ids.filter((id) => headlineOf(violationOf(id), builtInProfiles) === undefined)).toEqual([]);
  });

  it("does not replace the message of the user's check", () => {
    expect(headlineOf(violationOf('scenario/check'), builtInProfiles)).toBeUndefined();
  });

  it("comes from the service's profile, unless its checker is generic", () => {
    const ids = ['etcd/no-panic', 'postgres/recovers', 'zookeeper/lock-progress', 'raft/one-vote'];
    const idsWith = (profiles: typeof builtInProfiles) =>
      ids.filter((id) => headlineOf(violationOf(id), profiles) !== undefined);
    expect([idsWith(builtInProfiles), idsWith([])]).toEqual([ids, ['raft/one-vote']]);
  });

  it('is absent for a property that is named like an inherited field', () => {
    expect(headlineOf(violationOf('constructor'), builtInProfiles)).toBeUndefined();
  });

  it('calls a write lost only if an invariant has shown that before the stale read', () => {
    const read = {
      ...violationOf('history/linearizability', '', 5),
      subject: { kind: 'staleRead' } as const,
      fields: { key: 'k' },
    };
    const idWith = (atNs: number) =>
      headlineOf(read, builtInProfiles, [read, violationOf('etcd/acknowledged-writes', '', atNs)])?.messageId;
    expect([idWith(4), idWith(6)]).toEqual(['headline/lost-and-stale', 'headline/stale-read']);
  });
});

describe('shortened labels', () => {
  const start = 'UPDATE accounts SET balance = 0, updated_at = now(), version = version + 1, closed = true';

  it('show where long statements differ', () => {
    const requests = ['id = 1', 'id = 2', 'id = 1'].map((condition): Leg => {
      const text = `${start} WHERE ${condition}`;
      return { atNs: 0, order: 0, cause: 0, deliveries: [], summary: abridge(text, 72), text };
    });
    const distinct = distinctSummaries(requests);
    expect(requests.map((request) => distinct.get(request))).toEqual(
      [1, 2, 1].map((id) => `UPDATE accounts SET balance = 0, \u2026 WHERE id = ${id}`),
    );
  });

  it('do not lose the end of a deeply indented statement', () => {
    const text = ['', 'DELETE', 'FROM', 'a', 'WHERE', 'id = 1'].join(`\n${' '.repeat(40)}`);
    expect(abridge(text, 40)).toBe('DELETE FROM a WHERE id = 1');
  });

  it('do not separate a credential from its name', () => {
    const labels = abridgeApart([1, 2].map((id) => `GET /${start}?password=hunter2hunter2&a&b&id=${id}`));
    expect(new Set(labels).size).toBe(2);
    expect(labels.join()).not.toContain('hunter2');
  });
});

it('spells out the empty branches and the compares of a txn', () => {
  expect(operationLabel('txn ; else txn if 1 hold: ; else range d')).toBe(
    'txn do nothing; else txn if 1 compare holds: do nothing; else range d',
  );
});
