/**
 * When leases may and must run out (etcd: Lease API), under a declared bound on how far apart clocks can be.
 *
 *     client 1   grant lease 7 for 2 s, from 0 ms to 10 ms
 *     client 2   put with lease 7: lease not found, at 1,500 ms      <- broken: it must last until 2,000 ms
 *
 * The other way, a lease that nobody renews must go. When, depends on the leaders that there were; store/lease_lives.ts proves it from answers.
 */
import type { EtcdHistory, EtcdOperation, LeaseId } from './history/etcd_history.ts';
import { type Life, Limits, livesOf } from './store/lease_lives.ts';
import { type HistoryCheck, type TimeText, virtualTime } from '../../../checkers/linearizability/report.ts';
import { returnedBefore } from './store/slots.ts';
import { StoreWords } from './store/words.ts';
import { msg, type StructuredMessage, type PendingMessage } from '../../../base/message.ts';
import type { Property } from '../../../trace/violation.ts';
import { counted, groupedCount, indented } from '../../../checkers/history/messages.ts';

interface LeaseOptions {
  /** How far a member's clock may be off over the life of a lease, in nanoseconds. */
  readonly clockErrorNs?: number;
  /** How long an expiry may take beyond that whatever happens; Infinity: only as answers prove that one leader was at work. */
  readonly graceNs?: number;
  /**
   * By how much a member's clock may be fast or slow, in parts per million: a lease may run out by the one and last by the other. With
   * less than half the speed no lease lives too long.
   */
  readonly fastPpm?: number;
  readonly slowPpm?: number;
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
 * A lease that was held by an operation called at c can not have run out before c + ttl - error; one that was last held by an
 * operation returned at r must be gone by r + ttl + error + grace.
 */
export function checkLeases(history: Pick<EtcdHistory, 'operations'>, options: LeaseOptions): LeaseReport {
  const { clockErrorNs = 0, graceNs = Infinity, fastPpm = 0, slowPpm = 0, time = virtualTime } = options;
  const lives = livesOf(history.operations);
  const words = new StoreWords(time);
  const violations: LeaseViolation[] = [];
  const limits = new Limits(history.operations, lives.size, { clockErrorNs, slowPpm });
  for (const life of lives.values()) {
    const found =
      early(life, (ns) => Math.floor((ns / (million + fastPpm)) * million) - clockErrorNs, words) ??
      immortal(life, clockErrorNs + graceNs, words) ??
      outlived(life, limits, words);
    if (found !== null) violations.push(found);
  }
  const checks = (Object.keys(leaseGuarantees) as LeaseGuarantee[]).map((guarantee): HistoryCheck => {
    const broken = violations.filter((each) => each.guarantee === guarantee).length;
    return {
      ...leaseGuarantees[guarantee],
      status: broken > 0 ? 'violated' : 'passed',
      detail:
        guarantee === 'notImmortal' && graceNs === Infinity
          ? msg('lease/checked', '{leases}, for {bounded} of which answers prove when it had to be gone', {
              leases: counted(lives.size, 'lease'),
              bounded: groupedCount(limits.judged),
            })
          : counted(lives.size, 'lease'),
    };
  });
  return { checks, violations };
}

/** Somebody found the lease gone while a grant or a renewal still held it. */
function early(
  { lease, holds, ends, gone }: Life,
  leastNs: (ns: number) => number,
  words: StoreWords,
): LeaseViolation | null {
  for (const found of gone) {
    const returned = found.returnNs;
    if (returned === null || ends.some((end) => end.callNs <= returned)) continue;
    for (const { operation, forNs } of holds) {
      if (!returnedBefore(operation, found)) continue;
      // The member counted from some moment not before the call.
      const until = operation.callNs + leastNs(forNs);
      if (returned >= until) continue;
      const isGrant = operation.input.kind === 'lease_grant';
      return violation(isGrant ? 'notEarly' : 'renewed', lease, found, operation, words, (context) =>
        msg(
          'lease/expired-early',
          '{operation} found lease {lease} gone at {time} at the latest, but {holder} held it until {deadline}',
          {
            ...context,
            lease: String(lease),
            time: words.time(returned),
            holder: words.name(operation),
            deadline: words.time(until),
          },
        ),
      );
    }
  }
  return null;
}

/** Somebody found the lease alive long after the last renewal. */
function immortal(
  { lease, holds, maybeRenewed, alive }: Life,
  slackNs: number,
  words: StoreWords,
): LeaseViolation | null {
  // Without an upper bound nothing lasts too long.
  if (slackNs === Infinity) return null;
  for (const found of alive) {
    let until = -Infinity;
    let last = holds[0]?.operation as EtcdOperation;
    for (const { operation, forNs } of holds) {
      if (operation.returnNs === null || operation.callNs > found.callNs) continue;
      if (operation.returnNs + forNs > until) [until, last] = [operation.returnNs + forNs, operation];
    }
    // A renewal without an answer may come at any time after its call.
    if (maybeRenewed.some(({ callNs }) => callNs <= (found.returnNs ?? Infinity))) continue;
    if (found.callNs <= until + slackNs) continue;
    return violation('notImmortal', lease, found, last, words, (context) =>
      msg(
        'lease/outlived-grace',
        '{operation} found lease {lease} alive at {time}, but nothing held it after {deadline}',
        {
          ...context,
          lease: String(lease),
          time: words.time(found.callNs),
          deadline: words.time(until + slackNs),
        },
      ),
    );
  }
  return null;
}

/** The same where answers prove that one leader had the time to end it. */
function outlived(life: Life, limits: Limits, words: StoreWords): LeaseViolation | null {
  const found = limits.foundAlive(life);
  if (found === null) return null;
  const { lease } = life;
  const { operation, held, dueNs, term, workedNs } = found;
  const text: PendingMessage<'operation'> = (context) =>
    msg(
      'lease/outlived-deadline',
      '{operation} found lease {lease} alive at {time}; nothing held it after {deadline}, and the leader of term {term} was at work for {duration} since',
      {
        ...context,
        lease: String(lease),
        time: words.time(operation.callNs),
        deadline: words.time(dueNs),
        term,
        duration: words.time(workedNs),
      },
    );
  return violation('notImmortal', lease, operation, held, words, text);
}

function violation(
  guarantee: LeaseGuarantee,
  lease: LeaseId,
  found: EtcdOperation,
  held: EtcdOperation,
  words: StoreWords,
  text: PendingMessage<'operation'>,
): LeaseViolation {
  return {
    guarantee,
    lease: String(lease),
    ...text({ operation: words.name(found) }),
    details: [indented(words.line(held)), indented(words.line(found))],
    atNs: found.returnNs ?? found.callNs,
    operations: [held.id, found.id],
  };
}

/** What etcd promises of leases, under a declared bound on how far apart clocks can run (etcd: Lease API). */
export const leaseGuarantees = {
  notEarly: {
    id: 'lease/no-early-expiry',
    guarantee:
      'A lease does not run out before its time to live has passed since it was granted or renewed, but for the declared clock error.',
  },
  notImmortal: {
    id: 'lease/eventual-expiry',
    guarantee:
      'A lease that nobody renews runs out and its keys go, within its time to live, the clock error and the grace for elections.',
  },
  renewed: {
    id: 'lease/renewal-holds',
    guarantee: 'After a renewal that was answered with a time to live the lease exists for that time.',
  },
} as const satisfies Record<string, Property>;

type LeaseGuarantee = keyof typeof leaseGuarantees;
