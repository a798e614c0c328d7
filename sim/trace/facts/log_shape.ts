/**
 * The shape of a Raft log: the term of each entry, without its data. It starts at index 1, so it includes the
 * entries that a snapshot stands for.
 *
 * A shape is an immutable list of runs, last run first. An append allocates one object and shares the rest,
 * so keeping the log of every moment of a run is cheap.
 */

/** A log entry. An index alone does not identify one, because a later leader can reuse it. */
export interface EntryId {
  readonly term: number;
  readonly index: number;
}

/** Consecutive entries of one term. Both indexes are inclusive. */
export interface LogRun {
  /** Null if the trace does not record the terms of these entries. */
  readonly term: number | null;
  readonly firstIndex: number;
  readonly lastIndex: number;
}

/** A log, given by its last run. */
export interface LogShape extends LogRun {
  readonly previous: LogShape | null;
}

export const emptyLog: LogShape = { term: null, firstIndex: 1, lastIndex: 0, previous: null };

/** Returns the log without its entries after `lastIndex`. */
export function truncated(log: LogShape, lastIndex: number): LogShape {
  let run = log;
  while (run.firstIndex > lastIndex && run.previous !== null) run = run.previous;
  if (run.lastIndex <= lastIndex) return run;
  return lastIndex === 0 ? emptyLog : { ...run, lastIndex };
}

/**
 * Returns the log with new entries in place of those from `firstIndex` on. A gap before them means that an
 * unrecorded snapshot has replaced the log, so the earlier terms become unknown.
 */
export function appended(log: LogShape, firstIndex: number, count: number, term: number | null): LogShape {
  const before = firstIndex - 1;
  const kept = before > log.lastIndex ? { ...emptyLog, lastIndex: before } : truncated(log, before);
  const lastIndex = before + count;
  if (kept.term === term) return { term, firstIndex: kept.firstIndex, lastIndex, previous: kept.previous };
  return { term, firstIndex, lastIndex, previous: kept === emptyLog ? null : kept };
}

/** Returns the term of the entry at `index`, or null if it is unknown or the log ends before it. */
export function termAt(log: LogShape, index: number): number | null {
  let run = log;
  while (run.firstIndex > index && run.previous !== null) run = run.previous;
  return index <= run.lastIndex ? run.term : null;
}

/** Returns the runs of the entries after the index `after`, first to last. */
export function runsOf(log: LogShape, after = 0): LogRun[] {
  const runs: LogRun[] = [];
  for (let run: LogShape | null = log; run !== null && run.lastIndex > after; run = run.previous)
    runs.push({ term: run.term, firstIndex: Math.max(run.firstIndex, after + 1), lastIndex: run.lastIndex });
  return runs.reverse();
}

/**
 * Returns the last index at which two logs have the same term, or 0. By Raft's Log Matching property, they
 * are equal up to there.
 */
export function commonPrefix(one: LogShape, other: LogShape): number {
  let [a, b]: (LogShape | null)[] = [one, other];
  while (a && b) {
    const last = Math.min(a.lastIndex, b.lastIndex);
    if (a.term !== null && a.term === b.term && last >= Math.max(a.firstIndex, b.firstIndex)) return last;
    if (a.firstIndex > b.firstIndex) a = a.previous;
    else b = b.previous;
  }
  return 0;
}
