import { type ByteString, fromText } from '../../../../core/base/bytes.ts';
import type { Backend, BackendHooks } from '../../../../core/storage/backend/backend.ts';
import { Buckets } from '../../../../core/storage/backend/bucket_names.ts';
import type { AuthResult, AuthErrorName } from '../../../../core/store/auth/errors.ts';
import type { Permission, PermissionType } from '../../../../core/store/auth/records.ts';
import { AuthStore } from '../../../../core/store/auth/store.ts';
import {
  type AuthInfo,
  SimpleTokens,
  type TokenProvider,
  unprotectedHasher,
} from '../../../../core/store/auth/tokens.ts';
import { RandomStream } from '../../../../sim/world/random.ts';
import { StorageBench } from '../../storage/backend/support.ts';

export const text = fromText;

export function permission(permType: PermissionType, key: string, rangeEnd = ''): Permission {
  return { permType, key: text(key), range_end: text(rangeEnd) };
}

/** Returns the result's value, or throws if it is an error. */
export function valueOf<Value>(result: AuthResult<Value>): Value {
  if (result.kind === 'refused') throw new Error(`refused: ${result.error}`);
  return result.value;
}

export function errorOf(result: AuthResult<unknown>): AuthErrorName | null {
  return result.kind === 'refused' ? result.error : null;
}

/** One member's auth: its disk, backend, tokens and store. */
export class AuthBench {
  readonly storage = new StorageBench('auth');
  tokens: TokenProvider;
  backend: Backend;
  auth: AuthStore;
  private readonly hooks: BackendHooks | undefined;

  constructor(hooks?: BackendHooks, tokens: TokenProvider = newTokens()) {
    this.hooks = hooks;
    this.tokens = tokens;
    this.backend = this.storage.backend(hooks);
    this.auth = this.open();
  }

  private open(): AuthStore {
    return AuthStore.open(this.backend, { tokens: this.tokens, hasher: unprotectedHasher });
  }

  /** Commits and reopens from disk. In-memory tokens are lost. */
  restart(): void {
    this.commit();
    this.tokens = newTokens();
    this.backend = this.storage.backend(this.hooks);
    this.auth = this.open();
  }

  commit(): void {
    this.backend.commit();
    this.storage.settle();
  }

  addUser(name: string, password = `${name}'s`): void {
    done(this.auth.userAdd(user(name, password)));
  }

  addRole(name: string, ...permissions: readonly Permission[]): void {
    done(this.auth.roleAdd(text(name)));
    for (const each of permissions) done(this.auth.roleGrantPermission(text(name), each));
  }

  /** Adds a user with its own role, which has these permissions. */
  addUserWith(name: string, ...permissions: readonly Permission[]): void {
    this.addUser(name);
    this.addRole(`${name}-role`, ...permissions);
    done(this.auth.userGrantRole(text(name), text(`${name}-role`)));
  }

  /** Creates root and enables auth. */
  enable(): void {
    this.addUser('root');
    done(this.auth.userGrantRole(text('root'), text('root')));
    done(this.auth.enable());
  }

  /** The AuthInfo of this user at the current auth revision. */
  as(name: string): AuthInfo {
    return { username: text(name), revision: this.auth.revision };
  }

  /** The raw contents of the three auth buckets. */
  buckets(): string[] {
    const view = this.backend.read();
    const lines: string[] = [];
    for (const bucket of [Buckets.auth, Buckets.authUsers, Buckets.authRoles]) {
      view.visit(bucket, text(''), undefined, (key, value) => {
        lines.push(`${bucket}/${key}=${Buffer.from(value).toString('hex')}`);
        return true;
      });
    }
    view.end();
    return lines;
  }
}

export function newTokens(): SimpleTokens {
  return new SimpleTokens(new RandomStream('auth/tokens'));
}

export function user(
  name: string,
  password: string,
): { name: ByteString; hashedPassword: ByteString; no_password: boolean } {
  return { name: text(name), hashedPassword: unprotectedHasher.hash(text(password)), no_password: false };
}

export function done(error: string | null): void {
  if (error !== null) throw new Error(`refused: ${error}`);
}
