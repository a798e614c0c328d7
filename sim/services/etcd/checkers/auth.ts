/**
 * Checks that users, roles and permissions behave linearizably and as etcd documents them. The entry point is
 * `checkAuth`.
 *
 *     client 1   grants role r to user u                  |----|
 *     client 2   as u: put(a, 1): permission denied                  |----|      <- violation: r may write a
 *
 * The model tracks users, roles and permissions, but not keys. It covers auth changes and queries,
 * authentication, and every key read and write while auth may be enabled. A put with a lease also needs
 * permission for the lease's other keys, which the model does not know. So the model accepts any rejection of
 * such a put.
 */
import type { Permission } from '../../../../core/api/auth.ts';
import { type ErrorName, errors } from '../../../../core/api/errors.ts';
import type { RequestOp } from '../../../../core/api/kv.ts';
import {
  type AuthRequest,
  type ClientRequest,
  isAuthRequest,
  type SuccessResponse,
} from '../../../../core/api/rpcs.ts';
import {
  type ByteString,
  compareStrings,
  emptyByteString,
  fromText,
  toText,
} from '../../../../core/base/bytes.ts';
import { requestText } from './history/call_format.ts';
import {
  type AuthInput,
  type AuthOperation,
  type AuthOutput,
  isOneKey,
  noLease,
  type SignIn,
  toTheEnd,
} from './history/etcd_history.ts';
import { checkAgainstModel } from '../../../checkers/linearizability/check.ts';
import { impossible, type Model } from '../../../checkers/linearizability/model.ts';
import type { HistoryCheck, TimeText } from '../../../checkers/linearizability/report.ts';
import { msg } from '../../../base/message.ts';
import type { Property, Violation } from '../../../trace/violation.ts';

/** Whether a request authenticates, or reads or changes users and roles. */
export function isAboutAuth(request: ClientRequest): request is AuthRequest | SignIn {
  return request.kind === 'authenticate' || isAuthRequest(request);
}

/**
 * The errors that reveal the state of users, roles or permissions. Other errors, such as an expired token,
 * are ignored.
 */
const refusals = [
  ...(['rootUserNotExist', 'rootRoleNotExist', 'authNotEnabled', 'invalidAuthManagement'] as const),
  ...([
    'userAlreadyExist',
    'userEmpty',
    'userNotFound',
    'roleAlreadyExist',
    'roleEmpty',
    'roleNotFound',
  ] as const),
  ...(['roleNotGranted', 'permissionNotGranted', 'permissionNotGiven'] as const),
  ...(['authFailed', 'noPasswordUser', 'permissionDenied'] as const),
] satisfies readonly ErrorName[];
type Refusal = (typeof refusals)[number];

const refusalsByText: ReadonlyMap<string, Refusal> = new Map(
  refusals.map((name) => [errors[name].message, name]),
);

export function authRefusalOf(message: string): Refusal | null {
  return refusalsByText.get(message) ?? null;
}

// --- The model of users, roles and permissions

interface User {
  /** Null for a user without a password, who cannot authenticate with one. */
  readonly password: ByteString | null;
  readonly roles: readonly ByteString[];
}

interface AuthState {
  readonly enabled: boolean;
  /** Sorted by name, like `roles`. */
  readonly users: ReadonlyMap<ByteString, User>;
  readonly roles: ReadonlyMap<ByteString, readonly Permission[]>;
  /** The serialized state. Equal for equal states. */
  readonly text: string;
}

type Parts = Omit<AuthState, 'text'>;

function stateOf({ enabled, users, roles }: Parts): AuthState {
  const text = JSON.stringify([enabled, [...users], [...roles]]);
  return { enabled, users, roles, text };
}

const root = fromText('root');
const rootPermission: Permission = { permType: 'READWRITE', key: emptyByteString, range_end: toTheEnd };

function isRoot(user: User | undefined): boolean {
  return user?.roles.includes(root) === true;
}

