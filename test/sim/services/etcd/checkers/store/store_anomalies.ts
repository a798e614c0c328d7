import { type EtcdOperation, type EtcdResponse, type Pair, type PutRequest } from '../plain_history.ts';
import type { Draw } from '../../../../checkers/linearizability/histories.ts';

/**
 * Injects one anomaly into a history without lost responses. Returns null if the history has no suitable
 * operation.
 */
export type StoreAnomalyInjector = (history: readonly EtcdOperation[], draw: Draw) => EtcdOperation[] | null;

function pick<Item>(items: readonly Item[], draw: Draw): Item | null {
  return items.length === 0 ? null : (items[draw(items.length)] as Item);
}

function withResponse(
  history: readonly EtcdOperation[],
  one: EtcdOperation,
  output: EtcdResponse,
): EtcdOperation[] {
  return history.map((each) => (each === one ? { ...each, outcome: { status: 'ok', output } } : each));
}

type Got = EtcdOperation & {
  readonly outcome: { readonly status: 'ok'; readonly output: EtcdResponse & { kind: 'range' } };
};

function gets(history: readonly EtcdOperation[]): Got[] {
  return history.filter((each): each is Got => {
    const { input, outcome } = each;
    return (
      input.kind === 'range' &&
      input.rangeEnd === undefined &&
      outcome.status === 'ok' &&
      outcome.output.kind === 'range' &&
      outcome.output.kvs.length === 1
    );
  });
}

/**
 * A read returns the outdated key-value pair that an earlier read saw, but with its own current header
 * revision.
 */
const staleRead: StoreAnomalyInjector = (history, draw) => {
  const reads = gets(history);
  const read = pick(reads, draw);
  if (read === null) return null;
  const [now] = read.outcome.output.kvs;
  const old = reads.find(
    ({ outcome }) =>
      outcome.output.kvs[0]?.key === now?.key && outcome.output.kvs[0]?.modRevision !== now?.modRevision,
  );
  if (old === undefined) return null;
  return withResponse(history, read, { ...read.outcome.output, kvs: old.outcome.output.kvs });
};

/** A read returns a value that was never written. */
const phantom: StoreAnomalyInjector = (history, draw) => {
  const read = pick(gets(history), draw);
  const [pair] = read?.outcome.output.kvs ?? [];
  if (read === null || pair === undefined) return null;
  return withResponse(history, read, { ...read.outcome.output, kvs: [{ ...pair, value: 'phantom' }] });
};

/** A read misses a key that is there. */
const lostWrite: StoreAnomalyInjector = (history, draw) => {
  const read = pick(gets(history), draw);
  return read === null ? null : withResponse(history, read, { ...read.outcome.output, kvs: [], count: 0 });
};

/** A response carries a revision that was produced after it returned. */
const timeTravel: StoreAnomalyInjector = (history, draw) => {
  const read = pick(gets(history).slice(0, 20), draw);
  const last = Math.max(
    ...history.map(({ outcome }) => (outcome.status === 'ok' ? (outcome.output.revision ?? 0) : 0)),
  );
  if (read === null) return null;
  return withResponse(history, read, { ...read.outcome.output, revision: last });
};

/** A txn reports the opposite of its comparison's true result. */
const swappedCompare: StoreAnomalyInjector = (history, draw) => {
  const swaps = history.filter(({ input, outcome }) => {
    if (input.kind !== 'txn' || outcome.status !== 'ok' || outcome.output.kind !== 'txn') return false;
    return !outcome.output.succeeded && input.success.length === 1 && input.failure.length === 0;
  });
  const swap = pick(swaps, draw);
  if (swap?.outcome.status !== 'ok' || swap.outcome.output.kind !== 'txn') return null;
  return withResponse(history, swap, { ...swap.outcome.output, succeeded: true, results: [{ kind: 'put' }] });
};

/** Two writes return the same revision. */
const sharedRevision: StoreAnomalyInjector = (history, draw) => {
  const puts = history.filter(
    ({ input, outcome }) => input.kind === 'put' && outcome.status === 'ok' && outcome.output.kind === 'put',
  );
  const [a, b] = [pick(puts, draw), pick(puts, draw)];
  if (a === null || b === null || a === b || b.outcome.status !== 'ok' || a.outcome.status !== 'ok')
    return null;
  return withResponse(history, a, { ...a.outcome.output, revision: b.outcome.output.revision as number });
};

/** A delete reports one more deleted key than it really deleted. */
const miscounted: StoreAnomalyInjector = (history, draw) => {
  const deletes = history.filter(
    ({ outcome }) => outcome.status === 'ok' && outcome.output.kind === 'deleteRange',
  );
  const one = pick(deletes, draw);
  if (one?.outcome.status !== 'ok' || one.outcome.output.kind !== 'deleteRange') return null;
  const { prevKvs, ...output } = one.outcome.output;
  return withResponse(history, one, { ...output, deleted: output.deleted + (prevKvs === undefined ? 1 : 2) });
};

