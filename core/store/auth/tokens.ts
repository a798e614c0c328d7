/**
 * Auth tokens. A client authenticates with a password and sends the resulting token with each request. There
 * are two kinds, as in etcd: simple tokens, which every member keeps in memory, and JSON Web Tokens, which
 * are signed and stateless.
 */
import { decodeBase64Url, encodeBase64Url } from '../../base/base64.ts';
import { type ByteString, emptyByteString, fromText, toHex, toText } from '../../base/bytes.ts';
import { nsPerSecond } from '../../limits.ts';
import type { Random } from '../../ports.ts';
import { authOk, type AuthResult, refusedWith } from './errors.ts';

/**
 * A request's user, and the auth revision when the member accepted the request (for a JWT: when the token was
 * issued). Both go into the Raft entry and are checked when it is applied.
 */
export interface AuthInfo {
  readonly username: ByteString;
  readonly revision: number;
}

/** The inputs for issuing a token. */
export interface TokenGrant {
  readonly username: ByteString;
  /** The auth revision. */
  readonly revision: number;
  /** Raft index of the Authenticate request. */
  readonly index: number;
  /**
   * The random letters carried by the Authenticate entry, so that all members derive the same token. Empty
   * for JWTs.
   */
  readonly simpleToken: ByteString;
  /** Current time on this member's clock. */
  readonly nowNs: number;
}

/** Issues tokens and resolves them to users. Each member has one. */
export interface TokenProvider {
  /** Whether the provider stores and recognizes tokens. It must be true while auth is enabled. */
  readonly enabled: boolean;
  enable(): void;
  /** Forgets all tokens. */
  disable(): void;
  /** Returns the `simpleToken` that an Authenticate request must carry for `assign`. */
  newSimpleToken(): ByteString;
  assign(grant: TokenGrant): AuthResult<ByteString>;
  /**
   * The log index that this member must apply before it can resolve the token, or 0 if none. Null if the
   * token is malformed.
   */
  awaitedIndex(token: ByteString): number | null;
  /**
   * Resolves a token, or returns null if it is unknown or expired. `revision` is the current auth revision.
   */
  info(token: ByteString, revision: number, nowNs: number): AuthInfo | null;
  /** Invalidates a user's tokens, if the provider supports that. */
  invalidateUser(username: ByteString): void;
}

/** Hashes passwords. Hashes may be salted, so one member computes the hash before it proposes the request. */
export interface PasswordHasher {
  hash(password: ByteString): ByteString;
  matches(hash: ByteString, password: ByteString): boolean;
}

const mark = fromText('unprotected$');

/**
 * For simulations only. The "hash" is a marker followed by the password in hex. It is insecure, fast and
 * deterministic.
 */
export const unprotectedHasher: PasswordHasher = {
  hash(password) {
    return `${mark}${toHex(password)}` as ByteString;
  },
  matches(hash, password) {
    return hash !== emptyByteString && hash === unprotectedHasher.hash(password);
  },
};

/** The default lifetime of a simple token (etcd: simpleTokenTTL). Each use of the token restarts it. */
export const simpleTokenTtlSeconds = 300;

const letters = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ';
const lettersPerToken = 16;
const form = /^[^.]*\.([0-9]{1,20})$/;

interface Session {
  readonly username: ByteString;
  readonly expiresNs: number;
}

/**
 * etcd's default tokens: random letters, a dot and the Raft index of the Authenticate request. Each member
 * stores the token in memory when it applies that index, so tokens are not persisted. A token identifies only
 * the user; permissions are checked at the current auth revision.
 */
export class SimpleTokens implements TokenProvider {
  private readonly random: Random;
  private readonly ttlNs: number;
  /** Keyed by token, least recently used first. */
  private readonly sessions = new Map<ByteString, Session>();
  private on = false;

  constructor(random: Random, ttlSeconds = simpleTokenTtlSeconds) {
    this.random = random;
    this.ttlNs = ttlSeconds * nsPerSecond;
  }

  get enabled(): boolean {
    return this.on;
  }

  /** Number of stored tokens, including expired ones that are not yet dropped. */
  get size(): number {
    return this.sessions.size;
  }

  enable(): void {
    this.on = true;
  }

  disable(): void {
    this.on = false;
    this.sessions.clear();
  }

  newSimpleToken(): ByteString {
    let token = '';
    for (let i = 0; i < lettersPerToken; i++) token += letters.charAt(this.random.below(letters.length));
    return token as ByteString;
  }

  assign({ username, index, simpleToken, nowNs }: TokenGrant): AuthResult<ByteString> {
    const token = `${simpleToken}.${index}` as ByteString;
    if (!this.on) return authOk(token);
    this.dropExpired(nowNs);
    this.remember(token, username, nowNs);
    return authOk(token);
  }

  awaitedIndex(token: ByteString): number | null {
    const index = Number(form.exec(token)?.[1] ?? NaN);
    return Number.isSafeInteger(index) ? index : null;
  }

  info(token: ByteString, revision: number, nowNs: number): AuthInfo | null {
    const session = this.sessions.get(token);
    if (session === undefined) return null;
    if (nowNs >= session.expiresNs) {
      this.sessions.delete(token);
      return null;
    }
    this.remember(token, session.username, nowNs);
    return { username: session.username, revision };
  }

  invalidateUser(username: ByteString): void {
    for (const [token, session] of this.sessions) {
      if (session.username === username) this.sessions.delete(token);
    }
  }

