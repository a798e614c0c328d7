import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type {
  V2NodeView,
  V2Operation,
  V2Response,
} from '../../../../../../sim/services/etcd/checkers/v2/operation.ts';
import { checkV2 } from '../../../../../../sim/services/etcd/checkers/v2/store.ts';
import { runs } from '../../../../../support/runs.ts';
import { realV2History } from './real_v2.ts';

const numRuns = runs(10, 600);
/** The mutation tests use few runs, because explaining a violation is slower than finding it. */
const mutationRuns = runs(3, 300);
const seeds = fc.integer({ min: 1, max: 1_000_000 });
const options = { stepsMax: 200_000 };

type SuccessfulResponse = Extract<V2Response, { readonly error: null }>;

/** Mutates the response of one suitable operation. Returns null if there is none. */
function mutated(
  history: readonly V2Operation[],
  pick: number,
  mutation: (operation: V2Operation, response: SuccessfulResponse) => V2Response | null,
): V2Operation[] | null {
  const possible = history.flatMap((operation) => {
    const { outcome } = operation;
    if (outcome.status !== 'ok' || outcome.output.error !== null) return [];
    const output = mutation(operation, outcome.output);
    return output === null ? [] : [{ ...operation, outcome: { status: 'ok' as const, output } }];
  });
  const victim = possible[pick % Math.max(1, possible.length)];
  return victim === undefined ? null : history.map((each) => (each.id === victim.id ? victim : each));
}

function node(response: SuccessfulResponse, change: (shown: V2NodeView) => V2NodeView): V2Response {
  return response.node === null ? response : { ...response, node: change(response.node) };
}

const mutations: readonly (readonly [
  string,
  (operation: V2Operation, response: SuccessfulResponse) => V2Response | null,
])[] = [
  [
    'a get shows a value that was never written',
    ({ input }, response) =>
      input.kind === 'get' && response.node?.value !== undefined
        ? node(response, (shown) => ({ ...shown, value: 'other' }))
        : null,
  ],
  [
    'a get returns a wrong index',
    ({ input }, response) =>
      input.kind === 'get' && response.node?.dir === false
        ? node(response, (shown) => ({ ...shown, modifiedIndex: (shown.modifiedIndex ?? 0) + 100_000 }))
        : null,
  ],
  [
    'a get misses an existing key',
    ({ input }, response) =>
      input.kind === 'get' && input.key !== '/' && response.node !== null ? { error: 102 } : null,
  ],
  [
    'a listing leaves a child out',
    (_operation, response) =>
      (response.node?.nodes?.length ?? 0) > 0
        ? node(response, (shown) => ({ ...shown, nodes: (shown.nodes ?? []).slice(1) }))
        : null,
  ],
  [
    'a change reuses an index',
    ({ input }, response) =>
      input.kind === 'set'
        ? node(response, (shown) => ({ ...shown, modifiedIndex: 0, createdIndex: 0 }))
        : null,
  ],
  [
    'a change shows another node before it',
    (_operation, response) =>
      response.prevNode === null ? null : { ...response, prevNode: { ...response.prevNode, value: 'other' } },
  ],
  [
    'a compare fails that held',
    ({ input }) =>
      input.kind === 'compareAndSwap' || input.kind === 'compareAndDelete' ? { error: 101 } : null,
  ],
  [
    'an in-order key is not named after its index',
    ({ input }, response) =>
      input.kind === 'createInOrder'
        ? node(response, (shown) => ({ ...shown, key: '/d/00000000000000000000' }))
        : null,
  ],
];

