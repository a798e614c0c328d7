/**
 * The model of the permission that each RPC needs, and of tokens. A member checks most of them against its
 * own state. ../auth.ts checks in addition that the requests for keys, users and roles are linearizable.
 */
import type { Permission } from '../../../../../core/api/auth.ts';
import { errors } from '../../../../../core/api/errors.ts';
import { isAuthRequest, isRequestOp, rpcs } from '../../../../../core/api/rpcs.ts';
import { type ByteString, emptyByteString, fromText } from '../../../../../core/base/bytes.ts';
import { addTo } from '../../../../../core/base/maps.ts';
import { nsPerMs, nsPerSecond } from '../../../../../core/limits.ts';
import { addNeeds, isCovered, type Span, spanOf } from '../auth.ts';
import { firstKeyOf, noLease } from '../history/etcd_history.ts';
import {
  type ApiResponse,
  type Exchange,
  isUndisturbed,
  mayTakeEffect,
  operationsOf,
  type Route,
} from './exchanges.ts';
import type { LeasesModel } from './lease_listings.ts';
import {
  allHold,
  allowedIf,
  anyHolds,
  type ApiModel,
  type ApiSettings,
  type Expect,
  expectListed,
  negate,
  type Truth,
  Variables,
} from './model.ts';

const root = fromText('root');

const rangeName = (key: ByteString, end = emptyByteString): string => JSON.stringify([key, end]);

/** The users, roles and tokens of one run. */
export class PermissionsModel implements ApiModel {
  private readonly enabled = new Variables<'auth', boolean>(() => false);
  private readonly users = new Variables<ByteString, boolean>(() => false);
  private readonly roles = new Variables<ByteString, boolean>(() => false);
  private readonly rolesByUser = new Map<ByteString, Variables<ByteString, boolean>>();
  private readonly grantsByRole = new Map<ByteString, Variables<string, Permission | null>>();
  private readonly signIns = new Map<
    string | undefined,
    { readonly user: ByteString; readonly by: Exchange }
  >();
  /** By user: the last request that invalidated the user's tokens. */
  private readonly invalidations = new Variables<ByteString, Exchange | null>(() => null);
  /** The last request that may have changed the revision of the users and roles. */
  private readonly revisions = new Variables<'auth', number>(() => 0);
  /** By token: the requests that carry it. */
  private readonly uses = new Map<string | undefined, Exchange[]>();
  private readonly settings: ApiSettings;
  private readonly leases: LeasesModel;
  /** Whether auth may ever be enabled. */
  readonly isUsed: boolean;

  constructor(exchanges: readonly Exchange[], settings: ApiSettings, leases: LeasesModel) {
    this.settings = settings;
    this.leases = leases;
    for (const each of exchanges) if (each.route.token) addTo(this.uses, each.route.token, each);
    const changes = exchanges.filter(mayTakeEffect);
    // A removal also affects what a concurrent request adds, so all names must be known first.
    for (const each of changes) this.applyAddition(each);
    for (const each of changes) this.applyRemoval(each);
    for (const each of changes)
      if (isAuthRequest(each.request) && !/_(?:get|list|status)$/.test(each.request.kind))
        this.revisions.set('auth', each.start, each);
    this.isUsed = this.enabled.names.length > 0;
  }

  /** Whether a request has a token that no member has issued. */
  isForged({ token, operation }: Route): boolean {
    return Boolean(token) && operation !== 0 && !this.signIns.has(token);
  }

  private rolesOf(user: ByteString): Variables<ByteString, boolean> {
    return this.rolesByUser.getOrInsertComputed(user, () => new Variables<ByteString, boolean>(() => false));
  }

  private grantsOf(role: ByteString): Variables<string, Permission | null> {
    return this.grantsByRole.getOrInsertComputed(
      role,
      () => new Variables<string, Permission | null>(() => null),
    );
  }

  private applyAddition(by: Exchange): void {
    const { request, response } = by;
    if (request.kind === 'auth_enable') this.enabled.set('auth', true, by);
    else if (request.kind === 'user_add') this.users.set(request.user_add.name, true, by);
    else if (request.kind === 'role_add') this.roles.set(request.role_add.name, true, by);
    else if (request.kind === 'user_grant_role')
      this.rolesOf(request.user_grant_role.user).set(request.user_grant_role.role, true, by);
    else if (request.kind === 'role_grant_permission') {
      const { name, perm } = request.role_grant_permission;
      if (perm !== undefined) this.grantsOf(name).set(rangeName(perm.key, perm.range_end), perm, by);
    } else if (request.kind === 'authenticate' && response?.kind === 'authenticate')
      this.signIns.set(response.authenticate.token, { user: request.authenticate.name, by });
  }

