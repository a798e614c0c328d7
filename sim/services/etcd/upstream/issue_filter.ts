/**
 * Keeps the known bugs of a release (known_issues.ts) from hiding new ones:
 *
 *                          by default                       with `--bug ID`
 *     its trigger          is avoided, with a warning       is allowed, even if another bug shares it
 *     a matching failure   is named, and counted as known   is named, and fails the run
 *
 * Only faults, settings and the requests of the workload's clients can be avoided. A program sends what it
 * likes.
 */
import { errors } from '../../../../core/api/errors.ts';
import type { RangeResponse, RequestOp, ResponseOp, TxnRequest } from '../../../../core/api/kv.ts';
import type { ClientRequest } from '../../../../core/api/rpcs.ts';
import type { WatchRequest } from '../../../../core/api/watch.ts';
import type { ByteString } from '../../../../core/base/bytes.ts';
import { endOfKeys } from '../../../../core/client/keys.ts';
import { msg } from '../../../base/message.ts';
import type { World } from '../../../run/world/world.ts';
import type { KnownFailure } from '../../../trace/known_failure.ts';
import type { Violation } from '../../../trace/violation.ts';
import type { CallHistory } from '../clients/call_history.ts';
import {
  affects,
  type IssueTrigger,
  type KnownIssue,
  knownIssues,
  type RunEvidence,
  triggers,
} from './known_issues.ts';
import type { LogFields } from './member_log.ts';
import type { EtcdVersion } from './versions.ts';

/** The response to a request that is avoided. A client neither retries it, nor takes it to have an effect. */
export const avoidedResponse = errors.notCapable;

/** An ordinary end of a range, after any key that a workload uses. */
const beyondAllKeys = '\xff'.repeat(8) as ByteString;

/** The known issues of one run. */
export class IssueFilter {
  /** The entries that tolerate the violations which `identify` has matched. */
  readonly knownFailures: readonly KnownFailure[];
  private readonly world: Pick<World, 'warn'>;
  /** The issues that some member has, in the order in which they are matched. */
  private readonly present: readonly KnownIssue[];
  private readonly allowed: ReadonlySet<IssueTrigger | undefined>;
  private readonly occurred = new Set<IssueTrigger | undefined>([undefined]);
  /** The machines whose member is in the middle of these. */
  private readonly busy = { defragmenting: new Set<number>(), installing: new Set<number>() };
  private readonly duringDefragmentation = new Set<'crash' | 'snapshot'>();
  /** `toNs` is Infinity until the response. */
  private readonly snapshotWaits: { machine: number; peer: unknown; fromNs: number; toNs: number }[] = [];
  private readonly failedRevokesNs: number[] = [];

  /** `enabled` has the ids that `--bug` names. */
  constructor(
    world: Pick<World, 'warn'>,
    releases: readonly Pick<EtcdVersion, 'minor' | 'patch'>[],
    enabled: readonly string[],
  ) {
    const isEnabled = ({ id }: KnownIssue): boolean => enabled.includes(id);
    const present = knownIssues.filter((issue) => releases.some((release) => affects(issue, release)));
    const tolerated = present.filter((issue) => !isEnabled(issue));
    this.world = world;
    // Where symptoms overlap, the enabled issue is the best guess. Those of a divergence are the vaguest.
    const rankOf = (issue: KnownIssue): number => (issue.diverges ? 2 : 0) + (isEnabled(issue) ? 0 : 1);
    this.present = present.toSorted((a, b) => rankOf(a) - rankOf(b));
    this.allowed = new Set(knownIssues.filter(isEnabled).map(({ trigger }) => trigger));
    for (const { id } of knownIssues.filter((issue) => isEnabled(issue) && !present.includes(issue)))
      world.warn(msg('upstream/not-affected', 'this release is not known to have {issue}', { issue: id }));
    this.knownFailures = tolerated.map(({ id, title, panics }) => ({
      id: '*',
      cause: { issue: id },
      reason: `${id}: ${title}`,
      ...(panics && { consequences: ['etcd/progress', 'etcd/convergence'] }),
    }));
  }

  /** Whether the run must do without a trigger now. Otherwise the trigger counts as having occurred. */
  avoids(trigger: IssueTrigger | null): boolean {
    if (trigger === null) return false;
    const issue = this.allowed.has(trigger)
      ? undefined
      : this.present.find((each) => each.trigger === trigger);
    if (issue === undefined) this.occurred.add(trigger);
    else
      this.world.warn(
        msg(
          'upstream/avoided',
          'to avoid the known issue {issue} ({title}), this run leaves out {trigger}. To find it, add --bug {issue}',
          { trigger: triggers[trigger], issue: issue.id, title: issue.title },
        ),
        { kind: 'leftOut' },
      );
    return issue !== undefined;
  }

  /** Whether a client must not send this request. `isUser` tells whether it is a user other than root. */
  avoidsRequest(request: ClientRequest, isUser: boolean): boolean {
    return triggersOf(request, isUser).some((trigger) => this.avoids(trigger));
  }

  /** Returns the request to send on a watch stream instead of this one, or null to send none. */
  onWatchRequest(request: WatchRequest, isUser: boolean): WatchRequest | null {
    if (request.kind === 'progress' && this.avoids('progressRequest')) return null;
    const isOpen = request.kind === 'create' && request.create.range_end === endOfKeys;
    return isOpen && isUser && this.avoids('openWatch')
      ? { kind: 'create', create: { ...request.create, range_end: beyondAllKeys } }
      : request;
  }

