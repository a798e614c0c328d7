/**
 * The model of the quota and the alarms. An alarm needs a cause, and blocks requests until it is disarmed.
 */
import { lowerBound } from '../../../../../core/base/binary_search.ts';
import { nsPerMs } from '../../../../../core/limits.ts';
import { errors } from '../../../../../core/api/errors.ts';
import type { RequestOp } from '../../../../../core/api/kv.ts';
import type { AlarmRequest, AlarmType } from '../../../../../core/api/maintenance.ts';
import { isRequestOp } from '../../../../../core/api/rpcs.ts';
import {
  type ApiRequest,
  type ApiResponse,
  changesStore,
  type Exchange,
  hasSucceeded,
  isLogged,
  isUndisturbed,
  mayTakeEffect,
} from './exchanges.ts';
import {
  allowedIf,
  anyHolds,
  type ApiModel,
  type ApiSettings,
  type Expect,
  expectListed,
  type Stage,
  type Truth,
  Variables,
} from './model.ts';

/**
 * Estimates how many bytes a request adds to the database, as etcd does (quota.go, Cost). It does not reuse
 * core's estimate, so that a bug there is caught.
 */
export function growthBytes(request: ApiRequest): number {
  if (request.kind === 'put') return 256 + request.put.key.length + (request.put.value?.length ?? 0);
  if (request.kind !== 'txn') return request.kind === 'lease_grant' ? 64 : 0;
  const sum = (branch: readonly RequestOp[]): number =>
    branch.reduce((bytes, op) => bytes + growthBytes(op), 0);
  return Math.max(sum(request.txn.success), sum(request.txn.failure));
}

/**
 * Generous bounds on the size of a database: when it is empty, for the pages that one request rewrites, and
 * for the copies of a value in half-filled and freed pages.
 */
const sizeMax = { emptyBytes: 256 * 1024, requestBytes: 32 * 1024, copies: 8 };

const nameOf = ({ alarm = 'NONE', memberID = 0n }: AlarmRequest): string => `${alarm}/${memberID}`;
const isEffective = ({ alarm }: AlarmRequest): boolean => alarm === 'NOSPACE' || alarm === 'CORRUPT';

/**
 * Returns the event up to which no database can have been full, because each was later reported to be far
 * below the quota. It assumes that none was defragmented.
 */
function reportedSmallUntil(exchanges: readonly Exchange[], settings: ApiSettings): number {
  if (settings.mayHaveJoined || settings.hasSnapshots) return 0;
  const growthMax = exchanges.reduce((most, { request }) => Math.max(most, growthBytes(request)), 0);
  const lastOf = (member: number) =>
    exchanges.findLast(
      ({ route, response }) =>
        route.member === member &&
        response?.kind === 'status' &&
        2 * response.status.dbSize + growthMax < settings.quotaBytes,
    );
  return Math.min(...settings.founders.map((_, at) => lastOf(at + 1)?.start ?? 0));
}

/** Returns the periods in which a CORRUPT alarm that a client has raised may have been active. */
export function corruptPeriods(exchanges: readonly Exchange[]): { fromNs: number; toNs: number }[] {
  const changes = exchanges.flatMap((by) =>
    by.request.kind === 'alarm' && by.request.alarm.alarm === 'CORRUPT' && mayTakeEffect(by)
      ? { by, action: by.request.alarm.action, name: nameOf(by.request.alarm) }
      : [],
  );
  return changes
    .filter(({ action }) => action === 'ACTIVATE')
    .map((raised) => {
      const disarmed = changes.find(
        ({ by, action, name }) =>
          action === 'DEACTIVATE' && name === raised.name && by.start > raised.by.end && hasSucceeded(by),
      );
      // An activation with an unknown outcome may take effect at any later time.
      const toNs = hasSucceeded(raised.by) ? (disarmed?.by.returnNs ?? Infinity) : Infinity;
      return { fromNs: raised.by.callNs, toNs };
    });
}

/** The alarms of one run. */
export class AlarmsModel implements ApiModel {
  private readonly raised = new Variables<string, boolean>(() => false);
  private readonly settings: ApiSettings;
  /** The first request with which a database may have reached the quota. */
  private readonly filling: Exchange | undefined;
  private readonly disarms: Exchange[] = [];
  private readonly firstDefragment: number;
  /** By member: its last rejection for lack of space, and its last report of its size. */
  private readonly rejections: Exchange[] = [];
  private readonly sizes: { readonly bytes: number; readonly by: Exchange }[] = [];

  /** For the puts that no compaction can have removed: when each was committed, and the bytes up to it. */
  private readonly stored = { committedNs: [0], bytes: [0] };

  constructor(exchanges: readonly Exchange[], settings: ApiSettings, members: readonly bigint[]) {
    const { quotaBytes, isDamaged, commitMs } = settings;
    this.settings = settings;
    this.firstDefragment = exchanges.find(({ request }) => request.kind === 'defragment')?.start ?? Infinity;
    const smallUntil = this.firstDefragment === Infinity ? reportedSmallUntil(exchanges, settings) : 0;
    const compactedNs =
      exchanges.find(({ request }) => settings.compactsItself || request.kind === 'compact')?.callNs ??
      Infinity;
    let bytes = sizeMax.emptyBytes + (settings.paddingBytes ?? 0);
    for (const exchange of exchanges) {
      const { request } = exchange;
      if (isLogged(request)) bytes += sizeMax.requestBytes + sizeMax.copies * growthBytes(request);
      if (bytes >= quotaBytes && exchange.start > smallUntil) this.filling ??= exchange;
      const { stored } = this;
      const committedNs = Math.max(stored.committedNs.at(-1) ?? 0, exchange.returnNs + commitMs * nsPerMs);
      if (request.kind === 'put' && !isDamaged && hasSucceeded(exchange) && committedNs < compactedNs) {
        stored.committedNs.push(committedNs);
        stored.bytes.push((stored.bytes.at(-1) ?? 0) + (request.put.value?.length ?? 0));
      }
      if (request.kind !== 'alarm' || !isEffective(request.alarm) || !mayTakeEffect(exchange)) continue;
      const { action } = request.alarm;
      if (action === 'DEACTIVATE') this.disarms.push(exchange);
      if (action === 'ACTIVATE' || action === 'DEACTIVATE')
        this.raised.set(nameOf(request.alarm), action === 'ACTIVATE', exchange);
    }
    const causes = [
      ['NOSPACE', this.filling],
      ['CORRUPT', isDamaged ? exchanges[0] : undefined],
    ] as const;
    // The copy makes the alarm possible even before the request that causes it is served.
    for (const [alarm, cause] of causes)
      if (cause !== undefined)
        for (const memberID of [0n, ...members])
          this.raised.set(nameOf({ alarm, memberID }), true, { ...cause }, false);
  }

