/**
 * The clients of `httpWorkload` in one run. They know nothing of the application, so only the baseline says
 * how well each route must do after the faults:
 *
 *     setup         c1 logs in, and requests each route once
 *     workload      every client requests random routes, and leaves slow requests open
 *     afterwards    the requests that are still open get until their deadline
 *
 * No status is wrong while faults are active.
 */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { UsageError } from '../../base/input.ts';
import { headerOf } from '../../protocols/hpack.ts';
import type { HttpTarget } from '../../run/machines/http_exchange.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import type { OperationWait, PendingOperation, WorkloadPhase } from '../../run/workload/clients.ts';
import type { ProgramClient, WorkloadContext, WorkloadRuntime } from '../../run/workload/workload_program.ts';
import type { World } from '../../run/world/world.ts';
import type { RandomStream } from '../../world/random.ts';
import { HttpVerdict } from './http_verdict.ts';
import { KnownIds } from './known_ids.ts';
import { type HttpResponse, OpenRequest, type Outcome } from './open_request.ts';
import { nameOf, type Route, routeOfPath, type RouteRequest, routesOfDocument } from './routes.ts';
import { isInvalid, type Send, Session, type Steps } from './session.ts';

/** The server, and what to request from it. */
export interface HttpPlan {
  /** Its `path` is the base path, without a slash at the end. */
  readonly target: HttpTarget;
  readonly headers: Readonly<Record<string, string>>;
  readonly routes: readonly Route[];
  /** The whole path at which the server has a document with further routes. */
  readonly documentPath: string | undefined;
}

/** One client in one phase. */
interface Caller {
  readonly host: ProcessHost;
  readonly client: ProgramClient;
  /** Completes its operations that are pending. Their connections stay open. */
  readonly pending: Set<PendingOperation['complete']>;
}

/** A request that a client has started. */
interface SentRequest {
  /** The input of its operation. */
  readonly input: unknown;
  readonly connection: OpenRequest;
  /** Null while it is open. */
  outcome: Outcome | null;
}

/** A request that has yet to be sent. */
interface RouteOperation extends Omit<OperationWait, 'send'> {
  readonly open: (host: ProcessHost, complete: PendingOperation['complete']) => SentRequest;
}

/** After this time the history has an unknown outcome for a request, although its connection stays open. */
const operationTimeoutMs = 30_000;
/** The time after which a client goes on without the response: in the workload, and in the other phases. */
const patienceMs = { workload: 2000, other: 5000 };
/** The open requests that a client keeps. Many more would use up the server's descriptors. */
const openMax = 6;
const pauseMs = [100, 400] as const;
const firstResponseNs = 30 * nsPerSecond;
const setupNsMax = 45 * nsPerSecond;
const setupRoutesMax = 40;
/** Rows are created before they are read, and deleted last. */
const methodOrder = ['POST', 'PUT', 'GET', 'HEAD', 'PATCH', 'DELETE'];

const isFixed = ({ serverPath }: Route): boolean => serverPath === undefined;
const statusOf = (response: HttpResponse | undefined): number => response?.status ?? Infinity;
const responseOf = (sent: SentRequest | undefined): HttpResponse | undefined =>
  sent?.outcome && 'body' in sent.outcome ? sent.outcome : undefined;

function runSteps(steps: Steps<unknown>, onEnd: () => void): void {
  const next = steps.next();
  if (next.done === true) onEnd();
  else next.value(() => runSteps(steps, onEnd));
}

function inOrder(routes: Iterable<Route>): Route[] {
  const rankOf = ({ method, template }: Route): number =>
    100 * methodOrder.indexOf(method) + template.split('{').length;
  return [...routes].sort((a, b) => rankOf(a) - rankOf(b));
}

/** Runs `httpWorkload` in one run. */
export class HttpClients implements WorkloadRuntime {
  readonly checksOwnPhases = true;
  private readonly world: World;
  private readonly plan: HttpPlan;
  private readonly settings: WorkloadContext['settings'];
  private readonly servers: readonly number[];
  private readonly verdict: HttpVerdict;
  private readonly ids = new KnownIds();
  /** The requests that have no outcome yet, oldest first. */
  private readonly open = new Set<SentRequest>();
  private readonly documentRoute: Route | undefined;
  private routes: readonly Route[];
  private session = new Session([], this.ids);
  private lastSent: SentRequest | undefined;
  private hasResponse = false;

