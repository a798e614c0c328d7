/** A violation's typed facts, and the decisions that rest on them instead of on its message's id. */
import { describe, expect, it } from 'vitest';
import {
  callback,
  type KnownFailure,
  msg,
  run,
  scenario,
  type Scenario,
  unique,
} from '../../../sim/api/library.ts';
import { matchesFailure, patternOf } from '../../../sim/run/verdict/known_failures.ts';
import { headlineOf } from '../../../sim/trace/summary/headline.ts';
import { about, type ViolationMessage } from '../../../sim/trace/subject.ts';
import { createViolation, type Violation } from '../../../sim/trace/violation.ts';

const app = callback(({ log }) => (log('paid', { order: 1 }), {}), { count: 2 });
const firstViolation = (more: Scenario): Violation =>
  run({ machines: { app }, durationMs: 500, recoveryMs: 100, nemesis: { faults: [] }, ...more })
    .violations[0] ?? expect.unreachable('the run passed');

describe('a violation', () => {
  it('states its subject, its scope and the role of each detail', () => {
    expect(firstViolation({ always: { once: ({ logs }) => unique(logs('paid'), 'order') } })).toMatchObject({
      name: 'once',
      scope: 'scenario',
      subject: { kind: 'duplicate' },
      details: [{ role: 'logLine' }, { role: 'logLine' }],
    });
  });

  it('keeps the subject behind a missed deadline', () => {
    const once = { withinMs: 100, holds: () => (unique([1, 1]), true) };
    expect(firstViolation({ eventually: { once } })).toMatchObject({
      kind: 'liveness',
      subject: { kind: 'missedDeadline', inner: { kind: 'duplicate' } },
    });
  });

  it('keeps the subject behind a failed phase', () => {
    const { subject } = firstViolation(
      scenario({
        machines: { app },
        workload: (client) => client.sleep(1),
        *setup(client) {
          yield* client.sleep(1);
          throw new TypeError('broken');
        },
      }),
    );
    expect(subject).toEqual({ kind: 'failedPhase', inner: { kind: 'uncaughtError' } });
  });

  it('takes its kind from a property that detcd does not know', () => {
    const violations = [{ ...msg('queue/stuck', 'stuck'), atNs: 0 }];
    const check = () => [
      { id: 'queue/drains', kind: 'liveness' as const, guarantee: 'It drains.', violations },
    ];
    expect(firstViolation({ check })).toMatchObject({ id: 'queue/drains', kind: 'liveness' });
  });

  it('has the headline of its subject, whatever its message', () => {
    const violation = createViolation({ id: 'a/b' }, about('doubleVote').msg('any/id', 'any text'), 0);
    expect(headlineOf(violation, [])?.messageId).toBe('headline/two-votes');
  });
});

describe('the printed entry of a failure', () => {
  const matching = (all: readonly Violation[]): number[][] =>
    all.map((violation) => {
      const pattern = patternOf(violation) ?? expect.unreachable();
      return all.flatMap((each, at) =>
        matchesFailure(pattern, { ...each, messageId: 'renamed' }) ? at : [],
      );
    });

  it("survives a renamed id, and hides no other result of the user's check", () => {
    const results = [
      msg('store/down', '{member} is down', { member: 'east' }),
      msg('store/down', '{member} is down', { member: 'west' }),
      msg('store/slow', '{member} is slow', { member: 'east' }),
      about('store:lost').msg('store/lost', '{member} is down', { member: 'east' }),
      false,
    ];
    const violations = results.map((result) => firstViolation({ check: () => result }));
    expect(matching(violations)).toEqual([[0, 1], [0, 1], [2], [3], [4]]);
  });

  it("hides no other failure of a service's property", () => {
    const messages: ViolationMessage[] = [
      msg('a/1', '{member}', { member: 1 }),
      msg('a/2', '{member} {index}', { member: 1, index: 2 }),
      about('lostVote').msg('a/3', '{member}', { member: 1 }),
    ];
    expect(matching(messages.map((each) => createViolation({ id: 'a/b' }, each, 0)))).toEqual([
      [0],
      [1],
      [2],
    ]);
  });

  it('cannot name a translation key', () => {
    const entry = { reason: 'r', id: 'scenario/check', messageId: 'scenario/duplicate' } as KnownFailure;
    expect(() => firstViolation({ knownFailures: [entry] })).toThrow(/messageId/);
  });
});
