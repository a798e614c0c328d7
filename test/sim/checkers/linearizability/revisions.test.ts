import { describe, expect, it } from 'vitest';
import type { KvOperation, KvOutput } from '../../../../sim/checkers/history/registers.ts';
import { checkLinearizability } from '../../../../sim/checkers/linearizability/keys.ts';
import { runs } from '../../../support/runs.ts';
import { changed, describeSensitivity, type Mutant } from '../mutants.ts';
import { type HistoryWriter, writeHistory } from './builders.ts';
import { drawFrom, realHistory } from './histories.ts';

/** Returns the messages of the revision check, and asserts that the linearizability check passes. */
function messagesOf({ history }: HistoryWriter): string[] {
  const { checks, violations } = checkLinearizability(history, { stepsMax: 100_000 });
  expect(checks[0]?.status).toBe('passed');
  expect(checks[1]?.status).toBe(violations.length > 0 ? 'violated' : 'passed');
  return violations.map(({ message }) => message);
}

describe('revisions', () => {
  it('are not checked if absent', () => {
    const { checks } = checkLinearizability(writeHistory().put(1, 'x', 'a', 0, 1).history, { stepsMax: 100 });
    expect(checks[1]).toMatchObject({
      id: 'history/revisions',
      status: 'passed',
      detail: { message: '0 revisions seen' },
    });
  });

  it('in order pass: reads share them, failed compares and empty deletes do not take one', () => {
    const write = writeHistory()
      .put(1, 'x', 'a', 0, 10, { revision: 2 })
      .get(2, 'x', 'a', 20, 30, { revision: 2, modRevision: 2 })
      .swap(2, 'x', 'b', 'c', false, 40, 50, { revision: 2 })
      .delete(2, 'y', 0, 60, 70, { revision: 2 })
      .swap(2, 'x', 'a', 'c', true, 80, 90, { revision: 3 })
      .delete(2, 'x', 1, 100, 110, { revision: 4 })
      .get(2, 'x', null, 120, 130, { revision: 4, modRevision: 0 });
    expect(messagesOf(write)).toEqual([]);
  });

  it('may come in any order for concurrent operations', () => {
    const write = writeHistory()
      .put(1, 'x', 'a', 0, 100, { revision: 5 })
      .get(2, 'y', null, 50, 120, { revision: 4 })
      .put(3, 'z', 'b', 60, 130, { revision: 3 });
    expect(messagesOf(write)).toEqual([]);
  });

  it('belong to one write', () => {
    const write = writeHistory()
      .put(1, 'x', 'a', 0, 100, { revision: 5 })
      .delete(2, 'y', 0, 0, 100, { revision: 5 });
    expect(messagesOf(write)).toEqual([]);
    write.put(3, 'z', 'b', 0, 100, { revision: 5 });
    expect(messagesOf(write)[0]).toContain('both got revision 5');
  });

  it('never go back in real time, not even across keys', () => {
    const put = (): HistoryWriter => writeHistory().put(1, 'x', 'a', 0, 10, { revision: 5 });
    expect(messagesOf(put().get(2, 'y', null, 20, 30, { revision: 5 }))).toEqual([]);
    expect(messagesOf(put().get(2, 'y', null, 20, 30, { revision: 4 }))[0]).toContain('returned revision 4');
    expect(messagesOf(put().put(2, 'y', 'b', 20, 30, { revision: 4 }))[0]).toContain('returned revision 4');
  });

  it('grow with a write after a read', () => {
    const write = writeHistory()
      .get(1, 'x', null, 0, 10, { revision: 5 })
      .put(1, 'x', 'a', 20, 30, { revision: 5 });
    expect(messagesOf(write)[0]).toContain('after get(x) = absent by client 1 had returned revision 5');
  });

  it('of a read identify the write that it saw', () => {
    const read = (modRevision: number): HistoryWriter =>
      writeHistory()
        .put(1, 'y', 'b', 0, 10, { revision: 4 })
        .put(1, 'x', 'a', 20, 30, { revision: 6 })
        .get(2, 'x', 'a', 40, 50, { revision: 6, modRevision });
    expect(messagesOf(read(6))).toEqual([]);
    expect(messagesOf(read(4))[0]).toContain('but that is the revision of put(y, "b")');
    expect(messagesOf(read(5))[0]).toContain('the only write of that value, got revision 6');
    expect(messagesOf(read(7))[0]).toContain('but the store was at revision 6');
  });

  it('of a read of an unknown write are taken as they are, but must agree', () => {
    const reads = (second: number, version: number): HistoryWriter =>
      writeHistory()
        .unknownPut(1, 'x', 'a', 0)
        .unknownPut(2, 'x', 'b', 0)
        .get(3, 'x', 'a', 10, 20, { revision: 5, modRevision: 3, version: 1 })
        .get(3, 'x', 'b', 30, 40, { revision: 5, modRevision: second, version });
    expect(messagesOf(reads(5, 2))).toEqual([]);
    expect(messagesOf(reads(3, 1))[0]).toContain(
      'both report mod revision 3, but return different key-value pairs',
    );
  });

  it('give three violations at most', () => {
    const write = writeHistory();
    for (let i = 0; i < 9; i++) write.put(i, 'x', `v${i}`, i * 10, i * 10 + 5, { revision: 9 - i });
    expect(messagesOf(write)).toHaveLength(3);
  });
});

/** Mutates the response of one operation of a kind, given the previous response. */
function mutateResponse(
  kind: KvOutput['kind'],
  change: (output: KvOutput, before: KvOutput) => KvOutput | null,
): Mutant<KvOperation[]> {
  return (history, pick) => {
    const places = history.flatMap(({ outcome }, at) => {
      const before = history[at - 1]?.outcome;
      if (outcome.status !== 'ok' || before?.status !== 'ok' || outcome.output.kind !== kind) return [];
      const output = change(outcome.output, before.output);
      return output === null ? [] : [{ at, output }];
    });
    const place = places[pick % Math.max(1, places.length)];
    if (place === undefined) return null;
    return changed(history, place.at, (each) => ({
      ...each,
      outcome: { status: 'ok', output: place.output },
    }));
  };
}

describeSensitivity('the history of revisions that one client receives', {
  numRuns: runs(20, 1000),
  truth: (size, seed) =>
    realHistory(
      { operations: 5 * size, clients: 1, keys: 2, unknownPer1000: 0, values: 0, revisions: true },
      drawFrom(seed),
    ),
  check: (history) => checkLinearizability(history, { stepsMax: 100_000 }).violations.map(({ id }) => id),
  mutants: {
    'history/revisions': [
      // The mutants: a write reuses the previous revision, a read reports an older revision, and a read
      // reports the revision of a different write.
      mutateResponse('put', (output, { revision = 0 }) => (revision > 1 ? { ...output, revision } : null)),
      mutateResponse('get', (output, { revision = 0 }) =>
        revision > 1 ? { ...output, revision: revision - 1 } : null,
      ),
      mutateResponse('get', (output) =>
        output.kind === 'get' && (output.modRevision ?? 0) > 2
          ? { ...output, modRevision: (output.modRevision ?? 0) - 1 }
          : null,
      ),
    ],
  },
});
