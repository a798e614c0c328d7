/**
 * Derives when a physical compaction must be finished. A member runs compactions one after the other. Each
 * scans the stored versions up to its revision in batches, and pauses after each batch:
 *
 *     versions <= 2 * (keys + puts since the compaction before)
 *
 * The compaction before has left at most one version of each key, and each version gets at most one
 * tombstone.
 */
import { lowerBound } from '../../../../../core/base/binary_search.ts';
import { nsPerMs } from '../../../../../core/limits.ts';
import {
  type Exchange,
  mayTakeEffect,
  operationsOf,
  type Overdue,
  queuedRequestMs,
  revisionIn,
} from './exchanges.ts';
import type { ApiSettings } from './model.ts';

/** A compaction that may have run. */
interface Compaction {
  readonly revision: number;
  readonly callNs: number;
  /** When it was in the log at the latest. */
  readonly loggedNs: number;
}

/** The work of one run's compactions. */
export class CompactionQueue {
  /** Ascending by revision. */
  private readonly compactions: Compaction[];
  /** The revision of each acknowledged put, ascending. */
  private readonly putRevisions: number[] = [];
  private unacknowledgedPuts = 0;
  private readonly keys = new Set<string>();
  private readonly settings: ApiSettings;

  constructor(exchanges: readonly Exchange[], settings: ApiSettings) {
    this.settings = settings;
    this.compactions = settings.automaticCompactions.map((each) => ({ ...each, loggedNs: Infinity }));
    for (const exchange of exchanges.filter(mayTakeEffect)) {
      const { request, isCalm, callNs, returnNs } = exchange;
      const revision = revisionIn(exchange);
      if (request.kind === 'compact') {
        const loggedNs = revision === undefined ? Infinity : isCalm ? callNs : returnNs;
        this.compactions.push({ revision: request.compact.revision, callNs, loggedNs });
      }
      for (const op of operationsOf(request)) {
        if (op.kind !== 'put') continue;
        this.keys.add(op.put.key);
        if (revision === undefined) this.unacknowledgedPuts++;
        else this.putRevisions.push(revision);
      }
    }
    this.compactions.sort((a, b) => a.revision - b.revision);
    this.putRevisions.sort((a, b) => a - b);
  }

  /** Returns the time by which the member of a request has finished all compactions up to that request. */
  finishedNs({ callNs }: Exchange, { dueNs, calmNs }: Overdue): number {
    const jobs = this.compactions
      .filter((each) => each.callNs <= dueNs)
      .map(({ revision, loggedNs }, at, all) => ({
        startNs: Math.min(loggedNs, callNs),
        puts: this.countPuts(all[at - 1]?.revision ?? 0, revision),
      }));
    jobs.push({ startNs: callNs, puts: this.unacknowledgedPuts });
    // A disturbed member may have finished none, or may have to repeat them.
    return jobs
      .sort((a, b) => a.startNs - b.startNs)
      .reduce((endNs, { startNs, puts }) => Math.max(endNs, startNs) + this.scanNs(puts), calmNs);
  }

  private countPuts(after: number, upTo: number): number {
    const { putRevisions, settings } = this;
    const hidden = settings.hasHiddenWrites ? Math.max(0, upTo - after) : 0;
    return lowerBound(putRevisions, upTo + 1) - lowerBound(putRevisions, after + 1) + hidden;
  }

  private scanNs(puts: number): number {
    const { compactionBatchLimit, compactionPauseMs } = this.settings;
    const batches = 1 + Math.floor((2 * (this.keys.size + puts)) / Math.max(1, compactionBatchLimit));
    return batches * (compactionPauseMs + queuedRequestMs) * nsPerMs;
  }
}
