/**
 * Checks every response of a run against the models of etcd's API. It uses only requests and responses, so it
 * is the same for detcd's own etcd and for upstream.
 */
import { type ErrorName, errorNames, errors } from '../../../../../core/api/errors.ts';
import { msg, type StructuredMessage, templateKey } from '../../../../base/message.ts';
import { createViolation, type Property, type Violation } from '../../../../trace/violation.ts';
import { AlarmsModel } from './alarms.ts';
import { isInterrupted, mayBeDropped, refusals } from './availability.ts';
import { CompactionQueue } from './compactions.ts';
import type { ApiResponse, Exchange, ExchangeLog, Overdue } from './exchanges.ts';
import { HeadersModel } from './headers.ts';
import { LeasesModel } from './lease_listings.ts';
import { MembersModel } from './members.ts';
import type { ApiModel, ApiSettings, Condition, Expect } from './model.ts';
import { PermissionsModel } from './permissions.ts';
import {
  causedErrors,
  duplicateKey,
  exceedsLibraryLimit,
  optionalErrors,
  tooManyOps,
  validation,
} from './rejections.ts';
import { about } from '../../../../trace/subject.ts';
import { nsPerMs } from '../../../../../core/limits.ts';

/** The properties that `checkApi` verifies. */
export const apiGuarantees = {
  members: {
    id: 'api/membership',
    guarantee:
      'Members, their roles and their URLs change only as requested, and a learner serves only status and serializable reads (etcd API: Cluster).',
  },
  alarms: {
    id: 'api/alarms',
    guarantee:
      'An alarm has a cause. Until it is disarmed, it is listed and blocks the requests that it must (etcd: space quota, Alarm).',
  },
  leases: {
    id: 'api/lease-listings',
    scope: 'etcd:leases',
    guarantee:
      'The reported leases, with their times to live and their keys, are those that were granted and attached (etcd API: Lease).',
  },
  permissions: {
    id: 'api/permissions',
    guarantee:
      'With auth enabled, each RPC is served exactly if the caller has a valid token and the permission for it (etcd, role-based access control).',
  },
  streams: {
    id: 'watch/cancellation',
    guarantee:
      'A stream confirms, rejects and cancels watches as requested, gives each its own id, obeys their options, and sends no events after a cancellation (etcd API: Watch).',
  },
  responses: {
    id: 'api/responsiveness',
    guarantee:
      'A member that has a leader and a quorum, and that no fault disturbs, responds to every request and progress request, and serves every watch (liveness).',
  },
  headers: {
    id: 'etcd/accurate-status',
    guarantee:
      'What a member reports about itself matches its actual state. Its headers have the right ids, and a term and revision that never decrease (etcd API: ResponseHeader, Status).',
  },
  rejections: {
    id: 'etcd/justified-rejections',
    guarantee:
      "A member rejects a request, a token or a peer's message only for a valid reason, and accepts nothing that it must reject (etcd API: errors).",
  },
} as const satisfies Record<string, Property>;

type Subject = keyof typeof apiGuarantees;

/** The result of `checkApi`. */
export interface ApiReport {
  /** By property id: the number of comparisons. */
  readonly counts: ReadonlyMap<string, number>;
  /**
   * The first violation for each kind of request and each field or error, so that a frequent one hides none.
   */
  readonly violations: readonly Violation[];
}

/** Describes a rejection whose condition does not hold. */
export function unjustifiedRejection(member: string, kind: string, error: string): StructuredMessage {
  return msg(
    'etcd/unjustified-rejection',
    '{member} rejects a {request} with "{error}", but that reason does not apply',
    { member, request: kind.replaceAll('_', ' '), error },
  );
}

/** Describes the success of a request although the condition of an error holds. */
export function missingRejection(member: string, kind: string, error: string): StructuredMessage {
  const message = about('etcd:invalidRequestAccepted').msg(
    'etcd/invalid-request-accepted',
    '{member} accepts a {request} that it must reject with "{error}"',
    { member, request: kind.replaceAll('_', ' '), error },
  );
  return { ...message, fields: { ...message.fields, accepted: kind } };
}

/**
 * Checks the exchanges of a cluster that started empty. Those up to the event `inheritedUntil` only establish
 * its state.
 */
export function checkApi(
  { all, streamProblems }: { readonly all: readonly Exchange[] } & Pick<ExchangeLog, 'streamProblems'>,
  settings: ApiSettings,
  inheritedUntil = 0,
): ApiReport {
  const checker = new ApiChecker(all, settings);
  const own = all.filter(({ response, start }) => response && start > inheritedUntil);
  for (const exchange of own.sort((a, b) => a.end - b.end))
    checker.check(exchange, exchange.response as ApiResponse);
  for (const exchange of all) if (exchange.start > inheritedUntil) checker.checkDelay(exchange);
  for (const { subject, description, atNs } of streamProblems)
    checker.report(
      subject,
      templateKey(description) + JSON.stringify(description.fields['field']),
      description,
      atNs,
    );
  return { counts: checker.counts, violations: [...checker.violations.values()] };
}

interface Rule {
  readonly subject: Subject;
  readonly error: string;
  readonly condition: Condition;
}

class ApiChecker {
  readonly counts = new Map<string, number>();
  readonly violations = new Map<string, Violation>();
  private readonly models: readonly (readonly [Subject, ApiModel])[];
  /** By the error's message. */
  private readonly rules = new Map<string, Rule>();
  /** The rules whose condition can be true. */
  private readonly binding: Rule[] = [];
  private readonly settings: ApiSettings;
  private readonly permissions: PermissionsModel;
  private readonly leases: LeasesModel;
  private readonly all: readonly Exchange[];
  /** Most runs never need it. */
  private compactions: CompactionQueue | undefined;

