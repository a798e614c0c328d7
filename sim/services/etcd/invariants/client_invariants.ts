/** Checks the client library: how it resumes and delivers watches, and how long it relies on a lease. */
import type { WatchUpdate } from '../../../../core/client/api.ts';
import { nsPerMs } from '../../../../core/limits.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import type { OrderingInvariant, ReportViolation } from './ordering_guarantees.ts';

export class ClientInvariants {
  private readonly nameOf: (member: number) => string;
  private readonly report: ReportViolation;
  private readonly checkCounts: Record<OrderingInvariant, number>;

  constructor(
    nameOf: (member: number) => string,
    report: ReportViolation,
    checkCounts: Record<OrderingInvariant, number>,
  ) {
    this.nameOf = nameOf;
    this.report = report;
    this.checkCounts = checkCounts;
  }

  /**
   * Called when a client resumes a watch at `revision` on a new stream. Checks that this is `nextRevision`,
   * the first revision that the watch has not received yet.
   */
  onResumed(client: number, watch: number, revision: number, nextRevision: number): void {
    this.checkCounts.resumedWatches++;
    if (revision === nextRevision) return;
    const description = msg(
      'client/wrong-resume-revision',
      '{client} resumes watch {watch} at revision {revision} instead of {nextRevision}',
      { client: this.nameOf(client), watch, revision, nextRevision },
    );
    this.report('resumedWatches', description, []);
  }

  /**
   * Called when a client sends a request to create or resume a watch. Checks that the watch has not been
   * canceled.
   */
  onWatchRequested(client: number, isOpen: boolean): void {
    this.checkCounts.resumedWatches++;
    if (!isOpen)
      this.report(
        'resumedWatches',
        msg('client/resumed-closed-watch', '{client} resumes a canceled watch', {
          client: this.nameOf(client),
        }),
        [],
      );
  }

  /** Checks that what a script reads from a watch is the next response that the client received for it. */
  onWatchRead(
    client: number,
    watch: number,
    response: WatchUpdate | null,
    expected: WatchUpdate | null,
  ): void {
    this.checkCounts.watchDelivery++;
    if (responseKey(response) === responseKey(expected)) return;
    const [given, next] = [formatWatchUpdate(response), formatWatchUpdate(expected)];
    const description = msg(
      'client/wrong-watch-response',
      '{client} reads {given} from watch {watch}, but the next response was {next}',
      { client: this.nameOf(client), given, watch, next },
    );
    this.report('watchDelivery', description, []);
  }

  /**
   * Checks a client's lease deadline, `untilNs`, against the deadline that its renewals guarantee,
   * `renewedUntilNs`.
   */
  onClaim(client: number, lease: bigint, untilNs: number, renewedUntilNs: number): void {
    this.checkCounts.claimedLeases++;
    if (untilNs <= renewedUntilNs) return;
    const description = msg(
      'client/lease-overestimated',
      '{client} relies on lease {lease} for {excessMs} ms longer than its renewals guarantee',
      {
        client: this.nameOf(client),
        lease: String(lease),
        excessMs: Math.ceil((untilNs - renewedUntilNs) / nsPerMs),
      },
    );
    this.report('claimedLeases', description, []);
  }
}

/**
 * Returns a summary of a watch response for comparing two responses. It covers the kind, the revision and the
 * number of events, but not the events' content.
 */
function responseKey(response: WatchUpdate | null): string | null {
  if (response === null) return null;
  if (response.kind === 'canceled') return response.kind;
  if (response.kind === 'compacted') return `compacted/${response.compactRevision}`;
  if (response.kind !== 'events') return `progress/${response.revision}`;
  return `events/${response.events.length}/${response.events.at(-1)?.kv.mod_revision}`;
}

function formatWatchUpdate(response: WatchUpdate | null): StructuredMessage {
  if (response === null) return msg('client/watch-nothing', 'nothing');
  if (response.kind === 'canceled') return msg('client/watch-canceled', 'a cancellation');
  if (response.kind === 'compacted')
    return msg('client/watch-compacted', 'the compaction at revision {compactRevision}', {
      compactRevision: response.compactRevision,
    });
  if (response.kind !== 'events')
    return msg('client/watch-progress', 'progress to revision {revision}', { revision: response.revision });
  return msg('client/watch-events', '{events} events up to revision {revision}', {
    events: response.events.length,
    revision: response.events.at(-1)?.kv.mod_revision ?? null,
  });
}