export const authModel: Model<AuthState, AuthInput, AuthOutput> = {
  initial: stateOf({ enabled: false, users: new Map(), roles: new Map() }),
  key: ({ text }) => text,
  writes: ({ request }) => isAboutAuth(request) && !isRead(request),
  step(state, { user, password, request }, output) {
    if (!isAboutAuth(request)) {
      const isSignedIn = password === undefined || state.users.get(user ?? root)?.password === password;
      // A token becomes invalid when its user is deleted or the password changes.
      if (state.enabled && user !== null && !isSignedIn && typeof output !== 'string') return impossible;
      return mayDo(state, user, request, output) ? state : impossible;
    }
    const denial = refusal(state, user, request);
    // Either error is right for a malformed request that the caller may not make.
    if (output === denial) return state;
    // Upstream looks the caller up when it applies the request, and the user may be deleted by then.
    if (output === 'userNotFound' && denial !== null && user !== null && !state.users.has(user)) return state;
    // Since etcd 3.7, any caller may ask whether auth is enabled.
    const required = request.kind === 'auth_status' ? null : denial;
    const found = malformed(request) ?? required ?? applyRequest(state, request);
    if (typeof found === 'string') return output === found ? state : impossible;
    if (output === undefined) return found.state;
    // Since etcd 3.5, changing a password to the empty string locks the user out.
    if (output === 'authFailed' && request.kind === 'authenticate' && request.authenticate.password === '')
      return state;
    return typeof output !== 'string' && found.fits(output) ? found.state : impossible;
  },
  describe: ({ user, request }, output) => {
    const asUser = user === null ? '' : ` as ${toText(user)}`;
    const reported =
      output === undefined ? '' : typeof output === 'string' ? `: ${errors[output].message}` : ': done';
    return `${formatAuthRequest(request)}${asUser}${reported}`;
  },
  describeState: ({ enabled, users }) =>
    msg('state/auth', 'auth is {enabled}, and the users are {users}', {
      enabled: enabled ? 'on' : 'off',
      users: [...users]
        .map(([name, { roles }]) => `${toText(name)} (${roles.map(toText).join(', ')})`)
        .join(', '),
    }),
};

/** Formats a request for a violation message, for example `role grant permission r1 READ a c`. */
function formatAuthRequest(request: AuthInput['request']): string {
  if (!isAboutAuth(request)) return requestText(request);
  const texts = (body: object): string[] =>
    Object.values(body).flatMap((each: unknown) =>
      typeof each === 'string' && each !== ''
        ? [toText(each as ByteString)]
        : isObject(each)
          ? texts(each)
          : [],
    );
  const { kind, ...body } = request;
  return [kind.replaceAll('_', ' '), ...texts(body)].join(' ');
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}

function isRead({ kind }: AuthRequest | SignIn): boolean {
  return ['authenticate', 'auth_status', 'user_get', 'user_list', 'role_get', 'role_list'].includes(kind);
}

/**
 * Returns the error for a request that grants a permission with an empty key or an empty key range, or null
 * for any other request.
 */
function malformed(request: AuthInput['request']): Refusal | null {
  const perm = request.kind === 'role_grant_permission' ? request.role_grant_permission.perm : undefined;
  if (perm === undefined) return request.kind === 'role_grant_permission' ? 'permissionNotGiven' : null;
  const { low, high } = spanOf(perm.key, perm.range_end);
  return low === '' || (high !== null && high <= low) ? 'invalidAuthManagement' : null;
}

/** Returns the error for a caller that may not make this request, or null if it is allowed. */
function refusal(
  { enabled, users }: AuthState,
  name: ByteString | null,
  request: AuthRequest | SignIn,
): Refusal | null {
  if (!enabled || request.kind === 'authenticate') return null;
  if (name === null) return 'userEmpty';
  const user = users.get(name);
  if (isRoot(user)) return null;
  if (request.kind === 'user_get' && request.user_get.name === name) return null;
  if (request.kind === 'role_get' && user?.roles.includes(request.role_get.role) === true) return null;
  return 'permissionDenied';
}

interface Transition {
  readonly state: AuthState;
  /** Whether a response has the expected content. */
  readonly fits: (response: SuccessResponse) => boolean;
}

