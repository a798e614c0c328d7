/** The account that the workload makes up, and the tokens, keys and cookies that the server gives it. */
import { parseJson } from '../../base/parse_json.ts';
import { headerOf } from '../../protocols/hpack.ts';
import type { RandomStream } from '../../world/random.ts';
import { type Fields, fieldsOf } from './document.ts';
import type { HttpResponse } from './open_request.ts';
import type { Route, RouteRequest } from './routes.ts';

/** A user of the service. */
export interface Account {
  readonly name: string;
  readonly email: string;
  readonly password: string;
}

export const passwordField = /pass_?(?:word|wd|phrase)|^(?:pass|pwd)$/i;
/** These match the path of a field, such as `tokens.access.token`. The likeliest comes first. */
const tokenFields = [/access[._]?token$/i, /(?:token|jwt|bearer)$/i, /(?:access|session[._]?id)$/i];
const keyFields = [/api_?key$/i, /(?:key|secret|token)$/i];
const bearer: Fields = { type: 'http', scheme: 'bearer' };
const otherToken = /refresh|csrf|verif|reset/i;

/** Returns a new account. Its password satisfies the usual rules. */
export function drawAccount(random: RandomStream): Account {
  const name = `user${random.between(10_000_000, 99_999_999)}`;
  return { name, email: `${name}@example.com`, password: 'Vq7!mZ2@kx9T' };
}

/** Returns a copy of a generated body in which the fields that identify a user are the account's. */
export function withAccount(value: unknown, account: Account, field = ''): unknown {
  if (value === fieldsOf(value)) {
    const fields = Object.entries(fieldsOf(value));
    return Object.fromEntries(fields.map(([name, each]) => [name, withAccount(each, account, name)]));
  }
  if (typeof value !== 'string') return value;
  if (passwordField.test(field)) return account.password;
  if (/mail|^identi(?:fier|ty)$/i.test(field)) return account.email;
  return /^(?:(?:user|nick)?_?name|user|login|handle)$/i.test(field) ? account.name : value;
}

/** Returns the strings in a JSON value, each with its path. */
function stringsIn(value: unknown, path = ''): { path: string; text: string }[] {
  if (typeof value === 'string') return [{ path, text: value }];
  return Object.entries(fieldsOf(value)).flatMap(([name, each]) => stringsIn(each, `${path}.${name}`));
}

/** Returns the first field of a JSON body that a pattern names, and that a header can carry. */
function findField(body: string, patterns: readonly RegExp[]): string | undefined {
  const fields = stringsIn(parseJson(body)).filter(
    ({ path, text }) => !otherToken.test(path) && /^[ -~]+$/.test(text),
  );
  return patterns.flatMap((pattern) => fields.filter(({ path }) => pattern.test(path)))[0]?.text;
}

/** The credentials of one run. */
export class Credentials {
  /** The account that was registered last. */
  account: Account | undefined;
  /** The text before the token in the `Authorization` header. */
  prefix = 'Bearer ';
  private token: string | undefined;
  private key: string | undefined;
  private readonly cookies = new Map<string, string>();

  /** Stores the credentials in the response to a registration or a login. Returns whether it had any. */
  learn(response: HttpResponse): boolean {
    const { body } = response;
    const [jwt] = /\beyJ[\w-]+\.[\w-]+\.[\w-]+/.exec(body) ?? [];
    const token = findField(body, tokenFields) ?? headerOf(response.headers, 'authorization') ?? jwt;
    const key = findField(body, keyFields);
    this.learnCookies(response);
    this.token = token?.replace(/^Bearer /, '') ?? this.token;
    this.key = key ?? this.key;
    return (token ?? key ?? headerOf(response.headers, 'set-cookie')) !== undefined;
  }

  /** Stores the API key that a request has created. Returns whether there is one. */
  learnKey({ body }: HttpResponse): boolean {
    const key = findField(body, keyFields);
    this.key = key ?? this.key;
    return key !== undefined;
  }

  learnCookies({ headers }: HttpResponse): void {
    for (const [header, text] of headers) {
      const [, name, value] = /^([^=;]+)=([^;]*)/.exec(text) ?? [];
      if (header.toLowerCase() !== 'set-cookie' || name === undefined) continue;
      if (value) this.cookies.set(name, value);
      else this.cookies.delete(name);
    }
  }

  /** Returns the request with the cookies, and with the credentials that its route's schemes ask for. */
  addTo(request: RouteRequest, { schemes = [] }: Route, prefix = this.prefix): RouteRequest {
    let { path } = request;
    const headers = { ...request.headers };
    const cookies = new Map(this.cookies);
    // Many documents do not declare the token that their operations need.
    for (const scheme of schemes.length > 0 ? schemes : [bearer]) {
      const name = scheme['type'] === 'apiKey' ? String(scheme['name']) : 'authorization';
      const value = /^authorization$/i.test(name)
        ? this.authorizationFor(scheme, prefix)
        : (this.key ?? this.token);
      if (value === undefined) continue;
      if (scheme['in'] === 'query')
        path += `${path.includes('?') ? '&' : '?'}${name}=${encodeURIComponent(value)}`;
      else if (scheme['in'] === 'cookie') cookies.set(name, cookies.get(name) ?? value);
      else headers[name.toLowerCase()] = value;
    }
    const pairs = [...cookies].map((pair) => pair.join('='));
    if (pairs.length > 0) headers['cookie'] = pairs.concat(headers['cookie'] ?? []).join('; ');
    return { ...request, path, headers };
  }

  private authorizationFor({ type, scheme = type }: Fields, prefix: string): string | undefined {
    const { account } = this;
    if (/^basic$/i.test(String(scheme)))
      return account && `Basic ${btoa(`${account.name}:${account.password}`)}`;
    const token = this.token ?? this.key;
    return token && prefix + token;
  }
}
