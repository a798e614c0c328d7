/**
 * A member's auth store. Users, roles and the enabled flag are in the backend; tokens are in memory.
 *
 * Changes happen when log entries are applied, so all members agree at each index. Requests are checked at
 * apply time too, because a permission may be revoked after a request is admitted:
 *
 *     auth revision 5   a member admits alice's put and proposes it with revision 5
 *     auth revision 6   an earlier entry revokes one of her roles
 *     apply             5 < 6, so every member rejects the put and alice's client retries
 *
 * Mutations and checks return the error's name, or null on success.
 */
import { type ByteString, emptyByteString } from '../../base/bytes.ts';
import { type BugSwitches, noBugs } from '../../bugs.ts';
import type { Backend } from '../../storage/backend/backend.ts';
import { authOk, type AuthResult, type AuthErrorName, refusedWith } from './errors.ts';
import * as operations from './operations.ts';
import { checkAdmin, checkUser, PermissionCache } from './permissions.ts';
import {
  applyAuthChange,
  type AuthState,
  createAuthBuckets,
  hasNoPassword,
  namesOf,
  type Permission,
  readAuthState,
  rootName,
} from './records.ts';
import type { AuthInfo, PasswordHasher, TokenProvider } from './tokens.ts';

export interface AuthOptions {
  readonly tokens: TokenProvider;
  readonly hasher: PasswordHasher;
  readonly bugs?: BugSwitches;
}

interface AuthStatus {
  readonly enabled: boolean;
  readonly authRevision: number;
}

/** The result for a request that has no user, for example while auth is disabled. */
const noUser: AuthResult<null> = authOk(null);

export class AuthStore {
  private backend: Backend;
  private readonly tokens: TokenProvider;
  private readonly hasher: PasswordHasher;
  private readonly bugs: BugSwitches;
  private readonly permissions = new PermissionCache();
  private state: AuthState;

  private constructor(backend: Backend, options: AuthOptions) {
    this.backend = backend;
    this.tokens = options.tokens;
    this.hasher = options.hasher;
    this.bugs = options.bugs ?? noBugs;
    this.state = this.load();
    // The token provider starts disabled. If auth was enabled before the restart, enable it, or it would
    // reject every token.
    if (this.state.enabled) this.tokens.enable();
  }

  /** Opens the store at startup, creating missing buckets. Throws ProtobufError on corrupt records. */
  static open(backend: Backend, options: AuthOptions): AuthStore {
    return new AuthStore(backend, options);
  }

  /**
   * Switches to the backend of an installed snapshot. As after a restart, no simple token stays valid.
   * Throws ProtobufError on corrupt records.
   */
  recover(backend: Backend): void {
    this.backend = backend;
    this.tokens.disable();
    this.state = this.load();
    // Enable the token provider again. Without it the leader could not act as root to revoke expired leases
    // (etcd issue 13172).
    if (this.state.enabled && !this.bugs.has('tokens-off-after-snapshot')) this.tokens.enable();
  }

  private load(): AuthState {
    createAuthBuckets(this.backend.lock());
    this.backend.unlock();
    const view = this.backend.read();
    const state = readAuthState(view);
    view.end();
    if (!this.bugs.has('permissions-not-reloaded')) this.permissions.reset(state);
    return state;
  }

  // --- Changing users and roles, called when a log entry is applied

  /** Enables auth. Fails unless the user root exists and has the role root. */
  enable(): AuthErrorName | null {
    return this.applyDecision(operations.enable(this.state));
  }

  /** Disables auth and invalidates all tokens. */
  disable(): AuthErrorName | null {
    return this.applyDecision(operations.disable(this.state));
  }

  userAdd(request: operations.UserAdd): AuthErrorName | null {
    return this.applyDecision(operations.addUser(this.state, request));
  }

  /** Deletes a user and invalidates its tokens. */
  userDelete(name: ByteString): AuthErrorName | null {
    return this.applyDecision(operations.deleteUser(this.state, name));
  }

