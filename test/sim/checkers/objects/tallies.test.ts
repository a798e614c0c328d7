/**
 * Tests the checkers that do not search for a linearization, such as those for sets and counters. Each is
 * compared with a brute-force reference that tries all pairs, subsets or orders of writes.
 */
import { describe, it } from 'vitest';
import type { ObjectOperation } from '../../../../sim/checkers/history/operation.ts';
import { type ObjectChecker, objects } from '../../../../sim/checkers/objects/models.ts';
import { runs } from '../../../support/runs.ts';
import type { Draw } from '../linearizability/histories.ts';
import { expectSame, ordersOf, subsetsOf, upTo } from './definition.ts';

const histories = runs(500, 100_000);

/** One operation. `shown` is its response as numbers. Rows are in call order, with distinct times. */
interface Row {
  readonly f: string;
  readonly value: number;
  readonly shown: readonly number[];
  readonly status: 'ok' | 'fail' | 'unknown';
  readonly from: number;
  readonly to: number;
}

interface GuaranteeDefinition {
  /** Returns the result of a read, given the values written so far. */
  readonly shows: (written: number[], draw: Draw) => readonly number[];
  readonly holds: (writes: readonly Row[], reads: readonly Row[]) => boolean;
  readonly verbs?: readonly [write: string, read: string];
  readonly output?: (row: Row) => unknown;
  /** If true, reads start after all writes have ended. */
  readonly isFinal?: boolean;
  readonly corrupt?: (shown: readonly number[], draw: Draw) => readonly number[];
}

const changed = (shown: readonly number[], draw: Draw): number[] =>
  shown.toSpliced(draw(shown.length + 1), draw(2), ...upTo(draw(2)).map(() => draw(5)));

/**
 * Generates writes of 1, 2, 3 and reads, ending with a read. In half of the histories one response has a
 * number added, removed or changed.
 */
function historyOf(
  { shows, corrupt = changed, isFinal = false, verbs: [write, read] = ['add', 'read'] }: GuaranteeDefinition,
  draw: Draw,
): Row[] {
  const [count, written] = [2 + draw(5), [] as number[]];
  let value = 0;
  const rows = upTo(count).map((at): Row => {
    const times = { from: 100 * at, to: 100 * (at + draw(3)) + 1 + at };
    if (at === count - 1 || value === 3 || (isFinal ? at >= count / 2 : draw(2) === 0))
      return { f: read, value: 0, status: 'ok', shown: shows(written, draw), ...times };
    const status = (['fail', 'unknown'] as const)[draw(6)] ?? 'ok';
    value++;
    if (status === 'ok' || (status === 'unknown' && draw(2) === 0)) written.push(value);
    return { f: write, value, status, shown: [], ...times };
  });
  const reads = rows.filter(({ f }) => f === read);
  const target = reads[draw(2 * reads.length)];
  return rows.map((row) => (row === target ? { ...row, shown: corrupt(row.shown, draw) } : row));
}

const sum = (all: readonly number[]): number => all.reduce((a, b) => a + b, 0);
const valuesOf = (rows: readonly Row[]): number[] => rows.map(({ value }) => value);
const isOk = ({ status }: Row): boolean => status === 'ok';
const isBefore = (a: Row, b: Row): boolean => isOk(a) && a.to < b.from;
const isUnique = (all: readonly number[]): boolean => new Set(all).size === all.length;
const isPrefix = (part: readonly number[], whole: readonly number[]): boolean =>
  part.every((each, at) => each === whole[at]);
/** Every possible set of applied writes: the completed ones plus any subset of the unknown ones. */
const worldsOf = (writes: readonly Row[]): Row[][] =>
  subsetsOf(writes.filter(({ status }) => status !== 'fail')).filter((done) =>
    writes.every((each) => !isOk(each) || done.includes(each)),
  );