function applyRequest(state: AuthState, request: AuthRequest | SignIn): Transition | Refusal {
  const { users, roles } = state;
  const expecting = (fits: Transition['fits']): Transition => ({ state, fits });
  switch (request.kind) {
    case 'authenticate':
      return signIn(state, request.authenticate.name, request.authenticate.password) ?? expecting(() => true);
    case 'auth_status':
      return expecting(
        (reported) => reported.kind === 'auth_status' && reported.auth_status.enabled === state.enabled,
      );
    case 'user_get': {
      const user = users.get(request.user_get.name);
      if (user === undefined) return 'userNotFound';
      return expecting(
        (reported) => reported.kind === 'user_get' && areSame(reported.user_get.roles, user.roles),
      );
    }
    case 'role_get': {
      const permissions = roles.get(request.role_get.role);
      if (permissions === undefined) return 'roleNotFound';
      // For root, etcd 3.4 lists the explicit grants, and later releases list what root may really do.
      const valid = request.role_get.role === root ? [permissions, [rootPermission]] : [permissions];
      return expecting(
        (reported) =>
          reported.kind === 'role_get' &&
          valid.some((each) => areSame(reported.role_get.perm.map(permissionText), each.map(permissionText))),
      );
    }
    case 'user_list':
      return expecting(
        (reported) => reported.kind === 'user_list' && areSame(reported.user_list.users, [...users.keys()]),
      );
    case 'role_list': {
      // etcd lists only names below the byte 0xff, which never starts valid UTF-8.
      const names = [...roles.keys()].filter((name) => name < '\xff');
      return expecting(
        (reported) => reported.kind === 'role_list' && areSame(reported.role_list.roles, names),
      );
    }
    default: {
      const changed = change(state, request);
      if (typeof changed === 'string') return changed;
      return { state: changed === state ? state : stateOf(changed), fits: () => true };
    }
  }
}

function signIn({ enabled, users }: AuthState, name: ByteString, password: ByteString): Refusal | null {
  if (!enabled) return 'authNotEnabled';
  const user = users.get(name);
  if (user?.password === null) return 'noPasswordUser';
  return user?.password === password ? null : 'authFailed';
}

/** Compares two lists, ignoring order. */
function areSame(reported: readonly string[], held: readonly string[]): boolean {
  const inOrder = held.toSorted(compareStrings);
  return (
    reported.length === held.length &&
    reported.toSorted(compareStrings).every((each, at) => each === inOrder[at])
  );
}

function permissionText({ permType, key, range_end }: Permission): string {
  return JSON.stringify([permType, key, range_end]);
}

type Change = Exclude<
  AuthRequest,
  { readonly kind: 'auth_status' | 'user_get' | 'user_list' | 'role_get' | 'role_list' }
>;

/** Returns the state after a change (the same object for a no-op), or the error. */
function change(state: AuthState, request: Change): Parts | Refusal {
  const { enabled, users } = state;
  switch (request.kind) {
    case 'auth_enable':
      if (enabled) return state;
      if (!users.has(root)) return 'rootUserNotExist';
      return isRoot(users.get(root)) ? { ...state, enabled: true } : 'rootRoleNotExist';
    case 'auth_disable':
      return enabled ? { ...state, enabled: false } : state;
    case 'user_add': {
      const { name, password = emptyByteString, options } = request.user_add;
      if (name === '') return 'userEmpty';
      if (users.has(name)) return 'userAlreadyExist';
      return withUser(state, name, { password: options?.no_password === true ? null : password, roles: [] });
    }
    case 'user_delete': {
      const { name } = request.user_delete;
      if (enabled && name === root) return 'invalidAuthManagement';
      return users.has(name) ? withUser(state, name, null) : 'userNotFound';
    }
    case 'user_change_password': {
      const { name, password = emptyByteString } = request.user_change_password;
      const user = users.get(name);
      if (user === undefined) return 'userNotFound';
      return withUser(state, name, { ...user, password: user.password === null ? null : password });
    }
    case 'user_grant_role':
    case 'user_revoke_role':
      return changeRoles(state, request);
    default:
      return changeRole(state, request);
  }
}