/** A read of a compacted revision succeeds. */
const compactedRead: StoreAnomalyInjector = (history) => {
  const refused = history.find(
    ({ input, outcome }) =>
      input.kind === 'range' && outcome.status === 'ok' && outcome.output.kind === 'error',
  );
  const after = history.find(
    (each) =>
      refused !== undefined &&
      each.callNs > (refused.returnNs ?? 0) &&
      each.outcome.status === 'ok' &&
      each.outcome.output.revision !== undefined,
  );
  if (refused === undefined || refused.input.kind !== 'range' || after?.outcome.status !== 'ok') return null;
  return withResponse(history, refused, {
    kind: 'range',
    revision: after.outcome.output.revision as number,
    kvs: [{ key: refused.input.key, value: 'ghost' }],
    count: 1,
  });
};

/** A put returns a wrong previous pair, or none. */
const wrongPrevKv: StoreAnomalyInjector = (history, draw) => {
  const puts = history.filter(
    ({ outcome }) =>
      outcome.status === 'ok' && outcome.output.kind === 'put' && outcome.output.prevKv !== undefined,
  );
  const put = pick(puts, draw);
  if (put?.outcome.status !== 'ok' || put.outcome.output.kind !== 'put') return null;
  const { prevKv } = put.outcome.output;
  const ghost = { key: (put.input as PutRequest).key, value: 'ghost', modRevision: 2 };
  const mutated = prevKv ? (draw(2) === 0 ? null : { ...prevKv, value: 'ghost' }) : ghost;
  return withResponse(history, put, { ...put.outcome.output, prevKv: mutated });
};

/** A txn returns the wrong pair for an older revision. */
const wrongOldRead: StoreAnomalyInjector = (history, draw) => {
  const places = history.flatMap((txn) => {
    const { input, outcome } = txn;
    if (input.kind !== 'txn' || outcome.status !== 'ok' || outcome.output.kind !== 'txn') return [];
    const { output } = outcome;
    const operations = output.succeeded ? input.success : input.failure;
    return operations.flatMap((operation, at) => {
      const result = output.results[at];
      const isOld = operation.kind === 'range' && (operation.revision ?? 0) > 0;
      return isOld && result?.kind === 'range' && result.kvs.length > 0 ? [{ txn, output, at, result }] : [];
    });
  });
  const place = pick(places, draw);
  if (place === null) return null;
  const { txn, output, at, result } = place;
  const [first, ...rest] = result.kvs;
  const mutated = { ...result, kvs: [{ ...(first as Pair), value: 'from nowhere' }, ...rest] };
  return withResponse(history, txn, {
    ...output,
    results: output.results.map((each, n) => (n === at ? mutated : each)),
  });
};

/** A serializable read may be stale, but this one returns a pair that did not exist at its revision. */
const wrongLocalRead: StoreAnomalyInjector = (history, draw) => {
  const mutated = staleRead(history, draw);
  const at = mutated?.findIndex((each, n) => each !== history[n]) ?? -1;
  const read = mutated?.[at];
  if (mutated === null || read?.input.kind !== 'range') return null;
  return mutated.with(at, { ...read, input: { ...read.input, serializable: true } });
};

/** A put fails with "lease not found" although the lease is alive. */
const missedLease: StoreAnomalyInjector = (history, draw) => {
  const puts = history.filter(
    ({ input, outcome }) =>
      input.kind === 'put' &&
      (input.lease ?? '0') !== '0' &&
      outcome.status === 'ok' &&
      outcome.output.kind === 'put',
  );
  const put = pick(puts, draw);
  return put === null ? null : withResponse(history, put, { kind: 'error', error: 'leaseNotFound' });
};

/** A grant of a new lease fails with "lease exists". */
const ghostLease: StoreAnomalyInjector = (history, draw) => {
  const grants = history.filter(
    ({ input, outcome }) =>
      input.kind === 'leaseGrant' && outcome.status === 'ok' && outcome.output.kind === 'leaseGrant',
  );
  const grant = pick(grants, draw);
  return grant === null ? null : withResponse(history, grant, { kind: 'error', error: 'leaseExists' });
};

/** A read fails with "future revision" although an earlier response had reached that revision. */
const wrongRefusal: StoreAnomalyInjector = (history, draw) => {
  const wasReached = (revision: number, beforeNs: number): boolean =>
    history.some(
      ({ outcome, returnNs }) =>
        returnNs !== null &&
        returnNs < beforeNs &&
        outcome.status === 'ok' &&
        (outcome.output.revision ?? 0) >= revision,
    );
  const reads = history.filter(
    ({ input, outcome, callNs }) =>
      input.kind === 'range' &&
      (input.revision ?? 0) > 0 &&
      outcome.status === 'ok' &&
      outcome.output.kind === 'range' &&
      wasReached(input.revision ?? 0, callNs),
  );
  const read = pick(reads, draw);
  return read === null ? null : withResponse(history, read, { kind: 'error', error: 'futureRevision' });
};

export const storeAnomalies: Readonly<Record<string, StoreAnomalyInjector>> = {
  staleRead,
  phantom,
  lostWrite,
  timeTravel,
  swappedCompare,
  sharedRevision,
  miscounted,
  compactedRead,
  wrongPrevKv,
  wrongOldRead,
  wrongLocalRead,
  missedLease,
  ghostLease,
  wrongRefusal,
};