const promises: Readonly<Record<string, GuaranteeDefinition>> = {
  set: {
    shows: (written) => [...written],
    holds: (adds, reads) => {
      const last = reads.at(-1) as Row;
      // An empty last read has lost an element, or leaves the history undecided.
      if (last.shown.length === 0) return false;
      const seen = reads.filter((read) => isBefore(read, last)).flatMap(({ shown }) => shown);
      const owed = adds.filter((add) => isBefore(add, last) || seen.includes(add.value));
      if (reads.some(({ shown }) => new Set(shown).size < shown.length)) return false;
      return subsetsOf(adds).some(
        (there) =>
          owed.every((add) => there.includes(add)) &&
          valuesOf(there).join() === last.shown.toSorted((a, b) => a - b).join(),
      );
    },
  },
  'total-queue': {
    verbs: ['enqueue', 'drain'],
    shows: (written) => written.splice(0),
    holds: (puts, takes) => {
      const out = takes.flatMap(({ shown }) => shown);
      return (
        puts.filter(isOk).every(({ value }) => out.includes(value)) &&
        out.every((each) => valuesOf(puts).includes(each))
      );
    },
  },
  'counter-bounds': {
    shows: (written) => [...written],
    output: ({ shown }) => sum(shown),
    holds: (adds, reads) =>
      reads.every((read) => {
        const sums = subsetsOf(adds.filter(({ status, from }) => status !== 'fail' && from < read.to))
          .filter((done) => adds.every((add) => !isBefore(add, read) || done.includes(add)))
          .map((done) => sum(valuesOf(done)));
        return Math.min(...sums) <= sum(read.shown) && sum(read.shown) <= Math.max(...sums);
      }),
  },
  'eventual-counter': {
    isFinal: true,
    shows: (written) => [...written],
    output: ({ shown }) => sum(shown),
    // Like Maelstrom's checker, check each read separately.
    holds: (adds, reads) =>
      reads.every(({ shown }) => worldsOf(adds).some((done) => sum(valuesOf(done)) === sum(shown))),
  },
  bank: {
    verbs: ['transfer', 'read'],
    shows: (written) => [7 - sum(written), 1 + sum(written)],
    output: ({ shown }) => new Map(shown.map((balance, account) => [`${account}`, balance - 1])),
    holds: (_transfers, reads) =>
      reads.every(({ shown }) => shown.every((balance) => balance - 1 >= 0)) &&
      new Set(reads.map(({ shown }) => sum(shown) - shown.length)).size === 1,
  },
  comments: {
    corrupt: (_shown, draw) => [2, 3].slice(draw(2), 2 + draw(2)),
    isFinal: true,
    verbs: ['write', 'read'],
    shows: (written) => [...written],
    holds: (writes, reads) =>
      reads.every(({ shown }) =>
        writes
          .filter(({ value, status }) => shown.includes(value) && status !== 'fail')
          .every((seen) => writes.every((each) => !isBefore(each, seen) || shown.includes(each.value))),
      ),
  },
  'long-fork': {
    verbs: ['write', 'read'],
    shows: (written, draw) => [1, 2, 3].slice(0, 1 + draw(written.length + 1)),
    output: ({ shown }) => upTo(5).map((key) => [':r', key, shown.includes(key) ? 1 : null]),
    holds: (_writes, reads) =>
      keyOrders.some((order) =>
        reads.every(({ shown }) => order.slice(0, new Set(shown).size).every((key) => shown.includes(key))),
      ),
  },
  sequential: {
    shows: (written) => upTo(written.length),
    output: ({ shown }) => [3, 2, 1, 0].map((part) => (shown.includes(part) ? part : null)),
    // Parts 0 to 3 were written in that order and are read in reverse.
    holds: (_writes, reads) =>
      reads.every(({ shown }) => shown.every((part) => upTo(part % 4).every((each) => shown.includes(each)))),
  },
  watch: {
    verbs: ['write', 'watch'],
    isFinal: true,
    // Each read belongs to a different watcher, and all reached the same revision.
    shows: (written) => [...written],
    output: ({ shown }) =>
      new Map<string, unknown>([
        [':revision', 9],
        [':log', shown],
      ]),
    holds: (_writes, reads) => {
      const logs = reads.map(({ shown }) => shown);
      return logs.every((a) => logs.every((b) => isPrefix(a, b)));
    },
  },
};

