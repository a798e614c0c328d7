/**
 * The life of a lease: its grant, its renewals, the leaders that timed it, its checkpoints and its
 * revocation. The figure has one bar for each time that a leader restarted its timer, up to the due time.
 */
import { toText } from '../../../../core/base/bytes.ts';
import type { Entry } from '../../../../core/raft/entry.ts';
import type { LeaseId } from '../../../../core/store/mvcc/revision.ts';
import { msg, renderField, type StructuredMessage } from '../../../base/message.ts';
import { roundToMs } from '../../../explain/action.ts';
import type { BarsFigure } from '../../../trace/figure.ts';
import { type JournalRecord, requestOf } from '../state/journal.ts';
import { type Account, Rank } from './account.ts';
import { addElection } from './entry.ts';
import { addOrigin } from './member.ts';
import type { Past } from './past.ts';
import { addApply } from './replica.ts';

type Timer = JournalRecord<'leaseTimer'>;

/** The revocations of one round of expiry are appended within this time. */
const batchNs = 100_000_000;

function revokedBy(entry: Entry): LeaseId | undefined {
  const request = requestOf(entry);
  return request?.kind === 'lease_revoke' ? request.lease_revoke.ID : undefined;
}

/** Returns the lease that the violation names, or else the lease of a key that it names. */
export function leaseOf(past: Past): LeaseId | undefined {
  const { fields, scope } = past.violation;
  if (scope !== 'etcd:leases') return undefined;
  const timers = past.records('leaseTimer');
  const leased = past
    .records('apply')
    .flatMap(({ changes }) => changes.filter(({ kv, tombstone }) => !tombstone && kv.lease !== 0n));
  const words = new Set([
    ...past.strings.flatMap((text) => text.split(/["\s]/)),
    renderField('lease', fields['lease'] ?? null),
  ]);
  return (
    [...timers.map(({ lease }) => lease), ...past.records('renewal').map(({ lease }) => lease)].find(
      (lease) => words.has(`${lease}`),
    ) ??
    leased.findLast(({ kv }) => words.has(toText(kv.key)))?.kv.lease ??
    timers.at(-1)?.lease
  );
}

/** Adds the life of a lease. */
export function followLease(account: Account, lease: LeaseId): void {
  const { past } = account;
  const applies = past.records('apply');
  const grants = applies.filter(({ entry }) => {
    const request = requestOf(entry);
    return request?.kind === 'lease_grant' && request.lease_grant.ID === lease;
  });
  const revocation = applies.find(({ entry, error }) => revokedBy(entry) === lease && error === undefined);
  const timers = past.records('leaseTimer').filter((each) => each.lease === lease);
  if (grants[0] !== undefined) addApply(account, grants[0], Rank.stage);
  const proposal = addRevocation(account, lease, revocation);
  // The timer on which the revocation acted, and the last ones of all.
  const expired =
    proposal && timers.findLast(({ lane, order }) => lane === proposal.lane && order < proposal.order);
  const shown = [
    ...new Set([...timers.slice(0, 1), ...(expired ? [expired] : []), ...timers.slice(-3)]),
  ].sort((a, b) => a.order - b.order);
  for (const timer of shown)
    account.add(
      timer,
      timer === expired || timer === timers.at(-1) ? Rank.pivot : Rank.stage,
      describeTimer(timer),
    );
  const refusal = past.records('renewal').find((each) => each.lease === lease && each.ttl === 0);
  if (refusal !== undefined) {
    const { applied, commit } = refusal.status;
    const index = grants[0]?.entry.index ?? 0;
    account.add(
      refusal,
      Rank.pivot,
      applied < index
        ? msg(
            'etcd-step/lease-unapplied',
            'responds that the lease does not exist. It has committed entry {commit} and applied entry {applied}, but the grant is entry {index}',
            { commit, applied, index },
          )
        : msg('etcd-step/lease-unknown', 'responds that the lease does not exist'),
    );
  }
  addCheckpoints(account, lease);
  const last = timers.at(-1);
  if (last !== undefined && revocation === undefined && last.dueNs < past.violation.atNs)
    addOverdue(account, last);
  const successor = past.elections.findLast(
    (event) => expired !== undefined && event > expired.order && past.laneOf(event) !== expired.lane,
  );
  if (successor !== undefined) addElection(account, successor);
  if (shown.length > 0) account.figures.push(leaseBars(past, timers, shown, revocation));
}

function describeTimer({ reason, dueNs: exactNs, atNs }: Timer): StructuredMessage {
  const fields = { dueNs: roundToMs(exactNs) };
  if (reason === 'grant')
    return msg('etcd-step/lease-starts', 'starts the timer of the lease, due at {dueNs}', fields);
  if (reason === 'renewal')
    return msg('etcd-step/lease-renews', 'renews the lease, now due at {dueNs}', fields);
  return msg(
    'etcd-step/lease-takes-over',
    'as the new leader, gives the lease {leftNs} more, until {dueNs}',
    { ...fields, leftNs: roundToMs(exactNs - atNs) },
  );
}

/** Adds the proposal and the apply of a lease's revocation, and returns the proposal. */
function addRevocation(account: Account, lease: LeaseId, revocation: JournalRecord<'apply'> | undefined) {
  const { past } = account;
  const revokes = ({ entries }: { readonly entries: readonly Entry[] }): boolean =>
    entries.some((entry) => revokedBy(entry) === lease);
  const [forward, append] = [past.records('forward').find(revokes), past.records('append').find(revokes)];
  const isForwarded = forward !== undefined && forward.order < (append?.order ?? Infinity);
  const proposal = isForwarded ? forward : append;
  if (revocation !== undefined) addApply(account, revocation, Rank.pivot);
  const operation = past
    .records('response')
    .find(({ index }) => index === revocation?.entry.index)?.operation;
  account.addOperation(operation);
  const isRequested = past.cluster.history.calls.some(
    ({ request }) => request.kind === 'lease_revoke' && request.lease_revoke.ID === lease,
  );
  if (isRequested || past.cluster.clients.length === 0) return undefined;
  account.add(
    proposal,
    isForwarded ? Rank.flaw : Rank.pivot,
    isForwarded
      ? msg(
          'etcd-step/lease-forwards',
          'no longer leads, but sends the leader its own proposal to revoke the lease',
        )
      : msg('etcd-step/lease-revokes', 'appends an entry to revoke the lease'),
  );
  return proposal;
}

function addCheckpoints(account: Account, lease: LeaseId): void {
  const { past } = account;
  const seen = new Set<number>();
  const checkpoints = past.records('append').flatMap((append) =>
    append.entries.flatMap((entry) => {
      const request = seen.size < seen.add(entry.index).size ? requestOf(entry) : undefined;
      const own =
        request?.kind === 'lease_checkpoint'
          ? request.lease_checkpoint.checkpoints.find(({ ID }) => ID === lease)
          : undefined;
      return own === undefined ? [] : [{ append, index: entry.index, seconds: own.remaining_TTL }];
    }),
  );
  const last = checkpoints.at(-1);
  if (last === undefined) return;
  const { append, index, seconds } = last;
  account.add(
    past.justAfter(append.order),
    Rank.pivot,
    seconds === 0
      ? msg(
          'etcd-step/lease-clears',
          "for a renewal, appends entry {index} to clear the lease's checkpoint, and waits for it",
          { index },
        )
      : msg('etcd-step/lease-checkpoint', "appends the lease's last checkpoint: {seconds} s left", {
          seconds,
        }),
  );
}

/** Adds what the leader proposed after the lease was due, instead of its revocation. */
function addOverdue(account: Account, { lane, dueNs, lease }: Timer): void {
  const { past } = account;
  const event = past.trace.timesNs.subarray(0, past.trace.length).findLastIndex((atNs) => atNs <= dueNs);
  const appends = past.records('append', lane).filter(({ order }) => order > event);
  const revoked = appends.flatMap(({ entries }) => entries.flatMap((entry) => revokedBy(entry) ?? []));
  const place = { lane, atNs: dueNs, order: event + 0.9 };
  if (!revoked.includes(lease))
    account.add(
      place,
      Rank.flaw,
      msg(
        'etcd-step/lease-due',
        'lease {lease} is due, but from here on this member appends no revocation of it',
        {
          lease: `${lease}`,
        },
      ),
    );
  const first = appends.find(({ entries }) => entries.some((entry) => revokedBy(entry) !== undefined));
  const due = new Set(
    past
      .records('leaseTimer', lane)
      .filter((each) => each.dueNs <= (first?.atNs ?? 0))
      .map((each) => each.lease),
  );
  const batch = new Set(
    appends
      .filter(({ atNs }) => atNs - (first?.atNs ?? 0) < batchNs)
      .flatMap(({ entries }) => entries.flatMap((entry) => revokedBy(entry) ?? [])),
  );
  if (batch.size < due.size)
    account.add(
      first,
      Rank.pivot,
      msg(
        'etcd-step/lease-others',
        '{due} leases have come due, and in this round it revokes only {leases}',
        { due: due.size, leases: [...batch].slice(0, 4).map(String) },
      ),
    );
  addOrigin(account, lane, Rank.pivot);
}

function leaseBars(
  past: Past,
  timers: readonly Timer[],
  shown: readonly Timer[],
  revocation: JournalRecord<'apply'> | undefined,
): BarsFigure {
  const bars = shown.map(({ lane, reason, atNs, dueNs }) => {
    const fields = { member: past.nameOf(lane) };
    const label =
      reason === 'grant'
        ? msg('etcd-figure/granted', 'granted by {member}', fields)
        : reason === 'renewal'
          ? msg('etcd-figure/renewed', 'renewed by {member}', fields)
          : msg('etcd-figure/taken-over', 'taken over by {member}', fields);
    return { label, startNs: atNs, endNs: Math.max(atNs, dueNs) };
  });
  // Without a bar for the other timers, the lease would seem to have been overdue in between.
  const omitted = timers.filter((timer) => !shown.includes(timer));
  const [first, last] = [omitted[0], omitted.at(-1)];
  if (first !== undefined && last !== undefined)
    bars.splice(1, 0, {
      label: msg('etcd-figure/other-timers', 'other starts of the timer: {count}', { count: omitted.length }),
      startNs: first.atNs,
      endNs: Math.max(last.atNs, last.dueNs),
    });
  const { atNs } = revocation ?? past.violation;
  const label =
    revocation === undefined
      ? msg('etcd-figure/not-revoked', 'not revoked yet')
      : msg('etcd-figure/revoked', 'revoked');
  return {
    kind: 'bars',
    isToScale: true,
    title: msg('etcd-figure/lease', 'The lease, from each start of its timer to its due time'),
    bars: [...bars, { label, startNs: atNs, endNs: atNs, isMarked: true }],
  };
}