function changeRoles(
  state: AuthState,
  request: Extract<Change, { readonly kind: 'user_grant_role' | 'user_revoke_role' }>,
): Parts | Refusal {
  const isGrant = request.kind === 'user_grant_role';
  const [name, role] = isGrant
    ? [request.user_grant_role.user, request.user_grant_role.role]
    : [request.user_revoke_role.name, request.user_revoke_role.role];
  if (!isGrant && state.enabled && name === root && role === root) return 'invalidAuthManagement';
  const user = state.users.get(name);
  if (user === undefined) return 'userNotFound';
  const others = user.roles.filter((each) => each !== role);
  const hasIt = others.length < user.roles.length;
  if (!isGrant) return hasIt ? withUser(state, name, { ...user, roles: others }) : 'roleNotGranted';
  if (role !== root && !state.roles.has(role)) return 'roleNotFound';
  return hasIt ? state : withUser(state, name, { ...user, roles: [...others, role].sort(compareStrings) });
}

function changeRole(
  state: AuthState,
  request: Extract<Change, { readonly kind: `role_${string}` }>,
): Parts | Refusal {
  const { enabled, users, roles } = state;
  switch (request.kind) {
    case 'role_add': {
      const { name } = request.role_add;
      if (name === '') return 'roleEmpty';
      return roles.has(name) ? 'roleAlreadyExist' : withRole(state, name, []);
    }
    case 'role_delete': {
      const { role } = request.role_delete;
      if (enabled && role === root) return 'invalidAuthManagement';
      if (!roles.has(role)) return 'roleNotFound';
      const without = [...users].map(([name, user]) => {
        return [name, { ...user, roles: user.roles.filter((each) => each !== role) }] as const;
      });
      return { ...withRole(state, role, null), users: new Map(without) };
    }
    case 'role_grant_permission': {
      const { name, perm } = request.role_grant_permission;
      if (perm === undefined) return 'permissionNotGiven';
      const permissions = roles.get(name);
      if (permissions === undefined) return 'roleNotFound';
      return withRole(state, name, [...permissions.filter((each) => !isOnSame(each, perm)), perm]);
    }
    case 'role_revoke_permission': {
      const { role, key, range_end = emptyByteString } = request.role_revoke_permission;
      const permissions = roles.get(role);
      if (permissions === undefined) return 'roleNotFound';
      const left = permissions.filter((each) => !isOnSame(each, { key, range_end }));
      return left.length < permissions.length ? withRole(state, role, left) : 'permissionNotGranted';
    }
  }
}

function isOnSame(a: Permission, b: Pick<Permission, 'key' | 'range_end'>): boolean {
  return a.key === b.key && a.range_end === b.range_end;
}

function withUser(state: Parts, name: ByteString, user: User | null): Parts {
  return { ...state, users: withEntry(state.users, name, user) };
}

/**
 * Returns the state with the role's permissions replaced, or with the role deleted if `permissions` is null.
 * The permissions are sorted so that equal roles serialize identically.
 */
function withRole(state: Parts, name: ByteString, permissions: readonly Permission[] | null): Parts {
  const ordered = permissions?.toSorted((a, b) => compareStrings(permissionText(a), permissionText(b)));
  return { ...state, roles: withEntry(state.roles, name, ordered ?? null) };
}

function withEntry<Value>(
  map: ReadonlyMap<ByteString, Value>,
  name: ByteString,
  value: Value | null,
): Map<ByteString, Value> {
  const entries = [...map].filter(([each]) => each !== name);
  if (value !== null) entries.push([name, value]);
  return new Map(entries.sort(([a], [b]) => compareStrings(a, b)));
}

// --- Checking permission to read and write keys

/** The key range [low, high). A null `high` means unbounded. */
export interface Span {
  readonly low: string;
  readonly high: string | null;
}