const keyOrders = ordersOf(upTo(5));

function operationOf(
  id: number,
  process: number,
  f: string,
  value: unknown,
  output: unknown,
): ObjectOperation {
  const times = { callNs: 10 * id, callSequence: 0, returnNs: 10 * id + 5, returnSequence: 0 };
  return { id, process, input: { f, value }, ...times, outcome: { status: 'ok', output } };
}

function passes(name: string, history: readonly ObjectOperation[]): boolean {
  return (objects[name] as ObjectChecker)(history, { stepsMax: 0 }).verdict === 'linearizable';
}

describe('small histories get the verdict that the definition of the guarantee gives', () => {
  it.each(Object.entries(promises))('%s', (name, definitions) => {
    const { holds, output = ({ shown }) => shown } = definitions;
    const toOperation = (row: Row, at: number): ObjectOperation => {
      const { f, value, status, from, to } = row;
      return {
        ...operationOf(at, at, f, value, null),
        callNs: from,
        returnNs: status === 'unknown' ? null : to,
        outcome: status === 'ok' ? { status, output: value === 0 ? output(row) : null } : { status },
      };
    };
    expectSame(histories, (draw) => {
      const rows = historyOf(definitions, draw);
      const wanted = holds(
        rows.filter(({ value }) => value > 0),
        rows.filter(({ value }) => value === 0),
      );
      return [rows, wanted, passes(name, rows.map(toOperation))];
    });
  });

  it.each(['unique-ids', 'echo'])('%s', (name) => {
    expectSame(histories, (draw) => {
      const requests = upTo(2 + draw(5));
      const mutated = draw(2 * requests.length);
      const responses = requests.map((each) => (each === mutated ? draw(7) : each));
      const history = responses.map((response, at) => operationOf(at, draw(3), name, at, response));
      return [
        responses,
        name === 'echo' ? isPrefix(responses, requests) : isUnique(responses),
        passes(name, history),
      ];
    });
  });

  /**
   * The brute-force reference requires that a single log explains all responses. Each sender's messages are
   * in order, consumers see no gaps, and no message before a polled one is missed.
   */
  it('kafka', { tags: 'slow' }, () => {
    expectSame(histories, (draw) => {
      const sent = upTo(2 + draw(3)).map((at) => ({ process: draw(2), offset: at, value: at }));
      const polled = [2, 3].flatMap((process) =>
        sent.slice(0, draw(sent.length + 1)).map((each) => ({ ...each, process })),
      );
      const all = [...sent, ...polled];
      const target = all[draw(2 * all.length)];
      if (target !== undefined) target[target.process < 2 || draw(2) === 0 ? 'offset' : 'value'] = draw(5);
      const seen = (offset: number): boolean => polled.some((each) => each.offset === offset);
      const isSequential = all.every((later, at) => {
        const before = all.slice(0, at).findLast(({ process }) => process === later.process);
        if (before === undefined) return true;
        const isGap = upTo(later.offset).some((offset) => offset > before.offset && seen(offset));
        return before.offset < later.offset && (later.process < 2 || !isGap);
      });
      const wanted =
        isSequential &&
        all.every((a) => all.every((b) => (a.offset === b.offset) === (a.value === b.value))) &&
        polled.every(({ value }) => sent.some((each) => each.value === value)) &&
        sent.every(({ offset }) => seen(offset));
      const history = all.map(({ process, offset, value }, at) =>
        process < 2
          ? operationOf(at, process, 'send', null, [[':send', 'k', [offset, value]]])
          : operationOf(at, process, 'poll', null, [[':poll', new Map([['k', [[offset, value]]]])]]),
      );
      return [all, wanted, passes('kafka', history)];
    });
  });
});