  constructor({ world, settings }: WorkloadContext, plan: HttpPlan) {
    this.world = world;
    this.plan = plan;
    this.settings = settings;
    this.routes = plan.routes;
    this.documentRoute = plan.documentPath === undefined ? undefined : routeOfPath(plan.documentPath);
    this.servers = world.dns.resolve(plan.target.name);
    this.verdict = new HttpVerdict(world, plan.target);
  }

  run(host: ProcessHost, phase: WorkloadPhase, client: ProgramClient): () => void {
    const caller: Caller = { host, client, pending: new Set() };
    const random = host.forkRandom().fork(`http/${phase}`);
    const finish = (): void => {
      for (const complete of caller.pending) complete({ status: 'unknown' });
      client.finish();
    };
    host.post(() => (phase === 'finalReads' ? finish() : runSteps(this[phase](caller, random), finish)));
    return () => undefined;
  }

  dispose(): void {
    // It holds nothing outside the simulation.
  }

  private get nowNs(): number {
    return this.world.scheduler.nowNs;
  }

  // --- The phases

  private *setup(caller: Caller, random: RandomStream): Steps {
    const startNs = this.nowNs;
    // A service without `ready` may not listen yet.
    while (!this.hasResponse && this.nowNs < startNs + firstResponseNs) {
      const send = this.sender(caller, this.servers[0] as number, patienceMs.other);
      if (yield* this.fetchDocument(caller)) {
        this.session = new Session(this.routes, this.ids);
        yield* this.session.logIn(send, random.fork('login'));
        this.routes = this.routes.filter(
          (route) => isFixed(route) || !this.session.isEndedBy(route, this.plan.headers),
        );
        yield* this.tryRoutes(caller, random, startNs);
      }
      if (!this.hasResponse) yield (resume) => caller.client.sleep(pauseMs[1], resume);
    }
    if (!this.hasResponse) this.verdict.reportNoResponse(this.lastSent?.outcome ?? null, firstResponseNs);
  }

  /** Adds the routes of the document that the server has, if any. Returns whether all routes are known. */
  private *fetchDocument(caller: Caller): Steps<boolean> {
    const { documentRoute: route, plan } = this;
    if (route === undefined) return true;
    const send = this.sender(caller, this.servers[0] as number, operationTimeoutMs);
    const response = yield* send(route, { path: route.template });
    if (response === undefined) return false;
    const url = `http://${plan.target.name}:${plan.target.port}${route.template}`;
    try {
      this.routes = [
        ...plan.routes,
        ...routesOfDocument(url, `${url} (status ${response.status})`, response.body),
      ];
      return true;
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      this.verdict.reportBadDocument(error.message);
      return false;
    }
  }

  private *tryRoutes(caller: Caller, random: RandomStream, startNs: number): Steps {
    const { routes, session } = this;
    const generated = random.shuffle(routes.filter((route) => !isFixed(route))).slice(0, setupRoutesMax);
    const locked = new Set<Route>();
    let hasCredentials = false;
    for (const route of [...routes.filter(isFixed), ...inOrder(generated)]) {
      if (this.nowNs > startNs + (this.hasResponse ? setupNsMax : firstResponseNs)) break;
      const status = yield* this.tryRoute(caller, route, random);
      if (status === Infinity && this.lastSent?.outcome?.status === 'refused') break;
      if (isFixed(route) || session.rejections.has(route)) continue;
      // Those in `headers` work, even if some route is for other users.
      if (status < 300 && (route.schemes?.length ?? 0) > 0) hasCredentials = true;
      if (status === 401 && !this.isExempt(route)) locked.add(route);
    }
    if (!this.hasResponse) return;
    // Another seed tries other routes, and the advice must cover those too.
    const untried = routes.filter((route) => !generated.includes(route) && (route.schemes?.length ?? 0) > 0);
    const isLocked = locked.size > 0 && !hasCredentials && !session.isLoggedIn;
    this.verdict.noteLogin(isLocked ? [...locked, ...untried] : [], session.rejections);
  }

  /** Whether the scenario declares that the route of the last request need not succeed. */
  private isExempt(route: Route): boolean {
    return this.settings.operationKind?.(this.lastSent?.input, nameOf(route)) === null;
  }