  /** Called with each line that a member logs. */
  onLog(machine: number, { msg: message, 'remote-peer-id': peer }: LogFields, nowNs: number): void {
    if (message === 'failed to revoke lease') this.failedRevokesNs.push(nowNs);
    else if (message === 'sending database snapshot')
      this.snapshotWaits.push({ machine, peer, fromNs: nowNs, toNs: Infinity });
    else if (/^(?:sent|failed to send) database snapshot$/.test(message))
      for (const wait of this.snapshotWaits)
        if (wait.machine === machine && wait.peer === peer) wait.toNs = Math.min(wait.toNs, nowNs);
    const { defragmenting, installing } = this.busy;
    if (message === 'defragmenting') {
      this.occurred.add('defragmentation');
      defragmenting.add(machine);
    } else if (message === 'applying snapshot') installing.add(machine);
    else if (message === 'closed old backend file') installing.delete(machine);
    if (defragmenting.has(machine) && installing.has(machine)) this.duringDefragmentation.add('snapshot');
    if (/^(?:finished|failed to) defragment/.test(message)) defragmenting.delete(machine);
  }

  /** Called when a member's process has ended. */
  onEnd(machine: number, nowNs: number): void {
    for (const wait of this.snapshotWaits)
      if (wait.machine === machine) wait.toNs = Math.min(wait.toNs, nowNs);
    if (this.busy.defragmenting.delete(machine)) this.duringDefragmentation.add('crash');
    this.busy.installing.delete(machine);
  }

  /** Removes the leases from the responses to keys-only ranges, if the release omits them. */
  maskHistory({ calls }: CallHistory): void {
    for (const { request, outcome } of calls) {
      if (outcome?.status !== 'ok') continue;
      for (const { kvs } of keysOnlyResponses(request as RequestOp, outcome.response as ResponseOp))
        if (kvs.length > 0 && this.avoids('keysOnlyLease'))
          for (const pair of kvs) Reflect.deleteProperty(pair, 'lease');
    }
  }

  /** Adds the triggers that only the history shows. Call it only if programs may have sent some. */
  addTriggersOf({ watches, calls }: CallHistory): void {
    const responses = watches.flatMap((watch) => watch.responses);
    if (responses.some(({ response }) => 'watch_id' in response && response.watch_id === -1))
      this.occurred.add('progressRequest').add('earlyProgress');
    for (const { request, user, outcome } of calls) {
      const error = outcome?.status === 'fail' ? outcome.error : null;
      for (const trigger of triggersOf(request, user !== null && user.name !== 'root'))
        if (trigger === 'failingTxnRead' ? readErrors.has(error) : error === null) this.occurred.add(trigger);
    }
  }

  /** Returns the violation, with the known issue that it matches as its `cause`. */
  identify(
    violation: Violation,
    evidence: Omit<RunEvidence, 'duringDefragmentation' | 'snapshotWaits' | 'failedRevokesNs'>,
  ): Violation {
    const run = {
      ...evidence,
      duringDefragmentation: this.duringDefragmentation,
      snapshotWaits: this.snapshotWaits,
      failedRevokesNs: this.failedRevokesNs,
    };
    const issue = this.present.find(
      (each) => this.occurred.has(each.trigger) && each.matches(violation, run),
    );
    if (issue === undefined) return violation;
    const line = msg('upstream/known-issue', 'This matches the known issue {issue}: {title}.', {
      issue: issue.id,
      title: issue.title,
    });
    return { ...violation, cause: { issue: issue.id }, details: [line, ...violation.details] };
  }
}

const readErrors: ReadonlySet<unknown> = new Set([
  errors.compacted,
  errors.futureRevision,
  errors.permissionDenied,
]);

const uncheckedKinds: ReadonlySet<string> = new Set([
  'lease_keep_alive',
  'lease_time_to_live',
  'lease_leases',
  'alarm',
  'compact',
]);

function triggersOf(request: ClientRequest, isUser: boolean): IssueTrigger[] {
  if (request.kind === 'defragment') return ['defragmentation'];
  if (request.kind === 'compact' && request.compact.revision === 0) return ['compactionAtZero'];
  if (isUser && uncheckedKinds.has(request.kind)) return ['uncheckedRequest'];
  if (request.kind !== 'txn') return [];
  const outermost = [...request.txn.success, ...request.txn.failure];
  const writes = operationsOf(request.txn).some(({ kind }) => kind === 'put' || kind === 'delete_range');
  // The other members drop only the ranges of the outermost txn.
  const mayFail = outermost.some(
    (each) => each.kind === 'range' && (isUser || (each.range.revision ?? 0) > 0),
  );
  const isUnchecked = outermost.some(
    (each) => each.kind === 'txn' || (each.kind === 'put' && (each.put.prev_kv === true || !!each.put.lease)),
  );
  return [
    ...(writes && mayFail ? (['failingTxnRead'] as const) : []),
    ...(isUser && isUnchecked ? (['uncheckedTxn'] as const) : []),
  ];
}

function operationsOf({ success, failure }: TxnRequest): RequestOp[] {
  return [...success, ...failure].flatMap((each) => (each.kind === 'txn' ? operationsOf(each.txn) : each));
}

function keysOnlyResponses(request: RequestOp | undefined, response: ResponseOp): RangeResponse[] {
  if (request?.kind === 'range' && response.kind === 'range')
    return request.range.keys_only === true ? [response.range] : [];
  if (request?.kind !== 'txn' || response.kind !== 'txn') return [];
  const branch = response.txn.succeeded ? request.txn.success : request.txn.failure;
  return response.txn.responses.flatMap((each, at) => keysOnlyResponses(branch[at], each));
}
