/**
 * How clients say who they are. A client signs in with a password and gets a token, which it sends with each request. There are etcd's two
 * kinds: simple tokens, which every member keeps in memory, and JSON Web Tokens, which carry a signature and are kept nowhere.
 */
import { decodeBase64Url, encodeBase64Url } from '../../base/base64.ts';
import { type ByteString, emptyByteString, fromText, toHex, toText } from '../../base/bytes.ts';
import { nsPerSecond } from '../../limits.ts';
import type { Random } from '../../ports.ts';
import { answered, type AuthAnswer, refusedWith } from './errors.ts';

/** Whose request it is, as of which revision of the auth store. It travels with the request and is checked when that is applied. */
export interface AuthInfo {
  readonly username: ByteString;
  readonly revision: number;
}

/** What a new token is made for. */
export interface TokenGrant {
  readonly username: ByteString;
  /** Of the auth store. */
  readonly revision: number;
  /** Raft index of the Authenticate request. */
  readonly index: number;
  /** The letters that came with that request, so that all members make the same token; empty if the provider needs none. */
  readonly simpleToken: ByteString;
  /** The member's clock. */
  readonly nowNs: number;
}

/** Makes tokens and knows whose they are. One per member. */
export interface TokenProvider {
  /** Whether tokens are kept and known at all: as long as auth is enabled. */
  readonly enabled: boolean;
  enable(): void;
  /** Forgets all tokens. */
  disable(): void;
  /** What an Authenticate request must carry for `assign`. */
  newSimpleToken(): ByteString;
  assign(grant: TokenGrant): AuthAnswer<ByteString>;
  /**
   * The log index that this member must have applied before it can tell whose the token is; 0: none. Null if this is no token at
   * all.
   */
  awaitedIndex(token: ByteString): number | null;
  /** Whose token it is, null if nobody's. `revision` is the store's at this moment. */
  info(token: ByteString, revision: number, nowNs: number): AuthInfo | null;
  /** Ends a user's tokens, as far as the provider can. */
  invalidateUser(username: ByteString): void;
}

/** How passwords are hashed. Hashes may be salted, so one is made by one member, before the request is proposed. */
export interface PasswordHasher {
  hash(password: ByteString): ByteString;
  matches(hash: ByteString, password: ByteString): boolean;
}

const mark = fromText('unprotected$');

/**
 * For simulations alone: the password in hexadecimal after a mark that no real hash has. It protects nothing, costs nothing, and
 * gives the same bytes in every run.
 */
export const unprotectedHasher: PasswordHasher = {
  hash(password) {
    return `${mark}${toHex(password)}` as ByteString;
  },
  matches(hash, password) {
    return hash !== emptyByteString && hash === unprotectedHasher.hash(password);
  },
};

/** etcd: simpleTokenTTL. Each use starts it anew. */
export const simpleTokenTtlSeconds = 300;

const letters = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ';
const lettersPerToken = 16;
const form = /^[^.]*\.([0-9]{1,20})$/;

interface Session {
  readonly username: ByteString;
  readonly expiresNs: number;
}

/**
 * etcd's default tokens: random letters, a dot and the raft index of the request that made them. Each member keeps them in memory
 * from the moment it applies that index; none survives a restart. They say who asks, not as of when: what the user may do is
 * looked up as of now.
 */
export class SimpleTokens implements TokenProvider {
  private readonly random: Random;
  private readonly ttlNs: number;
  /** By token; the one used last is the last. */
  private readonly sessions = new Map<ByteString, Session>();
  private on = false;

  constructor(random: Random, ttlSeconds = simpleTokenTtlSeconds) {
    this.random = random;
    this.ttlNs = ttlSeconds * nsPerSecond;
  }

  get enabled(): boolean {
    return this.on;
  }

  /** Tokens known, including expired ones that were not used since. */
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

