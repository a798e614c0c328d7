import { describe, expect, it } from 'vitest';
import {
  checkPriorities,
  checkQueue,
  type PriorityOperation,
  type QueueOperation,
} from '../../../../../../sim/checkers/objects/queues.ts';
import { checkExclusion, type Hold } from '../../../../../../sim/services/etcd/checkers/recipes/exclusion.ts';
import {
  checkAuthWindows,
  type PermissionChange,
} from '../../../../../../sim/services/etcd/checkers/recipes/permissions.ts';
import {
  checkBalances,
  type CommittedTransaction,
  checkTransactions,
} from '../../../../../../sim/services/etcd/checkers/recipes/transactions.ts';
import { drawFrom } from '../../../../checkers/linearizability/histories.ts';
import { runs } from '../../../../../support/runs.ts';
import {
  type Definition,
  expectAgreement,
  expectSame,
  hasOrder,
  type RecordedCall,
  type Sample,
  smallHistory,
  upTo,
} from '../../../../checkers/objects/definition.ts';

const histories = runs(1000, 100_000);

/** A reference FIFO queue. A string input enqueues that string, and a null input dequeues. */
const queue: Sample<readonly string[], string | null, string | null> = {
  initial: [],
  transitions: (held, input) =>
    input !== null ? [[null, [...held, input]]] : [[held[0] ?? null, held.slice(1)]],
  inputs: (draw, at) => (draw(2) === 0 ? `v${at}` : null),
  corrupt: ({ input }, draw) =>
    input === null ? { output: draw(3) === 0 ? null : `v${draw(8)}` } : { callNs: 0, returnNs: 9 },
};

function queueOperation({
  input,
  output,
  callNs,
  returnNs,
}: RecordedCall<string | null, string | null>): QueueOperation {
  const kind = input === null ? 'dequeue' : 'enqueue';
  return { kind, value: input ?? output ?? null, callNs, returnNs: output === undefined ? null : returnNs };
}

interface Put {
  readonly value: string;
  readonly priority: number;
}

const priorityQueue: Sample<readonly Put[], Put | null, string | null> = {
  initial: [],
  transitions: (held, input) => {
    if (input !== null) return [[null, [...held, input]]];
    const first = held.reduce<Put | null>((a, b) => (a !== null && a.priority <= b.priority ? a : b), null);
    return [[first?.value ?? null, held.filter((each) => each !== first)]];
  },
  inputs: (draw, at) => (draw(2) === 0 ? { value: `v${at}`, priority: draw(3) } : null),
  corrupt: queue.corrupt as Sample<readonly Put[], Put | null, string | null>['corrupt'],
};