  constructor(all: readonly Exchange[], settings: ApiSettings) {
    const headers = new HeadersModel(settings);
    const members = new MembersModel(all, settings, (exchange) => headers.idOf(exchange));
    const alarms = new AlarmsModel(all, settings, members.ids);
    const leases = new LeasesModel(all, settings);
    const permissions = new PermissionsModel(all, settings, leases);
    this.models = Object.entries({ members, alarms, leases, permissions, headers }) as [Subject, ApiModel][];
    this.settings = settings;
    this.permissions = permissions;
    this.leases = leases;
    this.all = all;
    const optional = {
      ...optionalErrors,
      ...causedErrors(all, settings, (at) => headers.leastRevision(at)),
      ...refusals(settings),
    };
    // The type makes sure that every error has a condition.
    const conditions: Record<ErrorName, Condition> = {
      ...validation,
      tooManyOps: tooManyOps(settings.txnOperationsMax),
      duplicateKey: duplicateKey(settings),
      ...optional,
      ...members.conditions,
      ...alarms.conditions,
      ...leases.conditions,
      ...permissions.conditions,
    };
    for (const name of errorNames) {
      const [subject = 'rejections'] = this.models.find(([, model]) => name in model.conditions) ?? [];
      const rule = { subject, error: errors[name].message, condition: conditions[name] };
      this.rules.set(rule.error, rule);
      if (!(name in optional)) this.binding.push(rule);
    }
  }

  check(exchange: Exchange, response: ApiResponse): void {
    const {
      request: { kind },
      route,
      returnNs,
    } = exchange;
    const member = `n${route.member}`;
    // A wrong header shows in every kind of response.
    const report = (subject: Subject, key: string, description: StructuredMessage): void =>
      this.report(
        subject,
        subject === 'headers' ? key : `${kind} ${response.kind} ${key}`,
        description,
        returnNs,
        route.operation,
      );
    this.count('rejections');
    if (kind === 'watch') this.count('streams');
    if (route.token && route.operation !== 0) this.count('permissions');
    if (response.kind === 'error') {
      // Some RPCs of older releases return the same error with the prefix of its package.
      const { subject = 'rejections', condition } =
        this.rules.get(response.message) ??
        this.rules.get(`etcdserver: ${response.message.replace(/^auth: /, '')}`) ??
        {};
      const hasCause =
        condition === undefined
          ? isInterrupted(exchange, response, this.settings) || exceedsLibraryLimit(exchange, response)
          : condition(exchange) !== false;
      if (!hasCause) report(subject, response.message, unjustifiedRejection(member, kind, response.message));
    } else
      for (const { subject, error, condition } of this.binding)
        if (condition(exchange) === true) report(subject, error, missingRejection(member, kind, error));
    for (const [subject, model] of this.models) {
      const expect: Expect = (field, reported, possible, item) => {
        this.count(subject);
        if (possible.includes(reported)) return;
        const description = msg(
          'api/wrong-value',
          'the {request} response of {member} has {field} = {reported}, but the other requests and responses allow only {possible}',
          {
            member,
            request: kind.replaceAll('_', ' '),
            field: item === undefined ? field : `${field}[${item}]`,
            reported: String(reported),
            possible: [...new Set(possible.map(String))],
          },
        );
        report(subject, field, description);
      };
      model.check(exchange, response, expect);
    }
  }

  checkDelay(exchange: Exchange): void {
    const { request, route, isCalm, callNs, overdue } = exchange;
    if (isCalm) this.count('responses');
    // A member waits until it has applied the entry that a token names, which a forged one can put far ahead.
    if (
      overdue === undefined ||
      mayBeDropped(exchange, this.all, this.settings) ||
      this.permissions.isForged(route)
    )
      return;
    const dueNs = overdue.dueNs + Math.max(0, this.waitsUntilNs(exchange, overdue) - callNs);
    if (dueNs > overdue.untilNs) return;
    const description = msg(
      'api/response-overdue',
      '{member} does not respond to a {request} within {ms} ms, although it has a leader and a quorum, and no fault disturbs it',
      {
        member: `n${route.member}`,
        request: request.kind.replaceAll('_', ' '),
        ms: Math.round((dueNs - callNs) / nsPerMs),
      },
    );
    this.report('responses', `${request.kind} overdue`, description, dueNs, route.operation);
  }

  /** Returns the latest end of the work that a request waits for. */
  private waitsUntilNs(at: Exchange, overdue: Overdue): number {
    const { request, callNs } = at;
    if (request.kind === 'lease_keep_alive')
      return this.leases.blockedUntilNs(request.lease_keep_alive.ID, overdue.dueNs, overdue.calmNs);
    if (request.kind !== 'compact' || request.compact.physical !== true) return callNs;
    this.compactions ??= new CompactionQueue(this.all, this.settings);
    return this.compactions.finishedNs(at, overdue);
  }

  report(subject: Subject, key: string, description: StructuredMessage, atNs: number, operation = 0): void {
    if (this.violations.has(key)) return;
    const operations = operation === 0 ? [] : [operation];
    this.violations.set(key, createViolation(apiGuarantees[subject], description, atNs, { operations }));
  }

  private count(subject: Subject): void {
    const { id } = apiGuarantees[subject];
    this.counts.set(id, (this.counts.get(id) ?? 0) + 1);
  }
}
