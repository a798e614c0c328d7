/**
 * A small multi-version store that implements exactly one isolation level and records what its clients
 * observe.
 *
 * A key stores all its writes with their commit times. A list read returns all of them, and a register read
 * the last. A writer locks the key until it ends. A transaction fails if it finds a key locked or would
 * violate the level. With `isStale`, snapshots are a few commits too old.
 */
import type {
  TransactionStep,
  Transaction,
  TransactionValue,
} from '../../../../sim/checkers/history/operation.ts';
import type { Draw } from '../linearizability/histories.ts';

export const isolations = [
  'read uncommitted',
  'read committed',
  'snapshot isolation',
  'serializable',
] as const;

export interface DatabaseShape {
  readonly isolation: (typeof isolations)[number];
  readonly isStale?: boolean;
  readonly transactions: number;
  readonly clients: number;
  readonly keys: number;
  readonly isList: boolean;
  readonly stepsMax: number;
  readonly unknownPer100: number;
  /**
   * The number of writes after which the workload stops using a key and switches to a new one, as Jepsen
   * does.
   */
  readonly writesPerKey?: number;
}

interface Stored {
  readonly name: string;
  readonly values: TransactionValue[];
  readonly commits: number[];
  holder: Running | null;
}

interface Running {
  readonly at: number;
  readonly call: number;
  readonly snapshot: number;
  readonly steps: TransactionStep[];
  left: number;
  readonly own: Map<Stored, TransactionValue[]>;
  readonly seen: Set<Stored>;
}

export function recordTransactions(shape: DatabaseShape, draw: Draw): Transaction[] {
  const { isolation, clients, keys, isList, writesPerKey = Infinity } = shape;
  const isSnapshot = isolation === 'snapshot isolation' || isolation === 'serializable';
  const transactions: Transaction[] = [];
  const processes = Array.from({ length: clients }, (_, client) => client);
  const running: (Running | null)[] = processes.map(() => null);
  let [names, now, commits, begun] = [0, 0, 0, 0];
  const create = (): Stored => ({ name: `k${names++}`, values: [], commits: [], holder: null });
  const stored = Array.from({ length: keys }, create);

  const shown = (key: Stored, own: Running): TransactionValue[] => {
    let length = key.values.length;
    if (isSnapshot) while (length > 0 && (key.commits[length - 1] as number) > own.snapshot) length--;
    const dirty =
      isolation === 'read uncommitted' && key.holder !== own ? key.holder?.own.get(key) : undefined;
    return [...key.values.slice(0, length), ...(dirty ?? own.own.get(key) ?? [])];
  };
  /** Runs one step. Returns false if the transaction must fail. */
  const step = (own: Running): boolean => {
    const place = draw(keys);
    const key = stored[place] as Stored;
    if (draw(2) === 0) {
      own.seen.add(key);
      const all = shown(key, own);
      own.steps.push({ kind: 'read', key: key.name, value: isList ? all : (all.at(-1) ?? null) });
      return true;
    }
    if (key.holder !== null && key.holder !== own) return false;
    if (isSnapshot && (key.commits.at(-1) ?? 0) > own.snapshot) return false;
    key.holder = own;
    const value = ++begun;
    own.own.set(key, [...(own.own.get(key) ?? []), value]);
    own.steps.push({ kind: isList ? 'append' : 'write', key: key.name, value });
    if (key.values.length >= writesPerKey) stored[place] = create();
    return true;
  };
  const end = (own: Running, client: number, isFailed: boolean): void => {
    if (!isFailed) commits++;
    for (const [key, values] of own.own) {
      key.holder = null;
      if (isFailed) continue;
      key.values.push(...values);
      for (const _ of values) key.commits.push(commits);
    }
    const isUnknown = draw(100) < shape.unknownPer100;
    const status = isUnknown ? 'unknown' : isFailed ? 'fail' : 'ok';
    const requested = own.steps.map((each) => (each.kind === 'read' ? { ...each, value: null } : each));
    const [returnNs, returnSequence] = [++now, now];
    transactions[own.at] = {
      id: own.at + 1,
      process: processes[client] as number,
      input: { kind: 'txn', steps: status === 'ok' ? own.steps : requested },
      callNs: own.call,
      callSequence: own.call,
      returnNs,
      returnSequence,
      outcome: status === 'ok' ? { status, output: own.steps } : { status },
    };
    if (isUnknown) processes[client] = (processes[client] as number) + clients;
    running[client] = null;
  };

  let started = 0;
  while (started < shape.transactions || running.some((each) => each !== null)) {
    const client = draw(clients);
    const own = running[client] ?? null;
    if (own === null) {
      if (started === shape.transactions) continue;
      const snapshot = Math.max(0, commits - (shape.isStale === true ? draw(3) : 0));
      const left = 1 + draw(shape.stepsMax);
      running[client] = {
        at: started++,
        call: ++now,
        snapshot,
        steps: [],
        left,
        own: new Map(),
        seen: new Set(),
      };
    } else if (own.left === 0) {
      const isOutdated = (key: Stored): boolean => (key.commits.at(-1) ?? 0) > own.snapshot;
      end(own, client, isolation === 'serializable' && own.own.size > 0 && [...own.seen].some(isOutdated));
    } else if (step(own)) own.left--;
    else end(own, client, true);
  }
  return transactions;
}

/** Formats a history as Jepsen does, with one map per call and per response. */
export function asEdn(history: readonly Transaction[]): string {
  const shown = (value: TransactionValue | readonly TransactionValue[]): string =>
    value === null ? 'nil' : Array.isArray(value) ? `[${value.join(' ')}]` : String(value);
  const verbs = { append: ':append', write: ':w', read: ':r' };
  const event = (
    { process }: Transaction,
    type: string,
    steps: readonly TransactionStep[],
    isResponse: boolean,
  ): string => {
    const all = steps.map(({ kind, key, value }) => {
      return `[${verbs[kind]} ${key} ${kind === 'read' && !isResponse ? 'nil' : shown(value)}]`;
    });
    return `{:type :${type}, :f :txn, :value [${all.join(' ')}], :process ${process}}`;
  };
  const types = { ok: 'ok', fail: 'fail', unknown: 'info' };
  const events = history.flatMap((each) => {
    const { callNs, returnNs, input, outcome } = each;
    const steps = outcome.status === 'ok' ? outcome.output : input.steps;
    return [
      { at: callNs, text: event(each, 'invoke', steps, false) },
      { at: returnNs ?? Infinity, text: event(each, types[outcome.status], steps, true) },
    ];
  });
  return events
    .sort((a, b) => a.at - b.at)
    .map(({ text }) => text)
    .join('\n');
}
