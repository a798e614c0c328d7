/**
 * Checks session guarantees. The revisions in one client's responses never decrease, and are never older than
 * its own writes.
 *
 *     client 1   put(x, 1) at revision 5 |---|
 *     client 1                                  get(x) at revision 4 |---|      <- violates read your writes
 *
 * This is weaker than linearizability, because other clients' observations do not count.
 */
import { getOrInsert } from '../../../../core/base/maps.ts';
import { type EtcdOperation, isLocalRead, revisionOf } from './history/etcd_history.ts';
import { type HistoryCheck, type TimeText, virtualTime } from '../../../checkers/linearizability/report.ts';
import { hasWritten } from './store/writes.ts';
import { StoreFormatter } from './store/formatter.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import { counted } from '../../../checkers/history/messages.ts';

export const sessionGuarantees = {
  monotonicReads: {
    id: 'session/monotonic-reads',
    guarantee: 'The revisions in the responses to one client never decrease.',
  },
  readYourWrites: {
    id: 'session/read-your-writes',
    guarantee: 'A client never receives a revision older than its own acknowledged writes.',
  },
} as const;

export type SessionGuarantee = keyof typeof sessionGuarantees;

export interface SessionViolation extends StructuredMessage {
  readonly guarantee: SessionGuarantee;
  readonly operations: readonly number[];
}

export interface SessionOptions {
  /**
   * Whether the guarantees apply to an operation. Default: all but serializable reads, which may be stale.
   */
  readonly isGuaranteed?: (operation: EtcdOperation) => boolean;
  /** Names an operation's session. Default: the client's name, or its process. */
  readonly sessionOf?: (operation: EtcdOperation) => string;
  readonly time?: TimeText;
}

/**
 * Checks monotonic reads and read-your-writes for each session, visiting its operations in call order. It
 * takes linear time, apart from the sort and from operations that overlap within a session.
 */
export function checkSessions(
  operations: readonly EtcdOperation[],
  options: SessionOptions = {},
): { readonly checks: readonly HistoryCheck[]; readonly violations: readonly SessionViolation[] } {
  const {
    isGuaranteed = ({ input }) => !isLocalRead(input),
    sessionOf = ({ client, process }) => client ?? `client ${process}`,
    time = virtualTime,
  } = options;
  const formatter = new StoreFormatter(time);
  const last = new Map<string, Session>();
  const violations: SessionViolation[] = [];
  const ordered = [...operations].sort(
    (a, b) => a.callNs - b.callNs || a.callSequence - b.callSequence || a.id - b.id,
  );
  for (const operation of ordered) {
    const { outcome, input } = operation;
    if (outcome.status !== 'ok' || outcome.output.kind === 'error' || input.kind === 'compact') continue;
    const revision = revisionOf(outcome.output);
    if (revision === undefined || !isGuaranteed(operation)) continue;
    const session = getOrInsert(last, sessionOf(operation), () => ({ read: null, write: null, open: [] }));
    advanceTo(session, operation);
    for (const [guarantee, before] of [
      ['readYourWrites', session.write],
      ['monotonicReads', session.read],
    ] as const) {
      if (before === null || responseRevision(before) <= revision) continue;
      const summary = msg(
        'history/session-regressed',
        '{operation} returned revision {revision}, after {earlier} at revision {earlierRevision} in the same session',
        {
          operation: formatter.name(operation),
          revision,
          earlier: formatter.name(before),
          earlierRevision: responseRevision(before),
        },
      );
      violations.push({ guarantee, ...summary, operations: [operation.id, before.id] });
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
  /**
   * The session's completed read with the highest revision, and its completed write with the highest
   * revision.
   */
  read: EtcdOperation | null;
  write: EtcdOperation | null;
  /**
   * The session's operations that may still be in flight. An operation is considered for `read` or `write`
   * only when the session calls another operation after it has returned.
   */
  open: readonly EtcdOperation[];
}

function advanceTo(session: Session, next: EtcdOperation): void {
  for (const each of session.open) {
    const { input, outcome } = each;
    if (outcome.status !== 'ok' || !isBefore(each, next)) continue;
    const kind = hasWritten(input, outcome.output) ? 'write' : 'read';
    const before = session[kind];
    if (before === null || responseRevision(before) < responseRevision(each)) session[kind] = each;
  }
  session.open = [...session.open.filter((each) => !isBefore(each, next)), next];
}

function responseRevision({ outcome }: EtcdOperation): number {
  return outcome.status === 'ok' ? (revisionOf(outcome.output) ?? 0) : 0;
}

/** Whether `a` returned before `b` was called. A client may have several operations in flight. */
function isBefore(a: EtcdOperation, b: EtcdOperation): boolean {
  return (
    a.returnNs !== null &&
    (a.returnNs < b.callNs || (a.returnNs === b.callNs && (a.returnSequence ?? 0) < b.callSequence))
  );
}