  private applyRemoval(by: Exchange): void {
    const { request } = by;
    if (request.kind === 'auth_disable') {
      this.enabled.set('auth', false, by);
      for (const user of this.users.names) this.invalidations.set(user, by, by);
    } else if (request.kind === 'user_change_password')
      this.invalidations.set(request.user_change_password.name, by, by);
    else if (request.kind === 'user_revoke_role')
      this.rolesOf(request.user_revoke_role.name).set(request.user_revoke_role.role, false, by);
    else if (request.kind === 'role_revoke_permission') {
      const { role, key, range_end } = request.role_revoke_permission;
      this.grantsOf(role).set(rangeName(key, range_end), null, by);
    } else if (request.kind === 'user_delete') {
      const { name } = request.user_delete;
      this.users.set(name, false, by);
      this.invalidations.set(name, by, by);
      for (const role of this.rolesOf(name).names) this.rolesOf(name).set(role, false, by);
    } else if (request.kind === 'role_delete') {
      const { role } = request.role_delete;
      this.roles.set(role, false, by);
      for (const roles of this.rolesByUser.values()) roles.set(role, false, by);
      for (const range of this.grantsOf(role).names) this.grantsOf(role).set(range, null, by);
    }
  }

  /** Whether the request needs a user. */
  private needsUser(at: Exchange): Truth {
    const { request } = at;
    if (!this.isUsed || request.kind === 'authenticate') return false;
    const isEnabled = this.enabled.holds('auth', Boolean, at, 'arrival');
    const isEmptyTxn = request.kind === 'txn' && operationsOf(request).length === 0;
    // The Auth service's requests are checked when they are applied, which ../auth.ts models exactly.
    return isEmptyTxn || isAuthRequest(request) ? allowedIf(isEnabled) : isEnabled;
  }

  private mayAccess(user: ByteString, access: 'READ' | 'WRITE', span: Span, at: Exchange): Truth {
    // etcd's check is inconsistent for an empty range.
    if (span.high !== null && span.high <= span.low) return null;
    const [certain, possible]: [Permission[], Permission[]] = [[], []];
    for (const role of this.rolesOf(user).names) {
      const hasRole = this.rolesOf(user).holds(role, Boolean, at, 'arrival');
      for (const range of hasRole === false ? [] : this.grantsOf(role).names) {
        const grants = this.grantsOf(role).possible(range, at, 'arrival');
        const present = grants.filter((grant) => grant !== null);
        possible.push(...present);
        if (hasRole === true && grants.length === 1) certain.push(...present);
      }
    }
    return isCovered(span, certain, access) || allowedIf(isCovered(span, possible, access));
  }

  /** Whether the token of a sign-in has been unused for longer than its TTL. */
  private hasExpired(signIn: Exchange, at: Exchange): boolean {
    const { tokenTtlSeconds, settleMs, hasHiddenWrites } = this.settings;
    const sinceNs = at.callNs - tokenTtlSeconds * nsPerSecond - settleMs * nsPerMs;
    if (!isUndisturbed(signIn, at) || hasHiddenWrites || signIn.returnNs >= sinceNs) return false;
    const uses = this.uses.get(at.route.token) ?? [];
    return uses.every((use) => use === at || use.start > at.end || use.returnNs < sinceNs);
  }

