/**
 * The model of response headers: one cluster id, the member's own id, and a term and revision that only grow.
 * The revisions in the response of HashKV also determine its hash, on every member and at any time.
 * A status must agree with its header, and with the member's settings.
 */
import type { ResponseHeader } from '../../../../../core/api/kv.ts';
import type { StatusResponse } from '../../../../../core/api/maintenance.ts';
import type { SuccessResponse } from '../../../../../core/api/rpcs.ts';
import { headerOf, isCheckedRequest } from '../history/etcd_history.ts';
import { type ApiResponse, type Exchange, hasSucceeded, isForwarded, isSameProcess } from './exchanges.ts';
import { listedMembers } from './members.ts';
import type { ApiModel, ApiSettings, Expect } from './model.ts';

function headerIn(exchange: Exchange): ResponseHeader | undefined {
  return hasSucceeded(exchange)
    ? (headerOf(exchange.response as SuccessResponse) as ResponseHeader | undefined)
    : undefined;
}

/** Whether the store's checker verifies the revision in the response. */
function hasExactRevision({ request }: Exchange): boolean {
  return request.kind !== 'watch' && request.kind !== 'compact' && isCheckedRequest(request);
}

/** Whether a release reports its quota in every status. Earlier ones report 0, always or for the default. */
function reportsQuota(version: string): boolean {
  const [minor = 0, patch = 0] = version.split(/[.-]/, 3).slice(1).map(Number);
  return minor > 6 || (minor === 6 && patch >= 6);
}

/** The headers of one run. */
export class HeadersModel implements ApiModel {
  readonly conditions = {};
  private readonly settings: ApiSettings;
  private clusterId: bigint | undefined;
  private readonly joinedIds: (bigint | undefined)[] = [];
  /** By member: the first response with its highest term, and with its highest revision. */
  private readonly highest: Record<'raft_term' | 'revision', Exchange[]> = { raft_term: [], revision: [] };
  /** The responses that raised the highest revision of any member. */
  private readonly revisions: { readonly end: number; readonly revision: number }[] = [];

  /** By hashed and compacted revision: the first hash. */
  private readonly hashes = new Map<string, number>();

  constructor(settings: ApiSettings) {
    this.settings = settings;
  }

  /** Returns the id of the member that received the request, if it is known. */
  idOf(exchange: Exchange): bigint | undefined {
    const { founders, isDamaged } = this.settings;
    // Only with a new disk can a machine join again under another id.
    const [at, own] = [exchange.route.member - 1, headerIn(exchange)?.member_id];
    return isDamaged ? own : (founders[at] ?? (this.joinedIds[at] ??= own));
  }

  check(exchange: Exchange, response: ApiResponse, expect: Expect): void {
    const { request, end } = exchange;
    const header = headerIn(exchange);
    if (header === undefined) return;
    expect('header.cluster_id', header.cluster_id, [(this.clusterId ??= header.cluster_id)]);
    expect('header.member_id', header.member_id, [this.idOf(exchange)]);
    if (request.kind === 'hash_kv' && response.kind === 'hash_kv') {
      const { hash, compact_revision: compacted } = response.hash_kv;
      const revision = request.hash_kv.revision || header.revision;
      const first = this.hashes.getOrInsertComputed(`${compacted}..${revision}`, () => hash);
      if (hash === first || !(this.settings.isDamaged || this.settings.mayHashDifferently(revision)))
        expect('hash', hash, [first], String(revision));
      // Releases before 3.6 omit it.
      if (revision > 0 && response.hash_kv.hash_revision > 0)
        expect('hash_revision', response.hash_kv.hash_revision, [revision]);
      if (compacted < -1 || compacted > header.revision)
        expect('compact_revision', `${compacted}`, [`-1..${header.revision}`]);
    }
    if (response.kind === 'status') this.checkStatus(response.status, expect);
    if (isForwarded(request)) return;
    this.expectGrowth(exchange, 'raft_term', 1, expect);
    // The Cluster service has no revision, and HashKV may return the one that it has hashed.
    if (listedMembers(response) !== undefined || (request.kind === 'hash_kv' && request.hash_kv.revision))
      return;
    const isChecked = hasExactRevision(exchange);
    const least = isChecked ? 1 : this.leastRevision(exchange);
    // The store's checker reports a decrease between two of its own responses.
    const isCovered = isChecked && hasExactRevision(this.highest.revision[exchange.route.member] ?? exchange);
    this.expectGrowth(exchange, 'revision', least, isCovered ? null : expect);
    if (header.revision > (this.revisions.at(-1)?.revision ?? 0))
      this.revisions.push({ end, revision: header.revision });
  }

  /** Returns a revision that the member must have reached. Call it in the order of the responses. */
  leastRevision({ since }: Exchange): number {
    return this.revisions.findLast((each) => each.end < since)?.revision ?? 1;
  }

  private checkStatus(status: StatusResponse, expect: Expect): void {
    const { header, version, raftTerm, dbSizeQuota, downgradeInfo } = status;
    const { quotaBytes, hasHiddenWrites } = this.settings;
    expect('dbSizeQuota', dbSizeQuota, reportsQuota(version) ? [quotaBytes] : [quotaBytes, 0]);
    // A member fills in the header first.
    if (raftTerm < header.raft_term) expect('raftTerm', `${raftTerm}`, [`>= ${header.raft_term}`]);
    // Only a program can request a downgrade, and the history then has a gap.
    if (downgradeInfo === undefined || hasHiddenWrites) return;
    expect('downgradeInfo.enabled', downgradeInfo.enabled, [false]);
    expect<string>('downgradeInfo.targetVersion', downgradeInfo.targetVersion, ['']);
  }

  private expectGrowth(
    exchange: Exchange,
    field: 'raft_term' | 'revision',
    floor: number,
    expect: Expect | null,
  ): void {
    const { route, start } = exchange;
    const last = this.highest[field][route.member];
    const before =
      last !== undefined && isSameProcess(last.route, route) ? (headerIn(last)?.[field] ?? 0) : 0;
    const value = headerIn(exchange)?.[field] ?? 0;
    const least = Math.max(floor, last !== undefined && last.end < start ? before : 0);
    if (value < least) expect?.(`header.${field}`, `${value}`, [`>= ${least}`]);
    if (value > before) this.highest[field][route.member] = exchange;
  }
}
