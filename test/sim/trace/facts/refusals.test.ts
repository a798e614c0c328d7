import { describe, expect, it } from 'vitest';
import { findScenario } from '../../../../scenarios/catalogue.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { TraceFacts } from '../../../../sim/trace/facts/facts.ts';
import { Kind } from '../../../../sim/trace/kinds.ts';
import { testSeed } from '../../../support/seed.ts';

/** The lines in which Raft itself logs a refusal, by the reasons that may stand for them. */
const lines = {
  'isLeader hasLeader': /ignored Msg(Pre)?Vote from .* lease is not expired/,
  'staleTerm isLeader hasLeader hasVoted newerLastTerm longerLog': /rejected Msg(Pre)?Vote from/,
  staleTerm: /ignored a Msg(Vote|Snap|TimeoutNow) message with lower term/,
};

describe('the refusals of vote requests', { tags: 'slow' }, () => {
  it('are those that the members log, with reasons that fit', () => {
    const reasons = new Set<string>();
    let [logged, missed] = [0, 0];
    const runs = [
      'odd-partitions',
      'leader-hunt',
      'late-messages',
      'power-failure',
      'lesson-conflict',
      'lesson-split-vote',
      'bug-commit-earlier-term',
    ];
    for (const [at, name] of runs.entries()) {
      const scenario = findScenario(name);
      if (scenario === undefined) throw new Error(`there is no scenario ${name}`);
      const { trace, info } = runScenario({ scenario, seed: String(testSeed + at), durationMs: 15_000 });
      const facts = new TraceFacts(trace, info.lanes);
      const expected = new Map<number, string>();
      for (let event = 0; event < trace.length; event++) {
        const found =
          trace.kinds[event] === Kind.log &&
          Object.entries(lines).find(([, line]) => line.test(trace.text(event, 1)));
        if (found) expected.set(trace.causes[event] as number, found[0]);
      }
      for (let event = 0; event < trace.length; event++) {
        const refusal = facts.refusalAt(event);
        if (refusal !== null) reasons.add(refusal.reason.kind);
        if (refusal?.type.endsWith('Vote') === true) {
          expect(expected.get(event)?.split(' '), `${name}, event ${event}`).toContain(refusal.reason.kind);
          expect(refusal.isIgnored).toBe(!expected.get(event)?.includes('hasVoted'));
        } else if (refusal === null && expected.has(event)) missed++;
      }
      logged += expected.size;
    }
    expect([...reasons]).toEqual(
      expect.arrayContaining(['hasLeader', 'hasVoted', 'newerLastTerm', 'conflict']),
    );
    // A member that crashes before it responds, for example, leaves no evidence.
    expect(missed).toBeLessThanOrEqual(logged / 10);
  });
});