  /** Whether a user without the root role may make the request. */
  private isPermitted(user: ByteString, at: Exchange): Truth {
    const { request } = at;
    const onLease = (access: 'READ' | 'WRITE', lease: bigint | null): Truth =>
      this.settings.hasHiddenWrites
        ? null
        : allHold(
            [...this.leases.keysOf(lease, at, 'arrival')].map(([key, isAttached]) =>
              anyHolds([negate(isAttached), this.mayAccess(user, access, spanOf(key, undefined), at)]),
            ),
          );
    if (isRequestOp(request)) {
      const { read, write } = addNeeds(request, { read: [], write: [], isAll: true });
      return allHold([
        ...read.map((span) => this.mayAccess(user, 'READ', span, at)),
        ...write.map((span) => this.mayAccess(user, 'WRITE', span, at)),
        ...operationsOf(request).map((op) => op.kind !== 'put' || onLease('WRITE', op.put.lease ?? noLease)),
      ]);
    }
    switch (request.kind) {
      case 'watch':
        return this.mayAccess(user, 'READ', spanOf(firstKeyOf(request.watch), request.watch.range_end), at);
      case 'lease_revoke':
        return onLease('WRITE', request.lease_revoke.ID);
      case 'lease_keep_alive':
        return onLease('WRITE', request.lease_keep_alive.ID);
      case 'lease_time_to_live':
        return request.lease_time_to_live.keys !== true || onLease('READ', request.lease_time_to_live.ID);
      case 'lease_leases':
        return onLease('READ', null);
      case 'alarm':
        return (request.alarm.action ?? 'GET') === 'GET';
      default:
        return rpcs[request.kind].needs === 'user';
    }
  }

  readonly conditions = {
    userEmpty: (at) => {
      if (at.request.kind === 'user_add' && at.request.user_add.name === '') return true;
      // A member ignores the token while auth is off, and auth may be on by the time that it applies the
      // request.
      const needsUser = this.needsUser(at);
      return at.route.token ? needsUser === null && null : needsUser;
    },
    permissionDenied: (at) => {
      const needsUser = this.needsUser(at);
      const user = this.signIns.get(at.route.token)?.user;
      if (needsUser !== true || user === undefined) return allowedIf(needsUser);
      const isRoot = this.rolesOf(user).holds(root, Boolean, at, 'arrival');
      return isRoot !== true && negate(anyHolds([isRoot, this.isPermitted(user, at)]));
    },
    invalidAuthToken: (at) => {
      const signIn = this.signIns.get(at.route.token);
      if (signIn === undefined) return allowedIf(Boolean(at.route.token));
      const { user, by } = signIn;
      const last = this.invalidations.possible(user, at, 'arrival');
      if (last.every((each) => each !== null && each.start > by.end) || this.hasExpired(by, at))
        return this.needsUser(at) || null;
      // Tokens are only in memory, so a restart or a snapshot loses them.
      const { tokenTtlSeconds, fastPpm } = this.settings;
      const ageNs = (at.returnNs - by.callNs) * (1 + fastPpm / 1e6);
      const mayBeLost = at.reloadedNs >= by.callNs || ageNs >= tokenTtlSeconds * nsPerSecond;
      const mayBeInvalidated = last.some(
        (each) => each !== null && (each.end > by.start || each.response?.kind === 'error'),
      );
      if (mayBeLost || mayBeInvalidated) return null;
      // The token names the entry before its own, so another member does not wait until it has the token.
      const mayBeEarly = at.route.member !== by.route.member && at.fresh < by.end;
      const isRejected =
        at.response?.kind === 'error' && at.response.message === errors.invalidAuthToken.message;
      return allowedIf(isRejected && mayBeEarly && this.settings.tolerates('earlyToken'));
    },
    // The revision must have changed after the request's arrival.
    authOldRevision: (at) =>
      allowedIf(this.isUsed && this.revisions.possible('auth', at, 'arrival').length > 1),
  } satisfies ApiModel['conditions'];

  /** ../auth.ts has the listings of clients, but not those that the simulator requests at the end. */
  check(exchange: Exchange, response: ApiResponse, expect: Expect): void {
    const { request, route } = exchange;
    if (route.operation !== 0) return;
    if (response.kind === 'user_list')
      expectListed('users', response.user_list.users, this.users, { exchange, expect });
    else if (response.kind === 'role_list') {
      const isHidden = (name: ByteString): boolean =>
        name >= '\xff' && !response.role_list.roles.includes(name) && this.settings.tolerates('unlistedRole');
      const among = this.roles.names.filter((name) => !isHidden(name));
      expectListed('roles', response.role_list.roles, this.roles, { exchange, expect, among });
    } else if (request.kind === 'user_get' && response.kind === 'user_get')
      expectListed('roles', response.user_get.roles, this.rolesOf(request.user_get.name), {
        exchange,
        expect,
      });
  }
}
