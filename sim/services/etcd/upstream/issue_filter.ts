/**
 * Keeps the known bugs of a release (known_issues.ts) from hiding new ones:
 *
 *                          by default                       with `--bug ID`
 *     its trigger          is avoided, with a warning       is allowed, even if another bug shares it
 *     a matching failure   is named, and counted as known   is named, and fails the run
 *
 * Only the requests of the workload's clients are avoided. A program does what it likes, and a failure after
 * such a trigger fails the run, with a hint.
 */
import type { Permission } from '../../../../core/api/auth.ts';
import { errors } from '../../../../core/api/errors.ts';
import type { RangeRequest, RangeResponse, RequestOp, ResponseOp } from '../../../../core/api/kv.ts';
import type { ClientRequest } from '../../../../core/api/rpcs.ts';
import type { ByteString } from '../../../../core/base/bytes.ts';
import { msg } from '../../../base/message.ts';
import type { CheckReport } from '../../../run/scenario/service.ts';
import type { World } from '../../../run/world/world.ts';
import { operationsOf } from '../checkers/api/exchanges.ts';
import type { KnownFailure } from '../../../trace/known_failure.ts';
import { hintDetail, type Violation } from '../../../trace/violation.ts';
import type { CallHistory } from '../clients/call_history.ts';
import type { Matcher, RunRecord } from './causes.ts';
import { Evidence } from './evidence.ts';
import { affects, type IssueTrigger, type KnownIssue, knownIssues, triggers } from './known_issues.ts';
import type { EtcdVersion } from './versions.ts';

/** The response to a request that is avoided. A client neither retries it, nor takes it to have an effect. */
export const avoidedResponse = errors.notCapable;

/** The known issues of one run. */
export class IssueFilter {
  /** The entries that tolerate the violations which `identify` has matched. */
  readonly knownFailures: readonly KnownFailure[];
  readonly evidence = new Evidence();
  private readonly world: Pick<World, 'warn'>;
  private firstAlarmType: string | undefined;
  /** By role and key: the permissions that clients have tried to grant. */
  private readonly grants = new Map<string, { readonly end: string; readonly type: string | number }[]>();
  /** By peer URL: the members that clients have tried to give it to. A new member has no id yet. */
  private readonly urlClaims = new Map<ByteString, Set<bigint | 'new'>>();
  /** The issues that some member has, in the order in which they are matched. */
  private readonly present: readonly KnownIssue[];
  private readonly allowed: ReadonlySet<IssueTrigger | undefined>;
  private readonly tolerated: readonly KnownIssue[];
  private readonly occurred = new Set<IssueTrigger | undefined>();

  /** `enabled` has the ids that `--bug` names. */
  constructor(
    world: Pick<World, 'warn'>,
    releases: readonly Pick<EtcdVersion, 'minor' | 'patch'>[],
    enabled: readonly string[],
  ) {
    const isEnabled = ({ id }: KnownIssue): boolean => enabled.includes(id);
    const present = knownIssues.filter((issue) => releases.some((release) => affects(issue, release)));
    this.world = world;
    this.tolerated = present.filter((issue) => !isEnabled(issue));
    this.present = [...present.filter(isEnabled), ...this.tolerated];
    this.allowed = new Set(knownIssues.filter(isEnabled).map(({ trigger }) => trigger));
    for (const { id } of knownIssues.filter((issue) => isEnabled(issue) && !present.includes(issue)))
      world.warn(msg('upstream/not-affected', 'this release is not known to have {issue}', { issue: id }));
    this.knownFailures = this.tolerated.map(({ id, title }) => ({
      id: '*',
      cause: { issue: id },
      reason: `${id}: ${title}`,
    }));
  }

  /** Whether the run must do without a trigger now. Otherwise the trigger counts as having occurred. */
  avoids(trigger: IssueTrigger): boolean {
    const issue = this.allowed.has(trigger)
      ? undefined
      : this.present.find((each) => each.trigger === trigger);
    if (issue === undefined) this.occurred.add(trigger);
    else
      this.world.warn(
        msg(
          'upstream/avoided',
          'to avoid the known issue {issue} ({title}), this run leaves out {trigger}. To allow that, add --bug {issue}',
          { trigger: triggers[trigger], issue: issue.id, title: issue.title },
        ),
        { kind: 'leftOut' },
      );
    return issue !== undefined;
  }

