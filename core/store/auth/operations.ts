/**
 * Decides the effect of each user and role operation: a change to the records, a no-op or an error. Each
 * decision depends only on the stored state, so all members reach the same one.
 */
import { type ByteString, compareStrings, emptyByteString } from '../../base/bytes.ts';
import type { AuthErrorName } from './errors.ts';
import {
  type AuthChange,
  type AuthState,
  hasNoPassword,
  isRoot,
  type Permission,
  rootName,
  type User,
} from './records.ts';

/** The outcome of a user or role operation: a change to apply, no change, or an error. */
export type Decision =
  | { readonly kind: 'change'; readonly change: AuthChange }
  | { readonly kind: 'unchanged' }
  | { readonly kind: 'refused'; readonly error: AuthErrorName };

const unchanged: Decision = { kind: 'unchanged' };

function changeTo(change: Omit<AuthChange, 'revises'>): Decision {
  return { kind: 'change', change: { ...change, revises: true } };
}

function refuse(error: AuthErrorName): Decision {
  return { kind: 'refused', error };
}

// --- Enabling auth and managing users

export interface UserAdd {
  readonly name: ByteString;
  /**
   * The password hash. It is computed once, before the request is proposed, because its random salt would
   * otherwise differ between members. Null if the request's hash cannot be decoded.
   */
  readonly hashedPassword: ByteString | null;
  /** If true, the user has no password and `hashedPassword` is ignored. */
  readonly no_password: boolean;
}

export function enable(state: AuthState): Decision {
  if (state.enabled) return unchanged;
  const root = state.users.get(rootName);
  if (root === undefined) return refuse('rootUserNotExist');
  if (!isRoot(root)) return refuse('rootRoleNotExist');
  return { kind: 'change', change: { enabled: true, revises: false } };
}

export function disable(state: AuthState): Decision {
  return state.enabled ? changeTo({ enabled: false }) : unchanged;
}

export function addUser(state: AuthState, request: UserAdd): Decision {
  const { name, no_password } = request;
  if (name.length === 0) return refuse('userEmpty');
  if (state.users.get(name) !== undefined) return refuse('userAlreadyExist');
  const password = no_password ? emptyByteString : request.hashedPassword;
  if (password === null) return refuse('noPasswordUser');
  return changeTo({ users: [[name, { name, password, roles: [], options: { no_password } }]] });
}

export function deleteUser(state: AuthState, name: ByteString): Decision {
  // The root user cannot be deleted while auth is enabled, because it is needed to manage auth.
  if (state.enabled && name === rootName) return refuse('invalidAuthManagement');
  if (state.users.get(name) === undefined) return refuse('userNotFound');
  return changeTo({ users: [[name, null]], signsOut: name });
}

export function changePassword(
  state: AuthState,
  name: ByteString,
  hashedPassword: ByteString | null,
): Decision {
  const user = state.users.get(name);
  if (user === undefined) return refuse('userNotFound');
  const password = hasNoPassword(user) ? emptyByteString : hashedPassword;
  if (password === null) return refuse('noPasswordUser');
  return changeTo({ users: [[name, { ...user, password }]], signsOut: name });
}

export function grantRole(state: AuthState, name: ByteString, role: ByteString): Decision {
  const user = state.users.get(name);
  if (user === undefined) return refuse('userNotFound');
  // The root role can be granted even if it was never created, because its permissions are built in.
  if (role !== rootName && state.roles.get(role) === undefined) return refuse('roleNotFound');
  if (user.roles.includes(role)) return unchanged;
  const roles = [...user.roles, role].sort(compareStrings);
  return changeTo({ users: [[name, { ...user, roles }]] });
}

export function revokeRole(state: AuthState, name: ByteString, role: ByteString): Decision {
  if (state.enabled && name === rootName && role === rootName) return refuse('invalidAuthManagement');
  const user = state.users.get(name);
  if (user === undefined) return refuse('userNotFound');
  if (!user.roles.includes(role)) return refuse('roleNotGranted');
  return changeTo({ users: [[name, withoutRole(user, role)]] });
}

function withoutRole(user: User, role: ByteString): User {
  return { ...user, roles: user.roles.filter((granted) => granted !== role) };
}

// --- Managing roles

export function addRole(state: AuthState, name: ByteString): Decision {
  if (name.length === 0) return refuse('roleEmpty');
  if (state.roles.get(name) !== undefined) return refuse('roleAlreadyExist');
  return changeTo({ roles: [[name, { name, keyPermission: [] }]] });
}

/** Deletes a role and revokes it from all users. */
export function deleteRole(state: AuthState, name: ByteString): Decision {
  if (state.enabled && name === rootName) return refuse('invalidAuthManagement');
  if (state.roles.get(name) === undefined) return refuse('roleNotFound');
  const users: [ByteString, User][] = [];
  state.users.visit(emptyByteString, undefined, (user) => {
    if (user.roles.includes(name)) users.push([user.name, withoutRole(user, name)]);
    return true;
  });
  return changeTo({ roles: [[name, null]], users });
}

/** Adds a permission, or replaces the role's existing permission for the same (key, range_end). */
export function grantPermission(state: AuthState, name: ByteString, permission: Permission | null): Decision {
  if (permission === null) return refuse('permissionNotGiven');
  const role = state.roles.get(name);
  if (role === undefined) return refuse('roleNotFound');
  const { key, range_end } = permission;
  const keyPermission = [...role.keyPermission];
  const same = keyPermission.findIndex((known) => isOn(known, key, range_end));
  if (same >= 0) keyPermission[same] = permission;
  else {
    const next = keyPermission.findIndex((known) => known.key > key);
    keyPermission.splice(next < 0 ? keyPermission.length : next, 0, permission);
  }
  return changeTo({ roles: [[name, { name, keyPermission }]] });
}

export function revokePermission(
  state: AuthState,
  name: ByteString,
  key: ByteString,
  rangeEnd: ByteString,
): Decision {
  const role = state.roles.get(name);
  if (role === undefined) return refuse('roleNotFound');
  const keyPermission = role.keyPermission.filter((known) => !isOn(known, key, rangeEnd));
  if (keyPermission.length === role.keyPermission.length) return refuse('permissionNotGranted');
  return changeTo({ roles: [[name, { name, keyPermission }]] });
}

function isOn(permission: Permission, key: ByteString, rangeEnd: ByteString): boolean {
  return permission.key === key && permission.range_end === rangeEnd;
}