  /**
   * Sets a user's password hash and invalidates the user's tokens. A user that was created without a password
   * still has none afterwards. `hashedPassword` is null if the request's hash cannot be decoded.
   */
  userChangePassword(name: ByteString, hashedPassword: ByteString | null): AuthErrorName | null {
    return this.applyDecision(operations.changePassword(this.state, name, hashedPassword));
  }

  userGrantRole(name: ByteString, role: ByteString): AuthErrorName | null {
    return this.applyDecision(operations.grantRole(this.state, name, role));
  }

  userRevokeRole(name: ByteString, role: ByteString): AuthErrorName | null {
    return this.applyDecision(operations.revokeRole(this.state, name, role));
  }

  roleAdd(name: ByteString): AuthErrorName | null {
    return this.applyDecision(operations.addRole(this.state, name));
  }

  /** Deletes a role and revokes it from its users. */
  roleDelete(name: ByteString): AuthErrorName | null {
    return this.applyDecision(operations.deleteRole(this.state, name));
  }

  /**
   * Grants a permission to a role. `permission` is null if the request did not include one, which is an
   * error.
   */
  roleGrantPermission(name: ByteString, permission: Permission | null): AuthErrorName | null {
    return this.applyDecision(operations.grantPermission(this.state, name, permission));
  }

  roleRevokePermission(name: ByteString, key: ByteString, rangeEnd: ByteString): AuthErrorName | null {
    return this.applyDecision(operations.revokePermission(this.state, name, key, rangeEnd));
  }

  /**
   * Carries out a decision from operations.ts, and returns its error or null. All mutations go through here.
   *
   * `lockForApply` saves the index of the applied entry together with the change. Without that, a restart
   * would replay the change and this member's auth revision would get ahead of the others' (etcd issue
   * 11651).
   */
  private applyDecision(decision: operations.Decision): AuthErrorName | null {
    if (decision.kind === 'refused') return decision.error;
    if (decision.kind === 'unchanged') return null;
    const { change } = decision;
    const tx = this.bugs.has('auth-applied-twice') ? this.backend.lock() : this.backend.lockForApply();
    this.state = applyAuthChange(tx, this.state, change);
    this.backend.unlock();
    this.permissions.reset(this.state);
    if (change.enabled === true) this.tokens.enable();
    if (change.enabled === false) this.tokens.disable();
    if (change.signsOut !== undefined) this.tokens.invalidateUser(change.signsOut);
    return null;
  }

  // --- Reading users and roles

  get enabled(): boolean {
    return this.state.enabled;
  }

  /** The auth revision. It starts at 1, and every change except `enable` increments it. */
  get revision(): number {
    return this.state.revision;
  }

  /** The in-memory copy of the stored state. Callers must not modify it. */
  get records(): AuthState {
    return this.state;
  }

  status(): AuthStatus {
    return { enabled: this.state.enabled, authRevision: this.state.revision };
  }

  /** The user's roles, ascending. */
  userGet(name: ByteString): AuthResult<readonly ByteString[]> {
    const user = this.state.users.get(name);
    return user === undefined ? refusedWith('userNotFound') : authOk(user.roles);
  }

  /** User names, sorted. */
  userList(): readonly ByteString[] {
    return namesOf(this.state.users);
  }

  /**
   * The role's permissions, sorted by key. For root this lists only explicit grants, although root may do
   * anything.
   */
  roleGet(name: ByteString): AuthResult<readonly Permission[]> {
    const role = this.state.roles.get(name);
    return role === undefined ? refusedWith('roleNotFound') : authOk(role.keyPermission);
  }

  /** Role names, sorted. As in etcd, names that start with the byte 0xff are omitted. */
  roleList(): readonly ByteString[] {
    return namesOf(this.state.roles).filter((name) => name < '\xff');
  }

  // --- permission checks, made at apply time or when a local read is served

  /**
   * Checks read permission, for ranges, watches, compares and `prev_kv`. Pass `rangeEnd` as the client sent
   * it.
   */
  checkRange(info: AuthInfo | null, key: ByteString, rangeEnd?: ByteString): AuthErrorName | null {
    return this.permissions.check(this.state, info, 'read', key, rangeEnd);
  }