  /** Whether a client must not send this request. `isUser` tells whether it is a user other than root. */
  avoidsRequest(request: ClientRequest, isUser: boolean): boolean {
    if (request.kind === 'role_grant_permission') {
      const { name, perm } = request.role_grant_permission;
      const start = JSON.stringify([name, perm?.key]);
      const earlier = this.grants.get(start) ?? [];
      const grant = { end: perm?.range_end ?? '', type: perm?.permType ?? 'READ' };
      // An equal grant, such as a retry, only adds a duplicate, which `maskHistory` removes.
      const isChange = earlier.some(({ end, type }) => end === grant.end && type !== grant.type);
      if (isChange && earlier.some(({ end }) => end !== grant.end) && this.avoids('repeatedGrant'))
        return true;
      this.grants.set(start, [...earlier, grant]);
    }
    const type = request.kind === 'alarm' && request.alarm.action === 'ACTIVATE' ? request.alarm.alarm : null;
    if (type === 'NOSPACE' || type === 'CORRUPT') {
      this.firstAlarmType ??= type;
      if (type !== this.firstAlarmType && this.avoids('secondAlarmType')) return true;
    }
    if (request.kind === 'member_add') return this.avoidsClaim('new', request.member_add.peerURLs);
    if (request.kind === 'member_update')
      return this.avoidsClaim(request.member_update.ID, request.member_update.peerURLs);
    return triggersOf(request, isUser).some((trigger) => this.avoids(trigger));
  }

  /**
   * Whether a client must not request these peer URLs for a member. An update can be rejected if another
   * member has one of its URLs, or gets one from a later request that overtakes it.
   */
  private avoidsClaim(member: bigint | 'new', urls: readonly ByteString[]): boolean {
    const { evidence, urlClaims } = this;
    const isContested = urls.some((url) => {
      // A machine that has run a member keeps its own URL.
      const owner = evidence.processes.find(({ machine }) => url === `http://n${machine}:2380`)?.machine;
      if (owner !== undefined) return member !== 'new' && evidence.machineOf(member) !== owner;
      return [...(urlClaims.get(url) ?? [])].some((other) => other !== member);
    });
    if (isContested && this.avoids('contestedPeerUrl')) return true;
    for (const url of urls) urlClaims.getOrInsertComputed(url, () => new Set()).add(member);
    return false;
  }

  /** Removes what the release gets wrong: the leases in keys-only ranges, and duplicate permissions. */
  maskHistory({ calls, authCalls }: CallHistory): void {
    for (const { request, outcome } of authCalls)
      if (request.kind === 'role_get' && outcome?.status === 'ok' && outcome.response.kind === 'role_get')
        this.maskDuplicates(request.role_get.role, outcome.response.role_get);
    for (const { request, outcome } of calls) {
      if (outcome?.status !== 'ok') continue;
      for (const { kvs } of keysOnlyResponses(request as RequestOp, outcome.response as ResponseOp))
        if (kvs.length > 0 && this.avoids('keysOnlyLease'))
          for (const pair of kvs) Reflect.deleteProperty(pair, 'lease');
    }
  }

  private maskDuplicates(role: ByteString, response: { perm: readonly Permission[] }): void {
    const texts = response.perm.map((each) => JSON.stringify(each));
    response.perm = response.perm.filter((each, at) => {
      const isDuplicate = texts.indexOf(JSON.stringify(each)) < at;
      const sharesKey = this.grants
        .get(JSON.stringify([role, each.key]))
        ?.some(({ end }) => end !== (each.range_end ?? ''));
      return !(isDuplicate && sharesKey === true && this.avoids('repeatedGrant'));
    });
  }

  /** Adds the triggers that only the history shows. Call it only if programs may have sent some. */
  addTriggersOf({ watches, calls }: CallHistory): void {
    const responses = watches.flatMap((watch) => watch.responses);
    if (responses.some(({ response }) => 'watch_id' in response && response.watch_id === -1))
      this.occurred.add('earlyProgress');
    for (const { request, user, outcome } of calls) {
      const error = outcome?.status === 'fail' ? outcome.error : null;
      for (const trigger of triggersOf(request, user !== null && user.name !== 'root'))
        if (trigger === 'failingTxnRead' ? readErrors.has(error) : error === null) this.occurred.add(trigger);
    }
  }

  /** Checks the history, and again without each known violation, because a checker stops at the first. */
  checkPastKnown(check: () => CheckReport, run: RunRecord): CheckReport {
    const known: Violation[] = [];
    for (;;) {
      const report = check();
      const removals = report.violations.flatMap((violation) => {
        const { issue, result } = this.match(violation, run) ?? {};
        if (issue === undefined || !this.tolerated.includes(issue) || typeof result !== 'function') return [];
        known.push(attribute(violation, issue));
        return result;
      });
      if (removals.length === 0) return { ...report, violations: [...report.violations, ...known] };
      for (const remove of removals) remove();
    }
  }

