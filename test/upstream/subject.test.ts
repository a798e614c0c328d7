import { expect, it } from 'vitest';
import { verbatim } from '../../sim/base/message.ts';
import { verdictOf } from '../../sim/run/verdict/verdict.ts';
import { Subject } from '../../sim/services/etcd/upstream/subject.ts';
import type { RunWarning } from '../../sim/trace/run_info.ts';
import { createViolation } from '../../sim/trace/violation.ts';
import { result } from '../search/swarm/results.ts';

function outcomeOf(needs: string[] | undefined, act: (subject: Subject) => void) {
  const warnings: RunWarning[] = [];
  const subject = new Subject(
    { warn: (message, more) => void warnings.push({ ...message, ...more }) },
    needs,
  );
  act(subject);
  subject.conclude();
  return verdictOf([result('a', 1, { warnings })], 'sample').outcome;
}

it.each([
  [undefined, [true], 'inconclusive'],
  [undefined, [true, false], 'passed'],
  [['txn'], [true, false], 'inconclusive'],
  [['txn'], [false], 'passed'],
  [[], [true], 'passed'],
])('with the needs %j and the avoided txns %j is %s', (needs, avoided, outcome) => {
  expect(outcomeOf(needs, (subject) => avoided.forEach((each) => subject.onRequest('txn', each, 0)))).toBe(
    outcome,
  );
});

it.each([
  { id: 'etcd/progress', name: 'defragment', isFull: true, needs: [], isSetAside: true },
  { id: 'etcd/progress', name: 'defragment' },
  { id: 'etcd/progress', name: 'txn', isFull: true },
  { id: 'etcd/hash-kv', name: 'defragment', isFull: true },
  { id: 'scenario/check', name: 'txn', isSetAside: true },
  { id: 'scenario/check', name: 'txn', needs: [] },
  { id: 'scenario/check', name: 'txn', atNs: 1 },
])('sets a violation aside only if the omission may be its cause: %j', (row) => {
  const { id, name, needs, atNs = 9, isFull = false, isSetAside = false } = row;
  const outcome = outcomeOf(needs, (subject) => {
    for (const isAvoided of [true, false]) subject.onRequest(name, isAvoided, 5);
    const violation = createViolation({ id }, verbatim('sample'), atNs);
    const { cause } = subject.setAside(violation, { isOfEtcd: id !== 'scenario/check', isFull });
    expect(cause).toEqual(isSetAside ? { leftOut: name } : undefined);
  });
  expect(outcome).toBe(isSetAside ? 'inconclusive' : 'passed');
});
