/** The selection of actions, on a constructed run. */
import { expect, it } from 'vitest';
import type { Failure } from '../../../sim/explain/failure.ts';
import { selectSafety } from '../../../sim/explain/select.ts';

it('does not take two messages that never arrived for parts of one read', () => {
  const at = (order: number) => ({ atNs: order, order, cause: -1, events: [order] });
  const framing = { kind: 'split', sizes: [1, 1] };
  const unrelated = { ...at(0), kind: 'message', lane: 3, to: 4, request: { summary: 'lost' } };
  const torn = { ...at(1), kind: 'message', lane: 1, to: 2, request: { summary: 'torn', framing } };
  const cited = { ...at(2), kind: 'log', lane: 2, summary: 'invalid message' };
  const failure = {
    run: {
      all: [unrelated, torn, cited],
      ancestorsOf: () => [torn],
      capture: { trace: { timesNs: [0, 1, 2] } },
    },
    violation: { atNs: cited.atNs, evidence: cited.events, operations: [] },
    faultGroups: [],
    accounts: { steps: [], evidence: [] },
    // This leaves only the rules about evidence and its causes.
    isExplainedByService: true,
  };
  expect(selectSafety(failure as unknown as Failure).actions).toEqual([torn, cited]);
});

it('does not wait for the response to a cited call that had timed out', () => {
  const at = (order: number) => ({ atNs: order, order, cause: -1, events: [order] });
  const call = { ...at(0), kind: 'message', lane: 1, to: 2, operation: 1, request: { summary: 'write' } };
  const endOf = (cited: object): number =>
    selectSafety({
      run: {
        all: [{ ...cited, response: { summary: 'ok', arrival: at(3) } }],
        childrenOf: () => [],
        capture: { trace: { timesNs: [0, 1, 2, 3] } },
      },
      violation: { atNs: 2, evidence: [], operations: [1] },
      faultGroups: [],
      accounts: { steps: [], evidence: [] },
      isExplainedByService: true,
    } as unknown as Failure).endNs;
  expect(endOf(call)).toBe(3);
  expect(endOf({ ...call, failure: { ...at(1), text: 'timeout' } })).toBe(2);
});