describe('the checker agrees with the definition on small histories', () => {
  it('of a queue', { tags: 'slow' }, () => {
    const end = { input: null, output: null, callNs: 100, returnNs: 101 };
    expectAgreement(
      queue,
      (history) => {
        const operations = history.map(queueOperation);
        // Telling the checker that the queue was drained must be equivalent to appending a final dequeue that
        // finds it empty.
        expect(checkQueue(operations, true).length === 0).toBe(hasOrder(queue, [...history, end]));
        return checkQueue(operations, false).length === 0;
      },
      histories,
    );
  });

  it(
    'of a priority queue, whose rules miss some violations but report no false one',
    { tags: 'slow' },
    () => {
      const draw = drawFrom(histories);
      let rejected = 0;
      for (let i = 0; i < histories; i++) {
        const history = smallHistory(priorityQueue, draw, 2);
        const priorities = new Map(history.map(({ input }) => [input?.value, input?.priority]));
        const operations = history.map(({ input, output, callNs, returnNs }): PriorityOperation => {
          const value = input?.value ?? output ?? null;
          const kind = input === null ? 'dequeue' : 'enqueue';
          const priority = priorities.get(value ?? undefined) ?? 0;
          return { kind, value, priority, callNs, returnNs: output === undefined ? null : returnNs };
        });
        const taken = checkQueue(operations, false).filter(({ rule }) => rule !== 'first in, first out');
        if (checkPriorities(operations).length + taken.length === 0) continue;
        expect(hasOrder(priorityQueue, history), JSON.stringify(history)).toBe(false);
        rejected++;
      }
      expect(rejected).toBeGreaterThan(histories / 20);
    },
  );

  it('of a lock with fencing tokens', () => {
    const tokens: Sample<number, null, number> = {
      initial: 0,
      transitions: (last) => [1, 2, 3, 4, 5, 6, 7, 8].map((by) => [last + by, last + by] as const),
      inputs: () => null,
      corrupt: (_recorded, draw) => ({ output: 1 + draw(7) }),
    };
    expectAgreement(
      tokens,
      (history) => {
        const holds = history.map(({ output = 0, callNs, returnNs }, at): Hold => {
          return { resource: 'lock', owner: `${at}`, token: output, callNs, returnNs, releasedNs: null };
        });
        return checkExclusion(holds, []).violations.length === 0;
      },
      histories,
      0,
    );
  });

  it('of transactions with revisions', () => {
    const draw = drawFrom(histories);
    const keys = ['x', 'y'];
    const revisions = [1, 2, 3, 4, 5];
    const some = (): string[] => keys.filter(() => draw(2) === 0);
    const seen = { true: 0, false: 0 };
    for (let i = 0; i < histories; i++) {
      // The keys that each revision wrote, and which transactions got a response.
      const wrote = revisions.map(some);
      const modOf = (key: string, until: number): number =>
        revisions.findLast((revision) => revision <= until && wrote[revision - 1]?.includes(key)) ?? 0;
      const recorded = revisions.flatMap((revision): CommittedTransaction[] => {
        const writes = wrote[revision - 1] ?? [];
        const until = writes.length > 0 ? revision - 1 : revision;
        const reads = some().map((key) => ({ key, modRevision: modOf(key, until) }));
        return draw(3) === 0 ? [] : [{ revision, reads, writes }];
      });
      const mutated = draw(2 * recorded.length + 1);
      const history = recorded.map((each, at) =>
        at === mutated ? { ...each, reads: [{ key: keys[draw(2)] as string, modRevision: draw(6) }] } : each,
      );
      // The brute-force reference: the history is valid if transactions that got no response could account
      // for the remaining revisions in a way that makes every read correct.
      const fits = (all: readonly (readonly string[])[]): boolean => {
        if (all.length < revisions.length) {
          const own = history.find(
            ({ revision, writes }) => revision === all.length + 1 && writes.length > 0,
          );
          const possible = own === undefined ? [[], ['x'], ['y'], keys] : [own.writes];
          return possible.some((writes) => fits([...all, writes]));
        }
        return history.every(({ revision, reads, writes }) =>
          reads.every(({ key, modRevision }) => {
            const until = writes.length > 0 ? revision - 1 : revision;
            return (
              (revisions.findLast((each) => each <= until && all[each - 1]?.includes(key)) ?? 0) ===
              modRevision
            );
          }),
        );
      };
      const wanted = fits([]);
      seen[`${wanted}`]++;
      expect(checkTransactions(history).length === 0, JSON.stringify(history)).toBe(wanted);
    }
    expect(Math.min(seen.true, seen.false)).toBeGreaterThan(histories / 20);
  });

  it('of balances', () => {
    // All balances of three accounts that are reachable by transferring single coins.
    const reached = new Map([['2,1,1', [2, 1, 1]]]);
    for (const amounts of reached.values())
      for (const from of upTo(3).filter((at) => amounts[at] !== 0))
        for (const to of upTo(3)) {
          const next = amounts.map((each, at) => each - Number(at === from) + Number(at === to));
          reached.set(next.join(), next);
        }
    const all = [...reached.values()];
    expectSame(histories, (draw) => {
      const seen = upTo(1 + draw(4)).map(() => all[draw(all.length)] as number[]);
      const mutated = draw(2 * seen.length);
      const balances = seen.map((amounts, revision) => {
        return { revision, amounts: amounts.map((each) => each + (revision === mutated ? draw(3) - 1 : 0)) };
      });
      const wanted = balances.every(({ amounts }) => reached.has(amounts.join()));
      return [balances, wanted, checkBalances(balances, 4).length === 0];
    });
  });

  it('of permissions', () => {
    /**
     * A reference model of one permission. A boolean input grants or revokes it, and a null input is an
     * access attempt. One administrator makes all changes, one after another.
     */
    const permission: Definition<boolean, boolean | null, boolean | null> = {
      initial: false,
      transitions: (allowed, input) => (input === null ? [[allowed, allowed]] : [[null, input]]),
    };
    const draw = drawFrom(histories);
    const name = { user: 'u', key: 'k', access: 'read' } as const;
    const seen = { true: 0, false: 0 };
    for (let i = 0; i < histories; i++) {
      const changes = Array.from({ length: draw(4) }, (_, at) => {
        const [callNs, returnNs] = [10 * at, 10 * at + 1 + draw(8)];
        return { input: draw(2) === 0, output: draw(5) === 0 ? undefined : null, callNs, returnNs };
      });
      const callNs = draw(40);
      const attempt = { input: null, output: draw(2) === 0, callNs, returnNs: callNs + draw(12) };
      const wanted = hasOrder(permission, [...changes, attempt]);
      const recorded = changes.map(({ input: allowed, output, ...times }): PermissionChange => {
        return { ...name, allowed, ...times, returnNs: output === undefined ? null : times.returnNs };
      });
      const { output: succeeded, ...times } = attempt;
      const found = checkAuthWindows(recorded, [{ ...name, succeeded, ...times }]);
      seen[`${wanted}`]++;
      expect(found.length === 0, JSON.stringify({ changes, attempt })).toBe(wanted);
    }
    expect(Math.min(seen.true, seen.false)).toBeGreaterThan(histories / 20);
  });
});
