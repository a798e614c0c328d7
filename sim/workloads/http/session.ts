/**
 * Logs the workload in. A document does not say which operations do that, so their names only make them
 * candidates, and the responses decide:
 *
 *     POST /register { email, password }    201              the account exists
 *     POST /login    { email, password }    200 { token }    later requests carry the token
 *     POST /api-keys                        201 { key }      and the key, where the document asks for one
 *     GET /notes                            401              log in again, and repeat the request
 *
 * All clients share one account, so that they meet on the same rows.
 */
import type { RandomStream } from '../../world/random.ts';
import { type Account, Credentials, drawAccount, passwordField, withAccount } from './credentials.ts';
import type { KnownIds } from './known_ids.ts';
import type { HttpResponse } from './open_request.ts';
import type { Route, RouteRequest } from './routes.ts';

/** A generator that yields functions, each of which calls back when its wait is over. */
export type Steps<Result = void> = Generator<(resume: () => void) => void, Result, void>;

/** Sends a request as it is. Returns its response, if one arrives in time. */
export type Send = (route: Route, request: RouteRequest) => Steps<HttpResponse | undefined>;

/** A request with its response. */
interface Exchange {
  readonly route: Route;
  readonly request: RouteRequest;
  readonly response: HttpResponse;
}

const registrationPath = /\b(?:regist(?:er|rations?)|sign[_-]?up)\b/i;
const loginPath = /\b(?:log|sign)[_-]?in\b|\b(?:sessions?|tokens?|auth|authenticat(?:e|ion))\/?$/i;
const logoutPath = /\b(?:log|sign)[_-]?(?:out|off)/i;
const keyPath = /\b(?:api_?)?keys?\/?$/i;
const accountPath = /\/(?:me|users?|accounts?|profile)(?:\/\{[^/]*)?\/?$/i;
const credentialHeader = /auth|cookie|token|key$/;
const unauthorized = 401;
/** A server may have rules that its document lacks, so another generated body may succeed. */
const triesMax = 3;
/** A scheme of the type `apiKey` names its header, but not the text before the token. */
const prefixes = ['Bearer ', 'Token ', ''];

const hasField = ({ bodyFields = [] }: Route, names: RegExp): boolean =>
  bodyFields.some((name) => names.test(name));
const hasPassword = (route: Route): boolean => hasField(route, passwordField);

/** The login of one run. */
export class Session {
  /** The first rejection of each route that was tried for a login. */
  readonly rejections = new Map<Route, HttpResponse>();
  isLoggedIn = false;
  private readonly ids: KnownIds;
  private readonly credentials = new Credentials();
  private readonly registrations: readonly Route[];
  private readonly logins: readonly Route[];
  private readonly keyRoutes: readonly Route[];
  /** The login that succeeded last. */
  private login: Exchange | undefined;
  /** The routes that have succeeded, and the others for which a new login did not help. */
  private readonly permitted = new Set<Route>();
  private readonly denied = new Set<Route>();

  constructor(routes: readonly Route[], ids: KnownIds) {
    const posts = routes.filter(({ method, template }) => method === 'POST' && !template.includes('{'));
    const matching = (path: RegExp): Route[] => {
      const all = posts.filter(({ template }) => path.test(template));
      // The others then belong to identity providers, or refresh a token.
      return all.some(hasPassword) ? all.filter(hasPassword) : all;
    };
    const hasSchemes = routes.some(({ schemes = [] }) => schemes.length > 0);
    this.ids = ids;
    this.logins = matching(loginPath);
    this.registrations = [
      ...matching(registrationPath),
      ...matching(accountPath).filter((route) => hasSchemes || hasPassword(route)),
    ];
    this.keyRoutes = hasSchemes ? matching(keyPath) : [];
  }

  /**
   * Whether a route may end the session or delete its account, after which little else would succeed.
   * Credentials in the user's `headers` cannot be renewed, so a new password may end them too.
   */
  isEndedBy(route: Route, headers: Readonly<Record<string, string>>): boolean {
    const { method, template } = route;
    const hasGivenCredentials = Object.keys(headers).some((name) => credentialHeader.test(name));
    if (logoutPath.test(template) || (method === 'DELETE' && accountPath.test(template)))
      return this.isLoggedIn || hasGivenCredentials;
    const editsAccount = accountPath.test(template) || passwordField.test(template);
    return hasGivenCredentials && editsAccount && hasPassword(route) && !this.isEntry(route);
  }

  /** Whether a route registers or logs in. */
  isEntry(route: Route): boolean {
    return route === this.login?.route || this.registrations.includes(route);
  }

  /** Generates a request. Wrong passwords could lock the account, so a login is always the right one. */
  draw(route: Route, random: RandomStream): RouteRequest {
    if (route === this.login?.route) return this.login.request;
    if (this.registrations.includes(route)) return this.drawFor(drawAccount(random), route, random, false);
    // Another address or password in the user's own profile would make the next login fail.
    const { template } = route;
    const editsAccount = !template.includes('{') && (accountPath.test(template) || hasPassword(route));
    return this.drawFor(editsAccount ? this.credentials.account : undefined, route, random, false);
  }

  /** Gets new credentials. It registers only if it has no account that the server still accepts. */
  *logIn(send: Send, random: RandomStream): Steps {
    const { login, credentials } = this;
    const response = login && (yield* send(login.route, login.request));
    const hasMetFault = login !== undefined && (response === undefined || response.status >= 500);
    if (hasMetFault) return;
    if (response !== undefined && response.status < 400) credentials.learn(response);
    else yield* this.openAccount(send, random);
    const sendAsUser: Send = (route, request) => send(route, credentials.addTo(request, route));
    const created = yield* this.findSuccess(sendAsUser, this.keyRoutes, undefined, random);
    if (created !== undefined && credentials.learnKey(created.response)) this.isLoggedIn = true;
  }

  /** Sends a request with the credentials. After a 401, it logs in and sends the request again. */
  *request(send: Send, route: Route, request: RouteRequest, random: RandomStream): ReturnType<Send> {
    const { credentials, permitted, denied } = this;
    const attempt = (): ReturnType<Send> => send(route, credentials.addTo(request, route));
    let response = yield* attempt();
    if (
      response?.status === unauthorized &&
      this.isLoggedIn &&
      (permitted.has(route) || !denied.has(route))
    ) {
      yield* this.logIn(send, random);
      response = yield* attempt();
      const isFormatOpen = !permitted.has(route) && route.schemes?.some(({ type }) => type === 'apiKey');
      if (response?.status === unauthorized && isFormatOpen === true)
        response = (yield* this.tryOtherPrefixes(send, route, request)) ?? response;
      if (response?.status === unauthorized) denied.add(route);
    }
    if (response === undefined || response.status >= 400) return response;
    permitted.add(route);
    if (route === this.login?.route) credentials.learn(response);
    // The cookie of another registration would switch to that account.
    else if (this.isLoggedIn && !this.isEntry(route)) credentials.learnCookies(response);
    return response;
  }

  /** Keeps the first prefix of the token that the server accepts, and returns that response. */
  private *tryOtherPrefixes(send: Send, route: Route, request: RouteRequest): ReturnType<Send> {
    const { credentials } = this;
    for (const prefix of prefixes.filter((each) => each !== credentials.prefix)) {
      const response = yield* send(route, credentials.addTo(request, route, prefix));
      if (response === undefined || response.status === unauthorized || response.status >= 500) continue;
      credentials.prefix = prefix;
      return response;
    }
    return undefined;
  }

  private *openAccount(send: Send, random: RandomStream): Steps {
    const { credentials } = this;
    const account = drawAccount(random);
    const registration = yield* this.findSuccess(send, this.registrations, account, random);
    let login: Exchange | undefined;
    if (registration !== undefined) {
      // A login's `username` is the address, unless the registration had a name that the server accepts.
      const byEmail = { ...account, name: account.email };
      const isKnownByEmail =
        hasField(registration.route, /mail/i) && !hasField(registration.route, /^user_?name$/i);
      credentials.account = isKnownByEmail ? byEmail : account;
      if (credentials.learn(registration.response)) this.isLoggedIn = true;
      for (const each of [account, byEmail])
        login ??= yield* this.findSuccess(send, this.logins, each, random);
    }
    // The document's example may be an account that the database is seeded with.
    login ??= yield* this.findSuccess(send, this.logins, undefined, random);
    if (login === undefined || !credentials.learn(login.response)) return;
    this.login = login;
    this.isLoggedIn = true;
  }

  /** Requests the routes until one succeeds. */
  private *findSuccess(
    send: Send,
    routes: readonly Route[],
    account: Account | undefined,
    random: RandomStream,
  ): Steps<Exchange | undefined> {
    for (const route of routes)
      for (let tries = 0; tries < triesMax; tries++) {
        const request = this.drawFor(account, route, random, tries === 0);
        const response = yield* send(route, request);
        if (response === undefined) break;
        if (response.status < 400) return { route, request, response };
        if (!this.rejections.has(route)) this.rejections.set(route, response);
        if (!isInvalid(response)) break;
      }
    return undefined;
  }

  private drawFor(
    account: Account | undefined,
    route: Route,
    random: RandomStream,
    isTypical: boolean,
  ): RouteRequest {
    return route.draw(random, this.ids, {
      isTypical,
      editBody: account && ((body) => withAccount(body, account)),
    });
  }
}

/** Whether the server's validation has rejected a request. */
export const isInvalid = (response?: HttpResponse): boolean =>
  response?.status === 400 || response?.status === 422;
