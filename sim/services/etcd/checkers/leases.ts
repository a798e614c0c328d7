/**
 * Checks when leases may and must expire (etcd: Lease API), given a bound on clock drift.
 *
 *     client 1   grant lease 7 for 2 s, from 0 ms to 10 ms
 *     client 2   put with lease 7: lease not found, at 1,500 ms      <- violation: it lasts until 2,000 ms
 *
 * A lease that is not renewed must also expire eventually. The deadline depends on leader changes, and
 * store/lease_lives.ts derives it from the responses.
 */
import type { EtcdHistory, EtcdOperation, LeaseId } from './history/etcd_history.ts';
import { type LeaseLife, LeaseDeadlines, livesOf } from './store/lease_lives.ts';
import { type HistoryCheck, type TimeText, virtualTime } from '../../../checkers/linearizability/report.ts';
import { returnedBefore } from './store/slots.ts';
import { StoreFormatter } from './store/formatter.ts';
import { msg, type StructuredMessage, type PendingMessage } from '../../../base/message.ts';
import type { Property } from '../../../trace/violation.ts';
import { counted, groupedCount, indented } from '../../../checkers/history/messages.ts';
import { nsPerMs } from '../../../../core/limits.ts';

interface LeaseOptions {
  /**
   * The maximum clock drift, in parts per million. A fast clock lets a lease expire early, and a slow one
   * lets it last longer. If a clock may run below half speed, late expiry is not checked.
   */
  readonly fastPpm?: number;
  readonly slowPpm?: number;
  /** The members' election timeout (default 1,000). */
  readonly electionMs?: number;
  readonly time?: TimeText;
}

interface LeaseViolation extends StructuredMessage {
  readonly guarantee: LeaseGuarantee;
  readonly lease: string;
  readonly details: readonly StructuredMessage[];
  readonly atNs: number;
  readonly operations: readonly number[];
}

interface LeaseReport {
  readonly checks: readonly HistoryCheck[];
  readonly violations: readonly LeaseViolation[];
}

const million = 1_000_000;

/**
 * Checks lease expiry. A lease granted or renewed by a call at time c must not expire before c + ttl on
 * the fastest clock. It must be gone once the responses prove that one leader had enough time to expire it.
 */
export function checkLeases(history: Pick<EtcdHistory, 'operations'>, options: LeaseOptions): LeaseReport {
  const { fastPpm = 0, slowPpm = 0, time = virtualTime } = options;
  const lives = livesOf(history.operations);
  const formatter = new StoreFormatter(time);
  const violations: LeaseViolation[] = [];
  const electionNs = (options.electionMs ?? 1000) * nsPerMs;
  const limits = new LeaseDeadlines(history.operations, lives.size, { slowPpm, electionNs });
  for (const life of lives.values()) {
    const found =
      early(life, (ns) => Math.floor((ns / (million + fastPpm)) * million), formatter) ??
      outlived(life, limits, formatter);
    if (found !== null) violations.push(found);
  }
  const checks = (Object.keys(leaseGuarantees) as LeaseGuarantee[]).map((guarantee): HistoryCheck => {
    const broken = violations.filter((each) => each.guarantee === guarantee).length;
    return {
      ...leaseGuarantees[guarantee],
      status: broken > 0 ? 'violated' : 'passed',
      detail:
        guarantee === 'notImmortal'
          ? msg(
              'lease/checked',
              '{leases}, {bounded} of them with an expiry deadline that the responses prove',
              {
                leases: counted(lives.size, 'lease'),
                bounded: groupedCount(limits.boundedCount),
              },
            )
          : counted(lives.size, 'lease'),
    };
  });
  return { checks, violations };
}

/** Reports a lease that was found gone while a grant or a renewal still covered it. */
function early(
  { lease, holds, ends, gone }: LeaseLife,
  leastNs: (ns: number) => number,
  formatter: StoreFormatter,
): LeaseViolation | null {
  for (const found of gone) {
    const returned = found.returnNs;
    if (returned === null || ends.some((end) => end.callNs <= returned)) continue;
    for (const { operation, forNs } of holds) {
      if (!returnedBefore(operation, found)) continue;
      // The TTL started no earlier than the call of the grant or renewal.
      const until = operation.callNs + leastNs(forNs);
      if (returned >= until) continue;
      const isGrant = operation.input.kind === 'lease_grant';
      return violation(isGrant ? 'notEarly' : 'renewed', lease, found, operation, formatter, (context) =>
        msg(
          'lease/expired-early',
          '{client} found lease {lease} gone by {time}, but the {request} that {holder} requested at {requestTime} guaranteed it until {deadline}',
          {
            ...context,
            lease: String(lease),
            time: formatter.time(returned),
            request: isGrant ? msg('lease/grant', 'grant') : msg('lease/renewal', 'renewal'),
            holder: formatter.client(operation),
            requestTime: formatter.time(operation.callNs),
            deadline: formatter.time(until),
          },
        ),
      );
    }
  }
  return null;
}

/**
 * Reports a lease that was found alive although responses prove that one leader had enough time to expire it.
 */
function outlived(life: LeaseLife, limits: LeaseDeadlines, formatter: StoreFormatter): LeaseViolation | null {
  const found = limits.foundAlive(life);
  if (found === null) return null;
  const { lease } = life;
  const { operation, held, dueNs, term, workedNs } = found;
  const text: PendingMessage<'client'> = (context) =>
    msg(
      'lease/outlived-deadline',
      '{client} found lease {lease} alive at {time}, but it should have expired by {deadline}, and the leader of term {term} has been active for {duration} since then',
      {
        ...context,
        lease: String(lease),
        time: formatter.time(operation.callNs),
        deadline: formatter.time(dueNs),
        term,
        duration: formatter.time(workedNs),
      },
    );
  return violation('notImmortal', lease, operation, held, formatter, text);
}

function violation(
  guarantee: LeaseGuarantee,
  lease: LeaseId,
  found: EtcdOperation,
  held: EtcdOperation,
  formatter: StoreFormatter,
  text: PendingMessage<'client'>,
): LeaseViolation {
  return {
    guarantee,
    lease: String(lease),
    ...text({ client: formatter.client(found) }),
    details: [indented(formatter.line(held)), indented(formatter.line(found))],
    atNs: found.returnNs ?? found.callNs,
    // A lease that ends early makes the grant or renewal untrue. A lease that never ends makes the later read
    // so.
    operations: guarantee === 'notImmortal' ? [found.id, held.id] : [held.id, found.id],
  };
}

/** etcd's lease guarantees, given a bound on clock drift (etcd: Lease API). */
export const leaseGuarantees = {
  notEarly: {
    id: 'lease/no-early-expiry',
    scope: 'etcd:leases',
    guarantee:
      'A lease does not expire before its time to live has passed since its last grant or renewal, apart from clock drift.',
  },
  notImmortal: {
    id: 'lease/eventual-expiry',
    kind: 'liveness',
    scope: 'etcd:leases',
    guarantee:
      'A lease that is not renewed expires and its keys are deleted, within its time to live plus clock drift and the grace period for elections.',
  },
  renewed: {
    id: 'lease/renewal-holds',
    scope: 'etcd:leases',
    guarantee: 'After a renewal returns a time to live, the lease exists for that long.',
  },
} as const satisfies Record<string, Property>;

type LeaseGuarantee = keyof typeof leaseGuarantees;