/** Returns the keys that a request's `key` and `range_end` select. */
export function spanOf(key: ByteString, rangeEnd: ByteString | undefined): Span {
  if (isOneKey(rangeEnd)) return { low: key, high: `${key}\0` };
  return { low: key, high: rangeEnd === toTheEnd ? null : (rangeEnd as ByteString) };
}

/**
 * The key ranges that a request needs permission to read and write, including both branches of a txn. `isAll`
 * is false if the lists may be incomplete, as for a put with a lease.
 */
interface Needs {
  readonly read: Span[];
  readonly write: Span[];
  isAll: boolean;
}

/** Adds the ranges of a request to `needs`, and returns that. */
export function addNeeds(request: RequestOp, needs: Needs): Needs {
  const { read, write } = needs;
  if (request.kind === 'range') read.push(spanOf(request.range.key, request.range.range_end));
  else if (request.kind === 'put') {
    const { key, prev_kv, lease = noLease } = request.put;
    write.push(spanOf(key, undefined));
    if (prev_kv === true) read.push(spanOf(key, undefined));
    if (lease !== noLease) needs.isAll = false;
  } else if (request.kind === 'delete_range') {
    const { key, range_end, prev_kv } = request.delete_range;
    write.push(spanOf(key, range_end));
    if (prev_kv === true) read.push(spanOf(key, range_end));
  } else {
    for (const { key, range_end } of request.txn.compare) read.push(spanOf(key, range_end));
    for (const each of [...request.txn.success, ...request.txn.failure]) addNeeds(each, needs);
  }
  return needs;
}

/**
 * Whether the response to a key read or write agrees with the permissions: success if the user is permitted,
 * otherwise an error.
 */
function mayDo(
  state: AuthState,
  name: ByteString | null,
  request: RequestOp,
  output: AuthOutput | undefined,
): boolean {
  const isDone = typeof output !== 'string';
  if (!state.enabled) return isDone;
  const needs = addNeeds(request, { read: [], write: [], isAll: true });
  const all = [...needs.read, ...needs.write];
  if (all.length === 0) return isDone;
  if (name === null) return output === 'userEmpty';
  const user = state.users.get(name);
  if (isRoot(user)) return isDone;
  // Accept any response for an empty key range, because etcd's permission check is inconsistent there.
  const isOdd = all.some(({ low, high }) => high !== null && high <= low);
  if (isOdd || (!needs.isAll && !isDone)) return true;
  const permissions = (user?.roles ?? []).flatMap((role) => state.roles.get(role) ?? []);
  const isAllowed =
    needs.read.every((span) => isCovered(span, permissions, 'READ')) &&
    needs.write.every((span) => isCovered(span, permissions, 'WRITE'));
  return isDone ? isAllowed : output === 'permissionDenied' && !isAllowed;
}

/** Whether the permissions allow this access to the whole span. */
export function isCovered(
  { low, high }: Span,
  permissions: readonly Permission[],
  access: 'READ' | 'WRITE',
): boolean {
  const spans = permissions
    .filter(({ permType }) => permType === access || permType === 'READWRITE')
    .map(({ key, range_end }) => spanOf(key, range_end));
  for (let from = low; ;) {
    const next = spans.find((each) => each.low <= from && (each.high === null || each.high > from));
    if (next === undefined) return false;
    if (next.high === null || (high !== null && next.high >= high)) return true;
    from = next.high;
  }
}

// --- Checking a history against the model

export const authGuarantee = {
  id: 'auth/linearizability',
  scope: 'etcd:auth',
  guarantee:
    'Each user can read and write exactly what their roles allow at that moment; all responses about users, roles and permissions fit one order of changes (etcd, role-based access control).',
} as const satisfies Property;

/** Beyond this many steps of the search, the check is undecided. */
const stepsMax = 1_000_000;

export function checkAuth(
  history: readonly AuthOperation[],
  time: TimeText | undefined,
): { readonly checks: readonly HistoryCheck[]; readonly violations: readonly Violation[] } {
  return checkAgainstModel(history, authModel, { stepsMax, guarantee: authGuarantee, ...(time && { time }) });
}
