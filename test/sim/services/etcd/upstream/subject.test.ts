import { expect, it } from 'vitest';
import { verbatim } from '../../../../../sim/base/message.ts';
import { verdictOf } from '../../../../../sim/run/verdict/verdict.ts';
import { Subject } from '../../../../../sim/services/etcd/upstream/subject.ts';
import type { RunWarning } from '../../../../../sim/trace/run_info.ts';
import { createViolation } from '../../../../../sim/trace/violation.ts';
import { result } from '../../../search/swarm/results.ts';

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
  { atNs: 9, isSetAside: true },
  { atNs: 9, needs: [], isSetAside: false },
  { atNs: 1, isSetAside: false },
])('sets a violation aside only if the omission may be its cause: %j', ({ needs, atNs, isSetAside }) => {
  const outcome = outcomeOf(needs, (subject) => {
    for (const isAvoided of [true, false]) subject.onRequest('txn', isAvoided, 5);
    const { cause } = subject.setAside(createViolation({ id: 'scenario/check' }, verbatim('sample'), atNs));
    expect(cause).toEqual(isSetAside ? { leftOut: 'txn' } : undefined);
  });
  expect(outcome).toBe(isSetAside ? 'inconclusive' : 'passed');
});