  /** Requests a route, and returns its status. */
  private *tryRoute(caller: Caller, route: Route, random: RandomStream): Steps<number> {
    const { session } = this;
    let request = session.draw(route, random);
    const send = this.sender(caller, random.pick(this.servers), patienceMs.other);
    let response = yield* session.request(send, route, request, random);
    if (isInvalid(response) && !isFixed(route)) {
      request = route.draw(random, this.ids, { isTypical: true });
      response = yield* session.request(send, route, request, random);
    }
    return statusOf(response);
  }

  private *workload(caller: Caller, streams: RandomStream): Steps {
    const { routes, session } = this;
    if (routes.length === 0) return;
    // Rows should accumulate, and the hash of a password takes much CPU time.
    const weighted = routes.flatMap((route) =>
      route.method === 'DELETE' || session.isEntry(route) ? [route] : [route, route, route],
    );
    for (let count = 0; ; count++) {
      // A stream for each request, so that the shrinker can remove one without changing the others.
      const random = streams.fork(String(count));
      const [route, server] = [random.pick(weighted), random.pick(this.servers)];
      // A server that does not recover would otherwise get thousands of requests before its deadline.
      const sleepMs =
        random.between(...pauseMs) + Math.max(0, this.nowNs - this.world.healedNs) / nsPerMs / 20;
      const send = this.sender(caller, server, patienceMs.workload);
      yield* session.request(send, route, session.draw(route, random), random);
      yield (resume) => caller.client.sleep(sleepMs, resume);
    }
  }

  // --- One request

  private sender(caller: Caller, server: number, waitMs: number): Send {
    return (route, request) => this.send(caller, route, request, server, waitMs);
  }

  /** Sends a request, unless the shrinker has removed it, and waits up to `waitMs` for its response. */
  private *send(
    { host, client, pending }: Caller,
    route: Route,
    request: RouteRequest,
    server: number,
    waitMs: number,
  ): ReturnType<Send> {
    let sent: SentRequest | undefined;
    yield (resume) => {
      let isWaiting = true;
      const goOn = (): void => {
        if (isWaiting) host.post(resume);
        isWaiting = false;
      };
      const wait = this.operationOf(route, request, server, waitMs);
      const start = (complete: PendingOperation['complete']): void => {
        pending.add(complete);
        sent = wait.open(host, (...outcome) => (pending.delete(complete), complete(...outcome)));
        host.post(goOn, waitMs * nsPerMs);
      };
      client.operation(wait.input, wait.options, start, goOn, wait);
    };
    this.lastSent = sent;
    return responseOf(sent);
  }

  private operationOf(route: Route, request: RouteRequest, server: number, waitMs: number): RouteOperation {
    const { target } = this.plan;
    const { method } = route;
    const { body } = request;
    const basePath = route === this.documentRoute ? '' : target.path || (route.serverPath ?? '');
    const path = basePath + request.path;
    const accept = route.isEventStream === true && { accept: 'text/event-stream' };
    const headers = { ...accept, ...request.headers, ...this.plan.headers };
    const outgoing = { ...target, method, path, body, headers };
    const url = `http://${target.name}:${target.port}${path}`;
    const input = { method, url, ...(body !== undefined && { body }) };
    const open: RouteOperation['open'] = (host, complete) => {
      const connection = new OpenRequest(host, server, outgoing, (outcome) => {
        own.outcome = outcome;
        this.open.delete(own);
        this.record(request, outcome, complete);
      });
      const own: SentRequest = { input, connection, outcome: null };
      this.open.add(own);
      host.post(() => {
        const others = [...this.open].filter((each) => each.connection.host === host);
        // The oldest requests are the likeliest to hang.
        if (others.indexOf(own) >= openMax) connection.abandon(`no response within ${waitMs / 1000} s`);
      }, waitMs * nsPerMs);
      return own;
    };
    return {
      kind: 'operation',
      input,
      options: { timeoutMs: operationTimeoutMs },
      server,
      route: { name: nameOf(route), isGenerated: !isFixed(route) },
      open,
    };
  }

  private record(request: RouteRequest, outcome: Outcome, complete: PendingOperation['complete']): void {
    if ('reason' in outcome) return complete({ status: outcome.status }, outcome.reason);
    const { status, body } = outcome;
    this.hasResponse = true;
    if (status < 300) request.onSuccess?.(body, headerOf(outcome.headers, 'location'));
    complete({ status: 'ok', response: { status, body } });
  }
}
