/**
 * The stored form of auth data, byte-compatible with etcd 3.4. The buckets authUsers and authRoles hold
 * authpb records. The bucket `auth` holds the enabled flag and the auth revision, which counts changes.
 */
import {
  bigEndian64,
  type ByteString,
  emptyByteString,
  fromBigEndian64,
  fromText,
} from '../../base/bytes.ts';
import { enumNumber, ProtobufReader, ProtobufWriter } from '../../base/protobuf.ts';
import { SortedMap } from '../../base/sorted_map.ts';
import type { BatchTx, BackendReader } from '../../storage/backend/backend.ts';
import { Buckets } from '../../storage/backend/bucket_names.ts';

/** The permission types, in the order of their protobuf enum values. */
export const permissionTypes = ['READ', 'WRITE', 'READWRITE'] as const;
/** The access that a permission grants. An unknown enum value is preserved as a number and grants nothing. */
export type PermissionType = (typeof permissionTypes)[number] | number;

/**
 * A permission on one key (empty `range_end`), on [key, range_end), or on all keys >= key (`range_end` "\0").
 */
export interface Permission {
  readonly permType: PermissionType;
  readonly key: ByteString;
  readonly range_end: ByteString;
}

export interface Role {
  readonly name: ByteString;
  /** Sorted by key. Permissions with the same key are in grant order. */
  readonly keyPermission: readonly Permission[];
}

export interface User {
  readonly name: ByteString;
  /** The hash from the PasswordHasher, or empty if the user has no password. */
  readonly password: ByteString;
  /** The names of the user's roles, sorted and without duplicates. */
  readonly roles: readonly ByteString[];
  /** Null in records written by etcd before 3.4. */
  readonly options: { readonly no_password: boolean } | null;
}

/** Name of the user that must exist before auth is enabled, and of the role that has all permissions. */
export const rootName = 'root' as ByteString;

export function isRoot(user: User): boolean {
  return user.roles.includes(rootName);
}

/** Whether the user has no password and can authenticate only by certificate. */
export function hasNoPassword(user: User): boolean {
  return user.options !== null && user.options.no_password;
}

export function encodeUser(user: User): Uint8Array {
  const writer = new ProtobufWriter();
  writer.byteStringNonEmpty(1, user.name);
  writer.byteStringNonEmpty(2, user.password);
  for (const role of user.roles) writer.byteString(3, role);
  // Write the options message even if all its fields are zero, because only records from before etcd 3.4 lack
  // it.
  if (user.options !== null) {
    writer.message(4, user.options, (inner, options) => inner.boolTrue(1, options.no_password));
  }
  return writer.finish();
}

/** Decodes a stored authpb record. Throws ProtobufError on invalid input. */
export function decodeUser(bytes: Uint8Array): User {
  const reader = new ProtobufReader(bytes);
  let name = emptyByteString;
  let password = emptyByteString;
  const roles: ByteString[] = [];
  let options: User['options'] = null;
  while (reader.next()) {
    if (reader.field === 1) name = reader.byteString();
    else if (reader.field === 2) password = reader.byteString();
    else if (reader.field === 3) roles.push(reader.byteString());
    else if (reader.field === 4) options = { no_password: decodeNoPassword(reader.message()) };
    else reader.skip();
  }
  return { name, password, roles, options };
}

function decodeNoPassword(reader: ProtobufReader): boolean {
  let noPassword = false;
  while (reader.next()) {
    if (reader.field === 1) noPassword = reader.bool();
    else reader.skip();
  }
  return noPassword;
}

/** Encodes the fields of an authpb.Permission. */
function encodePermission(writer: ProtobufWriter, permission: Permission): void {
  writer.varintNonZero(1, enumNumber(permissionTypes, permission.permType));
  writer.byteStringNonEmpty(2, permission.key);
  writer.byteStringNonEmpty(3, permission.range_end);
}

/** Decodes a stored authpb record. Throws ProtobufError on invalid input. */
function decodePermission(reader: ProtobufReader): Permission {
  let permType: PermissionType = 'READ';
  let key = emptyByteString;
  let range_end = emptyByteString;
  while (reader.next()) {
    if (reader.field === 1) permType = reader.enumValue(permissionTypes);
    else if (reader.field === 2) key = reader.byteString();
    else if (reader.field === 3) range_end = reader.byteString();
    else reader.skip();
  }
  return { permType, key, range_end };
}