  assign({ username, index, simpleToken, nowNs }: TokenGrant): AuthAnswer<ByteString> {
    const token = `${simpleToken}.${index}` as ByteString;
    if (!this.on) return answered(token);
    this.dropExpired(nowNs);
    this.remember(token, username, nowNs);
    return answered(token);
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

  /** They lie in the order of their last use, so those that expire first come first. */
  private dropExpired(nowNs: number): void {
    for (const [token, session] of this.sessions) {
      if (nowNs < session.expiresNs) return;
      this.sessions.delete(token);
    }
  }
}

/** RFC 7518's names of what etcd's --auth-token takes as sign-method. */
export const jwtAlgorithms = [
  ...(['HS256', 'HS384', 'HS512', 'RS256', 'RS384', 'RS512'] as const),
  ...(['PS256', 'PS384', 'PS512', 'ES256', 'ES384', 'ES512'] as const),
] as const;
export type JwtAlgorithm = (typeof jwtAlgorithms)[number];

/** The cryptography, which the core has none of. */
export interface JwtSigner {
  readonly algorithm: JwtAlgorithm;
  /** The signature's bytes; null if this member has the public key alone. */
  readonly sign: ((input: ByteString) => ByteString) | null;
  verify(input: ByteString, signature: ByteString): boolean;
}

interface JwtOptions {
  readonly signer: JwtSigner;
  readonly ttlSeconds?: number;
  /** Unix time in seconds when the member's clock showed 0: other programs judge `exp` by it. */
  readonly originUnixSeconds: number;
}

/** etcd's default of the option ttl. */
export const jwtTtlSeconds = 300;

interface Claims {
  readonly username: string;
  readonly revision: number;
  /** Unix time in seconds from which the token is void. */
  readonly exp: number;
}

/**
 * Tokens that any member can check by their signature (RFC 7519, compact serialisation). Nothing is kept, so none can be taken
 * back; instead they hold the auth store's revision, and any change to the store makes them stale.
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
    // Nothing is kept.
  }

  disable(): void {
    // Nothing is kept.
  }

  newSimpleToken(): ByteString {
    return emptyByteString;
  }

  assign({ username, revision, nowNs }: TokenGrant): AuthAnswer<ByteString> {
    const { algorithm, sign } = this.signer;
    // JSON holds text. A name that is none would come back as another one.
    const name = toText(username);
    if (fromText(name) !== username) return refusedWith('invalidAuthToken');
    if (sign === null) return refusedWith('tokenVerifyOnly');
    const claims: Claims = { exp: this.unixSeconds(nowNs) + this.ttlSeconds, revision, username: name };
    const input = `${encodeJson({ alg: algorithm, typ: 'JWT' })}.${encodeJson(claims)}` as ByteString;
    return answered(`${input}.${encodeBase64Url(sign(input))}` as ByteString);
  }

  awaitedIndex(_token: ByteString): number {
    return 0;
  }

  info(token: ByteString, _revision: number, nowNs: number): AuthInfo | null {
    const parts = token.split('.') as ByteString[];
    const [header, payload, signature] = parts;
    if (parts.length !== 3 || header === undefined || payload === undefined || signature === undefined)
      return null;
    // The header must name the configured algorithm: a token must not choose how it is checked.
    if (decodeJson(header)?.['alg'] !== this.signer.algorithm) return null;
    const signed = decodeBase64Url(signature);
    if (signed === null || !this.signer.verify(`${header}.${payload}` as ByteString, signed)) return null;
    const claims = readClaims(decodeJson(payload));
    if (claims === null || this.unixSeconds(nowNs) >= claims.exp) return null;
    return { username: fromText(claims.username), revision: claims.revision };
  }

  invalidateUser(_username: ByteString): void {
    // The change that asks for it makes all tokens stale.
  }

  private unixSeconds(nowNs: number): number {
    return this.originUnixSeconds + Math.floor(nowNs / nsPerSecond);
  }
}

function encodeJson(value: object): ByteString {
  return encodeBase64Url(fromText(JSON.stringify(value)));
}

/** The object that a part of a token holds; null if it holds none. */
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
