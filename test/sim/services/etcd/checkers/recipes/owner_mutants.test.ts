/** Mutation tests for the lock, queue and barrier checkers. */
import {
  checkBarrier,
  checkGate,
  type Closure,
  type Crossing,
  type Passage,
} from '../../../../../../sim/services/etcd/checkers/recipes/barriers.ts';
import {
  checkExclusion,
  checkSoleOwner,
  type Hold,
  type SureHold,
  type Use,
} from '../../../../../../sim/services/etcd/checkers/recipes/exclusion.ts';
import {
  checkPriorities,
  checkQueue,
  type PriorityOperation,
  type QueueOperation,
} from '../../../../../../sim/checkers/objects/queues.ts';
import { runs } from '../../../../../support/runs.ts';
import { changed, describeSensitivity, rulesOf, upTo, without } from '../../../../checkers/mutants.ts';

const numRuns = runs(40, 2000);

interface Exclusion {
  readonly holds: readonly Hold[];
  readonly uses: readonly Use[];
}

describeSensitivity('a lock with fencing tokens', {
  numRuns,
  truth: (size): Exclusion => ({
    holds: upTo(size, (n) => ({
      resource: 'l',
      owner: `o${n}`,
      token: 5 * n,
      callNs: 10 * n,
      returnNs: 10 * n + 2,
      releasedNs: 10 * n + 8,
    })),
    // Each owner uses its fencing token twice: while it holds the lock, and again after the next owner has
    // used a newer token.
    uses: upTo(size, (n) => [
      { resource: 'l', token: 5 * n, ns: 10 * n + 4, accepted: true },
      { resource: 'l', token: 5 * n, ns: 10 * n + 15, accepted: n === size - 1 },
    ]).flat(),
  }),
  check: ({ holds, uses }) => rulesOf(checkExclusion(holds, uses).violations),
  mutants: {
    'unique token': [
      ({ holds, uses }, pick) => {
        const at = pick % (holds.length - 1);
        return { uses, holds: changed(holds, at + 1, (each) => ({ ...each, token: 5 * at })) };
      },
    ],
    'growing tokens': [
      ({ holds, uses }, pick) => {
        const at = pick % (holds.length - 1);
        return { uses, holds: changed(holds, at + 1, (each) => ({ ...each, token: 5 * at - 1 })) };
      },
    ],
    fencing: [
      ({ holds, uses }, pick) => {
        const late = 1 + 2 * (pick % (holds.length - 1));
        return { holds, uses: changed(uses, late, (each) => ({ ...each, accepted: true })) };
      },
      ({ holds, uses }, pick) => {
        const inTime = 2 * (pick % (holds.length - 1));
        return {
          holds,
          uses: changed(uses, inTime, (each) => ({ ...each, ns: each.ns + 10 * holds.length })),
        };
      },
    ],
  },
});

describeSensitivity('a lock whose owners are alive', {
  numRuns,
  truth: (size): SureHold[] =>
    upTo(size, (n) => ({
      resource: 'l',
      owner: `o${n}`,
      token: n,
      fromNs: 10 * n,
      untilNs: 10 * n + 8,
    })),
  check: (holds) => rulesOf(checkSoleOwner(holds)),
  mutants: {
    'one owner': [
      (holds, pick) =>
        changed(holds, pick % (holds.length - 1), (each) => ({ ...each, untilNs: each.untilNs + 3 })),
      (holds, pick) =>
        changed(holds, 1 + (pick % (holds.length - 1)), (each) => ({ ...each, fromNs: each.fromNs - 3 })),
    ],
  },
});

/**
 * Builds a history that enqueues all items in sequence and then dequeues them. An extra dequeue at the start
 * and one at the end find the queue empty.
 */
function queueOf(size: number): QueueOperation[] {
  const look = (callNs: number): QueueOperation => ({
    kind: 'dequeue',
    value: null,
    callNs,
    returnNs: callNs + 5,
  });
  return [
    ...upTo(size, (n): QueueOperation => ({
      kind: 'enqueue',
      value: `v${n}`,
      callNs: 10 * n,
      returnNs: 10 * n + 5,
    })),
    ...upTo(size, (n): QueueOperation => ({
      kind: 'dequeue',
      value: `v${n}`,
      callNs: 1000 + 10 * n,
      returnNs: 1005 + 10 * n,
    })),
    look(-10),
    look(2000),
  ];
}

const valuesOf = (operations: readonly QueueOperation[]): number => (operations.length - 2) / 2;