describe('histories of the v2 store', () => {
  it('of a real store are accepted', async () => {
    await fc.assert(
      fc.property(seeds, (seed) => {
        const { violations, verdict } = checkV2(
          realV2History(seed, 60, { unknownPer100: 5, living: true }),
          // Raise the step limit, because one history in a few hundred has so many calls without a response
          // that the search needs more steps.
          { stepsMax: 5_000_000 },
        );
        expect(
          violations.map(({ message, details }) =>
            [message, ...details.map((line) => line.message)].join('\n'),
          ),
        ).toEqual([]);
        expect(verdict).toBe('linearizable');
      }),
      { numRuns },
    );
  });

  for (const [what, mutation] of mutations) {
    it(`are rejected where ${what}`, { tags: 'slow' }, async () => {
      let injected = 0;
      await fc.assert(
        fc.property(seeds, fc.nat(), (seed, pick) => {
          // Not every mutation applies to every history.
          let history: readonly V2Operation[] | null = null;
          for (let each = seed; history === null && each < seed + 30; each++) {
            history = mutated(realV2History(each, 30, { spread: 0 }), pick, mutation);
          }
          if (history === null) return;
          injected++;
          expect(checkV2(history, options).verdict).toBe('violation');
        }),
        { numRuns: mutationRuns },
      );
      expect(injected).toBeGreaterThan(0);
    });
  }

  it('are rejected if a response precedes the write that it shows', async () => {
    await fc.assert(
      fc.property(seeds, (seed) => {
        const history = realV2History(seed, 30);
        const writer = history.find(
          ({ input, outcome }) =>
            input.kind === 'set' && outcome.status === 'ok' && outcome.output.error === null,
        );
        const reader = history.find(
          ({ input, outcome }) =>
            input.kind === 'get' &&
            outcome.status === 'ok' &&
            outcome.output.error === null &&
            outcome.output.node?.value !== undefined,
        );
        if (writer === undefined || reader === undefined) return;
        const early = { ...reader, callNs: -20, returnNs: -10 };
        const { verdict } = checkV2(
          history.map((each) => (each === reader ? early : each)),
          options,
        );
        expect(verdict).toBe('violation');
      }),
      { numRuns: mutationRuns },
    );
  });

  it('do not expire before their TTL, but may at any time after it', () => {
    const at = (
      id: number,
      callNs: number,
      input: V2Operation['input'],
      output: V2Response,
    ): V2Operation => ({
      id,
      process: id,
      input,
      callNs,
      callSequence: 0,
      returnNs: callNs + 10,
      returnSequence: 1,
      outcome: { status: 'ok', output },
    });
    const second = 1_000_000_000;
    const set = at(
      1,
      0,
      { kind: 'set', key: '/k', value: 'v', ttl: 2 },
      { error: null, node: { modifiedIndex: 1 }, prevNode: null },
    );
    const gone = (ns: number): V2Operation => at(2, ns, { kind: 'get', key: '/k' }, { error: 100 });
    expect(checkV2([set, gone(2 * second)], options).verdict).toBe('linearizable');
    expect(checkV2([set, gone(2 * second - 100)], options).verdict).toBe('violation');
    // A refresh restarts the TTL.
    const renewed = at(
      3,
      second,
      { kind: 'refresh', key: '/k', ttl: 2 },
      { error: null, node: { value: 'v', modifiedIndex: 2 }, prevNode: null },
    );
    expect(checkV2([set, renewed, gone(2 * second)], options).verdict).toBe('violation');
    expect(checkV2([set, renewed, gone(3 * second)], options).verdict).toBe('linearizable');
  });

  it('are undecided if the name of a created node is unknown', () => {
    const made: V2Operation = {
      id: 1,
      process: 1,
      input: { kind: 'createInOrder', key: '/q', value: 'x' },
      callNs: 0,
      callSequence: 0,
      returnNs: null,
      returnSequence: null,
      outcome: { status: 'unknown' },
    };
    const look = (key: string, output: V2Response): V2Operation => ({
      id: 2,
      process: 2,
      input: { kind: 'get', key },
      callNs: 10,
      callSequence: 0,
      returnNs: 20,
      returnSequence: 1,
      outcome: { status: 'ok', output },
    });
    const child = { key: '/q/00000000000000000007', value: 'x', createdIndex: 7, modifiedIndex: 7 };
    const listed = look('/q', {
      error: null,
      node: { key: '/q', dir: true, nodes: [child] },
      prevNode: null,
    });
    expect(checkV2([made, listed], options).verdict).toBe('linearizable');
    const named = look(child.key, { error: null, node: child, prevNode: null });
    expect(checkV2([made, named], options).verdict).toBe('unknown');
  });
});

describe('a listing after 30 expiries that no watcher saw', () => {
  /** The search first places the concurrent write before the listing, which is a dead end. */
  function verdictOf(lastTtl: number) {
    const history: V2Operation[] = [];
    const add = (input: V2Operation['input'], shown: V2NodeView, callNs: number, returnNs = callNs + 1) => {
      const outcome = { status: 'ok', output: { error: null, node: shown, prevNode: null } } as const;
      const id = history.length + 1;
      history.push({ id, process: id, input, callNs, returnNs, callSequence: 0, returnSequence: 1, outcome });
    };
    for (let index = 1; index <= 30; index++)
      add(
        { kind: 'set', key: `/q/${index}`, ttl: index === 30 ? lastTtl : 1 },
        { modifiedIndex: index },
        2 * index,
      );
    add({ kind: 'set', key: '/q/new' }, { modifiedIndex: 61 }, 2e9, 5e9);
    add({ kind: 'get', key: '/q' }, { nodes: [] }, 3e9, 4e9);
    return checkV2(history, { stepsMax: 5000 }).verdict;
  }

  it('is decided', () => {
    expect(verdictOf(1)).toBe('linearizable');
  });

  it('does not pass if one of them is early', () => {
    expect(verdictOf(60)).not.toBe('linearizable');
  });
});