  /**
   * Returns the violation, with the known issue that has caused it as its `cause`. A cluster cannot recover
   * if known panics keep so many of its `voters` down that the others are no quorum.
   */
  identify(violation: Violation, run: RunRecord, voters: readonly Voter[] = []): Violation {
    if (violation.cause?.['issue'] !== undefined) return violation;
    const up = voters.filter(({ isUp }) => isUp).length;
    const panics = voters.flatMap(({ knownPanic }) => knownPanic ?? []);
    const lacksQuorum = 2 * up <= voters.length && 2 * (up + panics.length) > voters.length;
    const isOfRecovery = violation.id === 'etcd/progress' || violation.id === 'etcd/convergence';
    const { issue } =
      this.match(lacksQuorum && isOfRecovery ? (panics[0] as Violation) : violation, run) ?? {};
    if (issue !== undefined) return attribute(violation, issue);
    const hints = this.present
      .filter(({ trigger }) => this.occurred.has(trigger))
      .map(({ id, title }) =>
        msg('upstream/had-trigger', 'This run had the trigger of the known issue {issue}: {title}.', {
          issue: id,
          title,
        }),
      )
      .map((hint) => ({ ...hint, role: 'beyondLimits' as const }));
    return { ...violation, details: [...hints, ...violation.details] };
  }

  /** Whether a tolerated issue has matched a violation only because it came first. */
  mayHaveCaused(issue: unknown): boolean {
    return this.tolerated.some(({ id, breaksAnything }) => id === issue && breaksAnything === true);
  }

  private match(
    violation: Violation,
    run: RunRecord,
  ): { issue: KnownIssue; result: ReturnType<Matcher> } | null {
    for (const issue of this.present) {
      const result = issue.matches?.(violation, run) ?? false;
      if (result !== false) return { issue, result };
    }
    return null;
  }
}

/** A voter at the end of a run, with the known panic that keeps it down. */
interface Voter {
  readonly isUp: boolean;
  readonly knownPanic: Violation | null;
}

function attribute(violation: Violation, { id: issue, title }: KnownIssue): Violation {
  const line = msg('upstream/known-issue', 'This matches the known issue {issue}: {title}.', {
    issue,
    title,
  });
  return { ...violation, cause: { issue }, details: [hintDetail(line), ...violation.details] };
}

const readErrors: ReadonlySet<unknown> = new Set([
  errors.compacted,
  errors.futureRevision,
  errors.permissionDenied,
]);

function triggersOf(request: ClientRequest, isUser: boolean): IssueTrigger[] {
  if (request.kind === 'compact' && request.compact.revision === 0) return ['compactionAtZero'];
  if (request.kind === 'alarm' && typeof request.alarm.action === 'number') return ['unknownAlarmAction'];
  const hasUnknownSort = operationsOf(request).some(
    (each) => each.kind === 'range' && typeof each.range.sort_target === 'number',
  );
  const ofRanges: IssueTrigger[] = hasUnknownSort ? ['unknownSortTarget'] : [];
  if (request.kind !== 'txn') return ofRanges;
  const outermost = [...request.txn.success, ...request.txn.failure];
  const writes = operationsOf(request).some(({ kind }) => kind === 'put' || kind === 'delete_range');
  // Every member checks the permission to read a compared key.
  const mayBeDenied = ({ key, range_end: end }: RangeRequest): boolean =>
    isUser && !request.txn.compare.some((each) => each.key === key && (!end || each.range_end === end));
  // The other members drop only the ranges of the outermost txn.
  const mayFail = outermost.some(
    (each) => each.kind === 'range' && (mayBeDenied(each.range) || (each.range.revision ?? 0) !== 0),
  );
  return writes && mayFail ? [...ofRanges, 'failingTxnRead'] : ofRanges;
}

function keysOnlyResponses(request: RequestOp | undefined, response: ResponseOp): RangeResponse[] {
  if (request?.kind === 'range' && response.kind === 'range')
    return request.range.keys_only === true ? [response.range] : [];
  if (request?.kind !== 'txn' || response.kind !== 'txn') return [];
  const branch = response.txn.succeeded ? request.txn.success : request.txn.failure;
  return response.txn.responses.flatMap((each, at) => keysOnlyResponses(branch[at], each));
}