  private remember(token: ByteString, username: ByteString, nowNs: number): void {
    this.sessions.delete(token);
    this.sessions.set(token, { username, expiresNs: nowNs + this.ttlNs });
  }

  /** Removes expired tokens. They come first, because `sessions` is in least recently used order. */
  private dropExpired(nowNs: number): void {
    for (const [token, session] of this.sessions) {
      if (nowNs < session.expiresNs) return;
      this.sessions.delete(token);
    }
  }
}

/** The sign-method values of etcd's --auth-token, by their RFC 7518 names. */
export const jwtAlgorithms = [
  ...(['HS256', 'HS384', 'HS512', 'RS256', 'RS384', 'RS512'] as const),
  ...(['PS256', 'PS384', 'PS512', 'ES256', 'ES384', 'ES512'] as const),
] as const;
export type JwtAlgorithm = (typeof jwtAlgorithms)[number];

/**
 * Signs and verifies JWTs. `detcd etcd serve` provides the implementation, because the core has no
 * cryptography.
 */
export interface JwtSigner {
  readonly algorithm: JwtAlgorithm;
  /** Returns the signature. The field is null if this member has only the public key. */
  readonly sign: ((input: ByteString) => ByteString) | null;
  verify(input: ByteString, signature: ByteString): boolean;
}

interface JwtOptions {
  readonly signer: JwtSigner;
  readonly ttlSeconds?: number;
  /** Unix time in seconds at which the member's clock read 0. Needed because `exp` is in Unix time. */
  readonly originUnixSeconds: number;
}

/** The default lifetime of a JWT, as for the `ttl` option of etcd's --auth-token. */
export const jwtTtlSeconds = 300;

interface Claims {
  readonly username: string;
  readonly revision: number;
  /** Expiry as Unix time in seconds. */
  readonly exp: number;
}

/**
 * Signed tokens that any member can verify (RFC 7519, compact serialization). They are stateless and cannot
 * be revoked. Instead they carry the auth revision, so any auth change makes them stale.
 */
export class JwtTokens implements TokenProvider {
  readonly enabled = true;
  private readonly signer: JwtSigner;
  private readonly ttlSeconds: number;
  private readonly originUnixSeconds: number;

  constructor(options: JwtOptions) {
    this.signer = options.signer;
    this.ttlSeconds = options.ttlSeconds ?? jwtTtlSeconds;
    this.originUnixSeconds = options.originUnixSeconds;
  }

  enable(): void {
    // JWTs are stateless.
  }

  disable(): void {
    // JWTs are stateless.
  }

  newSimpleToken(): ByteString {
    return emptyByteString;
  }

  assign({ username, revision, nowNs }: TokenGrant): AuthResult<ByteString> {
    const { algorithm, sign } = this.signer;
    // A name that is not valid UTF-8 would not survive the round trip through JSON.
    const name = toText(username);
    if (fromText(name) !== username) return refusedWith('invalidAuthToken');
    if (sign === null) return refusedWith('tokenVerifyOnly');
    const claims: Claims = { exp: this.unixSeconds(nowNs) + this.ttlSeconds, revision, username: name };
    const input = `${encodeJson({ alg: algorithm, typ: 'JWT' })}.${encodeJson(claims)}` as ByteString;
    return authOk(`${input}.${encodeBase64Url(sign(input))}` as ByteString);
  }

  awaitedIndex(_token: ByteString): number {
    return 0;
  }

  info(token: ByteString, _revision: number, nowNs: number): AuthInfo | null {
    const parts = token.split('.') as ByteString[];
    const [header, payload, signature] = parts;
    if (parts.length !== 3 || header === undefined || payload === undefined || signature === undefined)
      return null;
    // Require the configured algorithm, so that a token cannot choose how it is verified.
    if (decodeJson(header)?.['alg'] !== this.signer.algorithm) return null;
    const signed = decodeBase64Url(signature);
    if (signed === null || !this.signer.verify(`${header}.${payload}` as ByteString, signed)) return null;
    const claims = readClaims(decodeJson(payload));
    if (claims === null || this.unixSeconds(nowNs) >= claims.exp) return null;
    return { username: fromText(claims.username), revision: claims.revision };
  }

  invalidateUser(_username: ByteString): void {
    // A JWT cannot be revoked. The change to the user increments the auth revision instead, which makes all
    // existing tokens stale.
  }

  private unixSeconds(nowNs: number): number {
    return this.originUnixSeconds + Math.floor(nowNs / nsPerSecond);
  }
}

function encodeJson(value: object): ByteString {
  return encodeBase64Url(fromText(JSON.stringify(value)));
}

/** Decodes one part of a token. Returns null unless it is a base64url-encoded JSON object. */
function decodeJson(part: ByteString): Readonly<Record<string, unknown>> | null {
  const bytes = decodeBase64Url(part);
  if (bytes === null) return null;
  const text = toText(bytes);
  if (fromText(text) !== bytes) return null;
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' && value !== null && !Array.isArray(value)
      ? (value as Record<string, unknown>)
      : null;
  } catch {
    return null;
  }
}

function readClaims(claims: Readonly<Record<string, unknown>> | null): Claims | null {
  if (claims === null) return null;
  const { username, revision, exp } = claims as { username: unknown; revision: unknown; exp: unknown };
  if (typeof username !== 'string' || username.length === 0) return null;
  if (typeof revision !== 'number' || !Number.isSafeInteger(revision) || revision < 0) return null;
  if (typeof exp !== 'number') return null;
  return { username, revision, exp };
}