  private namesOf(type: AlarmType): string[] {
    return this.raised.names.filter((name) => type === 'NONE' || name.startsWith(`${type}/`));
  }

  private isRaised(type: AlarmType, at: Exchange, stage?: Stage): Truth {
    return anyHolds(this.namesOf(type).map((name) => this.raised.holds(name, Boolean, at, stage)));
  }

  readonly conditions = {
    noSpace: (at) => {
      const { request, route } = at;
      const growth = growthBytes(request);
      if (growth === 0) return false;
      // Only a defragmentation, a snapshot or a power loss makes a database smaller.
      const size = this.sizes[route.member];
      const { committedNs, bytes } = this.stored;
      // After a disturbance, a member may have to commit its entries again.
      const hasCommitted = at.disturbedNs + this.settings.commitMs * nsPerMs < at.callNs;
      const leastBytes =
        at.isCalm && at.end < this.firstDefragment
          ? Math.max(
              size !== undefined && size.by.end < at.start && isUndisturbed(size.by, at) ? size.bytes : 0,
              hasCommitted ? (bytes[lowerBound(committedNs, at.callNs, 0, bytes.length) - 1] ?? 0) : 0,
            )
          : 0;
      if (leastBytes + growth > this.settings.quotaBytes) return true;
      const isRaised = this.isRaised('NOSPACE', at);
      if (isRaised !== true || request.kind !== 'txn') return isRaised;
      const isNested = [...request.txn.success, ...request.txn.failure].every(({ kind }) => kind !== 'put');
      return isNested && this.settings.tolerates('lateAlarm')
        ? this.isRaised('NOSPACE', at, 'arrival') || null
        : true;
    },
    // Only some releases also reject reads.
    corrupt: (at) => {
      const isRaised = this.isRaised('CORRUPT', at);
      return isRaised !== false && (changesStore(at.request) ? isRaised : allowedIf(isRequestOp(at.request)));
    },
  } satisfies ApiModel['conditions'];

  check(exchange: Exchange, response: ApiResponse, expect: Expect): void {
    const { request, route } = exchange;
    if (response.kind === 'error' && response.message === errors.noSpace.message)
      this.rejections[route.member] = exchange;
    else if (response.kind === 'status') {
      this.sizes[route.member] = { bytes: response.status.dbSize, by: exchange };
      const others = response.status.errors.filter((error) => !/^(memberID:|alarm:|$)/.test(error));
      expect('errors', `[${others.join()}]`, [
        response.status.leader === 0n ? `[${errors.noLeader.message}]` : '[]',
      ]);
      for (const type of ['NOSPACE', 'CORRUPT'] as const) {
        const isListed = response.status.errors.some((error) => error.includes(type));
        expect('errors', isListed, [this.isRaised(type, exchange) ?? isListed], type);
      }
    } else if (request.kind === 'alarm' && response.kind === 'alarm')
      this.checkAlarms(exchange, request.alarm, response.alarm.alarms.filter(isEffective), expect);
  }

  private checkAlarms(
    exchange: Exchange,
    request: AlarmRequest,
    alarms: readonly AlarmRequest[],
    expect: Expect,
  ): void {
    const { action = 'GET', alarm = 'NONE' } = request;
    const [name, listed] = [nameOf(request), alarms.map(nameOf)];
    if (action === 'GET') {
      expectListed('alarms', listed, this.raised, { exchange, expect, among: this.namesOf(alarm) });
      if (alarm !== 'NONE')
        expect('alarms.alarm', alarms.find((each) => each.alarm !== alarm)?.alarm ?? alarm, [alarm]);
      else if (this.mustHaveRaised(exchange))
        expect(
          'alarms',
          alarms.some((each) => each.alarm === 'NOSPACE'),
          [true],
          'NOSPACE',
        );
    } else if (isEffective(request) && typeof action === 'string') {
      const wasRaised = action === 'ACTIVATE' ? [true] : this.raised.possible(name, exchange);
      expect(
        'alarms',
        `[${listed.join()}]`,
        wasRaised.map((each) => (each ? `[${name}]` : '[]')),
      );
    }
  }

  /**
   * Whether the member has rejected a write for lack of space, and its alarm can be neither lost nor
   * disarmed.
   */
  private mustHaveRaised(at: Exchange): boolean {
    const { route, start, end } = at;
    const rejection = this.rejections[route.member];
    if (rejection?.isCalm !== true || !isUndisturbed(rejection, at) || rejection.end > start) return false;
    return this.disarms.every(
      (each) =>
        each.start > end ||
        (each.response?.kind === 'alarm' && (each.end < rejection.fresh || each.start === rejection.fresh)),
    );
  }
}
