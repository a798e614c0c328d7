/**
 * What one client may rely on: the revisions that it is answered at never go back, and never fall behind its own writes.
 *
 *     client 1   put(x, 1) at revision 5 |---|
 *     client 1                                  get(x) at revision 4 |---|      <- broken: read your writes
 *
 * Weaker than linearizability: what other clients saw does not count.
 */
import { type EtcdOperation, isLocalRead, revisionOf } from './history/etcd_history.ts';
import { type HistoryCheck, type TimeText, virtualTime } from '../../../checkers/linearizability/report.ts';
import { hasWritten } from './store/columns.ts';
import { StoreWords } from './store/words.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import { counted } from '../../../checkers/history/messages.ts';

export const sessionGuarantees = {
  monotonicReads: {
    id: 'session/monotonic-reads',
    guarantee: 'The revisions that a client is answered at never go back.',
  },
  readYourWrites: {
    id: 'session/read-your-writes',
    guarantee: 'A client is never answered from a revision before its own acknowledged writes.',
  },
} as const;

export type SessionGuarantee = keyof typeof sessionGuarantees;

export interface SessionViolation extends StructuredMessage {
  readonly guarantee: SessionGuarantee;
  readonly operations: readonly number[];
}

export interface SessionOptions {
  /** Whether the two guarantees are promised for an operation; by default for all but serializable reads, which may be stale. */
  readonly isPromised?: (operation: EtcdOperation) => boolean;
  /** Whose session an operation belongs to; by default the client's name, or its process. */
  readonly sessionOf?: (operation: EtcdOperation) => string;
  readonly time?: TimeText;
}

/** Checks the operations of each session one after the other, in the order of their calls. Linear, but for sorting and those under way at once. */
export function checkSessions(
  operations: readonly EtcdOperation[],
  options: SessionOptions = {},
): { readonly checks: readonly HistoryCheck[]; readonly violations: readonly SessionViolation[] } {
  const {
    isPromised = ({ input }) => !isLocalRead(input),
    sessionOf = ({ client, process }) => client ?? `client ${process}`,
    time = virtualTime,
  } = options;
  const words = new StoreWords(time);
  const last = new Map<string, Session>();
  const violations: SessionViolation[] = [];
  const ordered = [...operations].sort(
    (a, b) => a.callNs - b.callNs || a.callSequence - b.callSequence || a.id - b.id,
  );
  for (const operation of ordered) {
    const { outcome, input } = operation;
    if (outcome.status !== 'ok' || outcome.output.kind === 'error' || input.kind === 'compact') continue;
    const revision = revisionOf(outcome.output);
    if (revision === undefined || !isPromised(operation)) continue;
    const session = last.get(sessionOf(operation)) ?? { read: null, write: null, open: [] };
    last.set(sessionOf(operation), session);
    goOnTo(session, operation);
    for (const [guarantee, before] of [
      ['readYourWrites', session.write],
      ['monotonicReads', session.read],
    ] as const) {
      if (before === null || answeredAt(before) <= revision) continue;
      const summary = msg(
        'history/session-regressed',
        '{operation} was answered at revision {revision}, after {earlier} at revision {earlierRevision} in the same session',
        {
          operation: words.name(operation),
          revision,
          earlier: words.name(before),
          earlierRevision: answeredAt(before),
        },
      );
      violations.push({ guarantee, ...summary, operations: [before.id, operation.id] });
      break;
    }
  }
  const checks = (Object.keys(sessionGuarantees) as SessionGuarantee[]).map((guarantee): HistoryCheck => {
    const broken = violations.some((each) => each.guarantee === guarantee);
    const detail = counted(last.size, 'session');
    return { ...sessionGuarantees[guarantee], status: broken ? 'violated' : 'passed', detail };
  });
  return { checks, violations };
}

interface Session {
  /** Of those that are over, the ones with the highest revision. */
  read: EtcdOperation | null;
  write: EtcdOperation | null;
  /** Under way: they bind nobody yet, and must not hide one that does. */
  open: readonly EtcdOperation[];
}

function goOnTo(session: Session, next: EtcdOperation): void {
  for (const each of session.open) {
    const { input, outcome } = each;
    if (outcome.status !== 'ok' || !isBefore(each, next)) continue;
    const kind = hasWritten(input, outcome.output) ? 'write' : 'read';
    const before = session[kind];
    if (before === null || answeredAt(before) < answeredAt(each)) session[kind] = each;
  }
  session.open = [...session.open.filter((each) => !isBefore(each, next)), next];
}

function answeredAt({ outcome }: EtcdOperation): number {
  return outcome.status === 'ok' ? (revisionOf(outcome.output) ?? 0) : 0;
}

/** A client may have several operations under way: only those that were over count. */
function isBefore(a: EtcdOperation, b: EtcdOperation): boolean {
  return (
    a.returnNs !== null &&
    (a.returnNs < b.callNs || (a.returnNs === b.callNs && (a.returnSequence ?? 0) < b.callSequence))
  );
}