describeSensitivity('a queue', {
  numRuns,
  truth: queueOf,
  check: (operations) => rulesOf(checkQueue(operations, true)),
  mutants: {
    once: [
      (operations, pick) => {
        const again = operations[valuesOf(operations) + (pick % valuesOf(operations))] as QueueOperation;
        return [...operations, { ...again, callNs: 3000, returnNs: 3001 }];
      },
    ],
    'no inventions': [
      (operations, pick) => without(operations, pick % valuesOf(operations)),
      (operations, pick) =>
        changed(operations, valuesOf(operations) + (pick % valuesOf(operations)), (take) => ({
          ...take,
          value: 'other',
        })),
      (operations, pick) =>
        changed(operations, valuesOf(operations) + (pick % valuesOf(operations)), (take) => ({
          ...take,
          callNs: -9,
          returnNs: -8,
        })),
    ],
    'nothing lost': [
      (operations, pick) => without(operations, valuesOf(operations) + (pick % valuesOf(operations))),
    ],
    'first in, first out': [
      (operations, pick) => {
        const at = valuesOf(operations) + (pick % (valuesOf(operations) - 1));
        const [first, second] = [operations[at]?.value ?? null, operations[at + 1]?.value ?? null];
        return changed(
          changed(operations, at, (take) => ({ ...take, value: second })),
          at + 1,
          (take) => ({ ...take, value: first }),
        );
      },
    ],
    'not empty': [
      (operations, pick) =>
        changed(operations, operations.length - 1, (look) => ({
          ...look,
          callNs: 10 + (pick % 900),
          returnNs: 11 + (pick % 900),
        })),
    ],
  },
});

describeSensitivity('a priority queue', {
  numRuns,
  // Two items per priority, with the least urgent enqueued first.
  truth: (size): PriorityOperation[] => {
    const put = (n: number): PriorityOperation => ({
      kind: 'enqueue',
      value: `v${n}`,
      priority: n >> 1,
      callNs: 20 * (size - (n >> 1)) + 10 * (n & 1),
      returnNs: 20 * (size - (n >> 1)) + 10 * (n & 1) + 5,
    });
    return [
      ...upTo(2 * size, put),
      ...upTo(2 * size, (n): PriorityOperation => ({
        ...put(n),
        kind: 'dequeue',
        callNs: 1000 + 10 * n,
        returnNs: 1005 + 10 * n,
      })),
    ];
  },
  check: (operations) => rulesOf(checkPriorities(operations)),
  mutants: {
    'most urgent first': [
      // An item is dequeued last, never, or swapped with a less urgent one.
      (operations, pick) => {
        const at = operations.length / 2 + (pick % (operations.length / 2 - 2));
        return changed(operations, at, (take) => ({ ...take, callNs: 5000, returnNs: 5005 }));
      },
      (operations, pick) => without(operations, operations.length / 2 + (pick % (operations.length / 2 - 2))),
      (operations, pick) => exchanged(operations, 2 * (pick % (operations.length / 4 - 1)) + 1),
    ],
    'first in, first out': [
      (operations, pick) => exchanged(operations, 2 * (pick % (operations.length / 4))),
    ],
  },
});

/** Swaps the results of dequeue `n` and the next one. */
function exchanged(operations: readonly PriorityOperation[], n: number): PriorityOperation[] {
  const at = operations.length / 2 + n;
  const [a, b] = [operations[at], operations[at + 1]] as [PriorityOperation, PriorityOperation];
  const times = ({ callNs, returnNs }: PriorityOperation) => ({ callNs, returnNs });
  return operations.toSpliced(at, 2, { ...a, ...times(b) }, { ...b, ...times(a) });
}

interface Barrier {
  readonly passages: readonly Passage[];
  readonly count: number;
}

describeSensitivity('a barrier', {
  numRuns,
  truth: (count, seed): Barrier => ({
    count,
    passages: upTo(count, (n) => ({
      round: 'r',
      participant: `p${n}`,
      callNs: 10 * n,
      returnNs: 10 * count + ((seed + n) % 7),
    })),
  }),
  check: ({ passages, count }) => rulesOf(checkBarrier(passages, count)),
  mutants: {
    'all came': [
      ({ passages, count }, pick) => ({ count, passages: without(passages, pick % count) }),
      ({ passages, count }, pick) => ({
        count,
        passages: changed(passages, pick % (count - 1), (each) => ({
          ...each,
          returnNs: 10 * (count - 1) - 1,
        })),
      }),
      // One participant arrives under another's name.
      ({ passages, count }, pick) => ({
        count,
        passages: changed(passages, pick % count, (each) => ({
          ...each,
          participant: `p${(pick + 1) % count}`,
        })),
      }),
    ],
  },
});

interface Gate {
  readonly closures: readonly Closure[];
  readonly crossings: readonly Crossing[];
}

describeSensitivity('a gate', {
  numRuns,
  truth: (size): Gate => ({
    closures: upTo(size, (n) => ({
      gate: 'g',
      callNs: 100 * n,
      returnNs: 100 * n + 5,
      releasedNs: 100 * n + 50,
    })),
    crossings: upTo(size, (n) => ({
      gate: 'g',
      participant: `p${n}`,
      callNs: 100 * n + 20,
      returnNs: 100 * n + 55,
    })),
  }),
  check: ({ closures, crossings }) => rulesOf(checkGate(closures, crossings)),
  mutants: {
    closed: [
      ({ closures, crossings }, pick) => ({
        closures,
        crossings: changed(crossings, pick % crossings.length, (each) => ({
          ...each,
          returnNs: each.callNs + 20,
        })),
      }),
      ({ closures, crossings }, pick) => ({
        crossings,
        closures: changed(closures, pick % closures.length, (each) => ({ ...each, releasedNs: null })),
      }),
    ],
  },
});