  checkPut(info: AuthInfo | null, key: ByteString): AuthErrorName | null {
    return this.permissions.check(this.state, info, 'write', key, undefined);
  }

  checkDeleteRange(info: AuthInfo | null, key: ByteString, rangeEnd?: ByteString): AuthErrorName | null {
    return this.permissions.check(this.state, info, 'write', key, rangeEnd);
  }

  /** Requires the root role, which is needed to manage auth, members and alarms. */
  checkAdmin(info: AuthInfo | null): AuthErrorName | null {
    return checkAdmin(this.state, info);
  }

  /** Requires any authenticated user. */
  checkUser(info: AuthInfo | null): AuthErrorName | null {
    return checkUser(this.state, info);
  }

  /**
   * Checks permission to read a user's record: a user may read its own, and root may read any. As in etcd, an
   * unauthenticated request counts as the user with the empty name.
   */
  checkUserGet(info: AuthInfo | null, name: ByteString): AuthErrorName | null {
    return (info?.username ?? emptyByteString) === name ? null : this.checkAdmin(info);
  }

  /** Checks permission to read a role: a user may read the roles that it has, and root may read any. */
  checkRoleGet(info: AuthInfo | null, role: ByteString): AuthErrorName | null {
    const user = info === null ? undefined : this.state.users.get(info.username);
    return user?.roles.includes(role) === true ? null : this.checkAdmin(info);
  }

  // --- authentication

  /** Hashes a password for `userAdd` and `userChangePassword`, before the request is proposed. */
  hashPassword(password: ByteString): ByteString {
    return this.hasher.hash(password);
  }

  /**
   * First step of Authenticate: checks the password, outside the log because hashing is slow. Call it after a
   * read index, so that the stored password is current. Returns the current auth revision. If the revision
   * has changed by the time `authenticate` is applied, the password may have changed too, and the caller must
   * start over.
   */
  checkPassword(name: ByteString, password: ByteString): AuthResult<number> {
    if (!this.state.enabled) return refusedWith('authNotEnabled');
    const user = this.state.users.get(name);
    if (user === undefined) return refusedWith('authFailed');
    if (hasNoPassword(user)) return refusedWith('noPasswordUser');
    return this.hasher.matches(user.password, password)
      ? authOk(this.state.revision)
      : refusedWith('authFailed');
  }

  /** Returns the random token prefix to propose with an Authenticate request. */
  newSimpleToken(): ByteString {
    return this.tokens.newSimpleToken();
  }

  /**
   * Second step of Authenticate, called when the entry at Raft index `index` is applied. Returns the token.
   */
  authenticate(
    name: ByteString,
    simpleToken: ByteString,
    index: number,
    nowNs: number,
  ): AuthResult<ByteString> {
    const { enabled, revision } = this.state;
    if (!enabled) return refusedWith('authNotEnabled');
    const user = this.state.users.get(name);
    if (user === undefined || hasNoPassword(user)) return refusedWith('authFailed');
    return this.tokens.assign({ username: name, revision, index, simpleToken, nowNs });
  }

  /** The log index that must be applied before `authInfo` can recognize this token, or 0 if none. */
  awaitedIndex(token: ByteString): number {
    return this.tokens.awaitedIndex(token) ?? 0;
  }

  /**
   * Resolves an incoming request's token to a user and an auth revision. Both are checked when the request is
   * applied. The result's value is null if auth is disabled or there is no token. A missing token is not an
   * error here: the permission check rejects it later if the request needs one.
   */
  authInfo(token: ByteString | undefined, nowNs: number): AuthResult<AuthInfo | null> {
    if (!this.state.enabled || token === undefined) return noUser;
    const info = this.tokens.info(token, this.state.revision, nowNs);
    return info === null ? refusedWith('invalidAuthToken') : authOk(info);
  }

  /**
   * Root credentials for the member's own proposals, such as lease revokes. Fails if the token provider is
   * disabled.
   */
  rootInfo(): AuthResult<AuthInfo | null> {
    if (!this.state.enabled) return noUser;
    if (!this.tokens.enabled) return refusedWith('invalidAuthToken');
    return authOk({ username: rootName, revision: this.state.revision });
  }
}