export function encodeRole(role: Role): Uint8Array {
  const writer = new ProtobufWriter();
  writer.byteStringNonEmpty(1, role.name);
  for (const permission of role.keyPermission) writer.message(2, permission, encodePermission);
  return writer.finish();
}

/** Decodes a stored authpb record. Throws ProtobufError on invalid input. */
export function decodeRole(bytes: Uint8Array): Role {
  const reader = new ProtobufReader(bytes);
  let name = emptyByteString;
  const keyPermission: Permission[] = [];
  while (reader.next()) {
    if (reader.field === 1) name = reader.byteString();
    else if (reader.field === 2) keyPermission.push(decodePermission(reader.message()));
    else reader.skip();
  }
  return { name, keyPermission };
}

const enabledKey = fromText('authEnabled');
const revisionKey = fromText('authRevision');

/** The auth revision of a new store. 0 is reserved for unauthenticated requests. */
const firstAuthRevision = 1;

/** The contents of the buckets auth, authUsers and authRoles. */
export interface AuthState {
  readonly enabled: boolean;
  readonly revision: number;
  readonly users: SortedMap<ByteString, User>;
  readonly roles: SortedMap<ByteString, Role>;
}

/** The effect of one operation. A null user or role is deleted. */
export interface AuthChange {
  readonly enabled?: boolean;
  /** Whether the change increments the auth revision. */
  readonly revises: boolean;
  readonly users?: readonly (readonly [name: ByteString, user: User | null])[];
  readonly roles?: readonly (readonly [name: ByteString, role: Role | null])[];
  /** The user whose tokens are invalidated. */
  readonly signsOut?: ByteString;
}

/** Creates the buckets and the initial revision if they are missing. */
export function createAuthBuckets(tx: BatchTx): void {
  tx.createBucket(Buckets.auth);
  tx.createBucket(Buckets.authUsers);
  tx.createBucket(Buckets.authRoles);
  if (readRevision(tx) === 0) tx.put(Buckets.auth, revisionKey, bigEndian64(firstAuthRevision));
}

/**
 * Loads the users, roles, enabled flag and auth revision from the backend. Throws ProtobufError on corrupt
 * records.
 */
export function readAuthState(reading: BackendReader): AuthState {
  const enabled = reading.get(Buckets.auth, enabledKey);
  const users = new SortedMap<ByteString, User>();
  const roles = new SortedMap<ByteString, Role>();
  reading.visit(Buckets.authUsers, emptyByteString, undefined, (name, value) => {
    users.set(name, decodeUser(value));
    return true;
  });
  reading.visit(Buckets.authRoles, emptyByteString, undefined, (name, value) => {
    roles.set(name, decodeRole(value));
    return true;
  });
  return {
    enabled: enabled?.length === 1 && enabled[0] === 1,
    revision: readRevision(reading),
    users,
    roles,
  };
}

/** Writes a change to the buckets and to the in-memory maps. Returns the new state. */
export function applyAuthChange(tx: BatchTx, state: AuthState, change: AuthChange): AuthState {
  for (const [name, user] of change.users ?? []) {
    if (user === null) {
      state.users.delete(name);
      tx.delete(Buckets.authUsers, name);
    } else {
      state.users.set(name, user);
      tx.put(Buckets.authUsers, name, encodeUser(user));
    }
  }
  for (const [name, role] of change.roles ?? []) {
    if (role === null) {
      state.roles.delete(name);
      tx.delete(Buckets.authRoles, name);
    } else {
      state.roles.set(name, role);
      tx.put(Buckets.authRoles, name, encodeRole(role));
    }
  }
  const enabled = change.enabled ?? state.enabled;
  if (change.enabled !== undefined) tx.put(Buckets.auth, enabledKey, Uint8Array.of(enabled ? 1 : 0));
  const revision = state.revision + (change.revises ? 1 : 0);
  if (change.revises) tx.put(Buckets.auth, revisionKey, bigEndian64(revision));
  return { enabled, revision, users: state.users, roles: state.roles };
}

/** All names, ascending. */
export function namesOf<Value>(map: SortedMap<ByteString, Value>): ByteString[] {
  const names: ByteString[] = [];
  map.visit(emptyByteString, undefined, (_value, name) => {
    names.push(name);
    return true;
  });
  return names;
}

function readRevision(reading: BackendReader): number {
  return fromBigEndian64(reading.get(Buckets.auth, revisionKey));
}
