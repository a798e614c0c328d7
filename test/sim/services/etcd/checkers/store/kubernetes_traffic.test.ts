import { describe, expect, it } from 'vitest';
import { drawFrom } from '../../../../checkers/linearizability/histories.ts';
import { checkStore } from '../plain_history.ts';
import { kubernetesHistory, withStaleRead } from './kubernetes_traffic.ts';

describe.each([10, 200])("Kubernetes' traffic on %i objects", { tags: 'slow' }, (objects) => {
  const history = kubernetesHistory({ operations: 10_000, objects, lists: 5 }, drawFrom(1));
  const lost = history.filter(({ outcome }) => outcome.status === 'unknown').length;
  const budget = { stepsMax: 10 * lost };

  it('passes in a few steps per write without a response', () => {
    const { verdict, steps } = checkStore({ operations: history, watches: [] }, budget);
    expect(lost).toBeGreaterThan(100);
    expect({ verdict, hasSearched: steps > 0 }).toEqual({ verdict: 'linearizable', hasSearched: true });
  });

  it.each([
    ['an old', true, 2],
    ['the current', false, 3],
  ])('fails with the smallest contradiction for a stale read with %s header', (_, hasOldHeader, size) => {
    const { history: operations, stale } = withStaleRead(history, hasOldHeader);
    const { violation } = checkStore({ operations, watches: [] }, budget);
    expect(violation).toMatchObject({ culprit: stale, smallest: true });
    expect(violation?.contradiction).toHaveLength(size);
  });
});
