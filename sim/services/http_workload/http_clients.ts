/**
 * The clients of `httpWorkload` in one run. They know nothing of the application, so they learn what it can
 * do before any fault, and demand only that afterwards:
 *
 *     setup         c1 requests each route from each machine, and notes those that are served
 *     workload      every client requests random routes, and leaves slow requests open
 *     recovery      the runner repeats each served route, until it is served again (served_again.ts)
 *     report        the requests that are still open get until their deadline
 *
 * No status is wrong while faults are active.
 */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import type { HttpTarget } from '../../run/machines/http_exchange.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import type { OperationWait, PendingOperation, WorkloadPhase } from '../../run/workload/clients.ts';
import type { ProgramClient, WorkloadContext, WorkloadRuntime } from '../../run/workload/workload_program.ts';
import type { World } from '../../run/world/world.ts';
import type { RandomStream } from '../../world/random.ts';
import { HttpVerdict, type SentRequest } from './http_verdict.ts';
import { KnownIds } from './known_ids.ts';
import { OpenRequest, type Outcome } from './open_request.ts';
import { nameOf, type Route, type RouteRequest } from './routes.ts';

/** The server, and what to request from it. */
export interface HttpPlan {
  /** Its `path` is the base path, without a slash at the end. */
  readonly target: HttpTarget;
  readonly headers: Readonly<Record<string, string>>;
  readonly routes: readonly Route[];
}

/** A generator that yields functions, each of which calls back when its wait is over. */
type Steps<Result = void> = Generator<(resume: () => void) => void, Result, void>;

/** One client in one phase. */
interface Caller {
  readonly host: ProcessHost;
  readonly client: ProgramClient;
  /** Completes its operations that are pending. Their connections stay open. */
  readonly pending: Set<PendingOperation['complete']>;
}

/** A request that has yet to be sent. */
interface RouteOperation extends OperationWait {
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

const isRead = ({ method }: Route): boolean => method === 'GET' || method === 'HEAD';
const statusOf = (outcome: Outcome | null | undefined): number =>
  typeof outcome?.status === 'number' ? outcome.status : Infinity;

function inOrder(routes: Iterable<Route>): Route[] {
  const rankOf = ({ method, template }: Route): number =>
    100 * methodOrder.indexOf(method) + template.split('{').length;
  return [...routes].sort((a, b) => rankOf(a) - rankOf(b));
}

/** Runs `httpWorkload` in one run. */
export class HttpClients implements WorkloadRuntime {
  readonly checksOwnPhases = true;
  private readonly world: World;
  private readonly random: RandomStream;
  private readonly plan: HttpPlan;
  private readonly servers: readonly number[];
  private readonly verdict: HttpVerdict;
  private readonly ids = new KnownIds();
  /** The routes that must be served again after the faults. */
  private readonly served = new Set<Route>();
  /** The requests that have no outcome yet, oldest first. */
  private readonly open = new Set<SentRequest>();
  private hasResponse = false;

  constructor({ world, recovery }: WorkloadContext, plan: HttpPlan) {
    this.world = world;
    this.random = world.workloadRandom.fork('http/repeats');
    this.plan = plan;
    this.servers = world.dns.resolve(plan.target.name);
    this.verdict = new HttpVerdict(world, plan.target, recovery);
  }

  run(host: ProcessHost, phase: WorkloadPhase, client: ProgramClient): () => void {
    const caller: Caller = { host, client, pending: new Set() };
    const random = host.forkRandom().fork(`http/${phase}`);
    const steps = phase === 'finalReads' ? [].values() : this[phase](caller, random);
    const proceed = (): void => {
      const { done, value: wait } = steps.next();
      if (done !== true) return wait(proceed);
      for (const complete of caller.pending) complete({ status: 'unknown' });
      client.finish();
    };
    host.post(proceed);
    return () => undefined;
  }

  report(): void {
    this.verdict.conclude(this.open);
  }

  dispose(): void {
    // It holds nothing outside the simulation.
  }

  private get nowNs(): number {
    return this.world.scheduler.nowNs;
  }

  // --- The phases

  private *setup(caller: Caller, random: RandomStream): Steps {
    const { plan, served } = this;
    const startNs = this.nowNs;
    const [fixed, generated] = [true, false].map((isFixed) =>
      plan.routes.filter(({ serverPath }) => (serverPath === undefined) === isFixed),
    ) as [Route[], Route[]];
    const routes = [...fixed, ...inOrder(random.shuffle(generated).slice(0, setupRoutesMax))];
    let last: SentRequest | undefined;
    // A service without `ready` may not listen yet.
    while (!this.hasResponse && this.nowNs < startNs + firstResponseNs) {
      for (const route of routes) {
        if (this.nowNs > startNs + (this.hasResponse ? setupNsMax : firstResponseNs)) break;
        const request = route.draw(random, this.ids);
        const [server, ...others] = random.shuffle([...this.servers]) as [number, ...number[]];
        last = yield* this.send(caller, route, request, server, patienceMs.other);
        if (last?.outcome?.status === 'refused') break;
        const status = statusOf(last?.outcome);
        this.verdict.noteBaseline(route, status);
        if (isRead(route) && status < 500) served.add(route);
        // Many servers reject a duplicate with 500. Such a route may fail at any later time without a fault.
        if (!isRead(route) && status < 300) {
          const again = yield* this.send(caller, route, request, server, patienceMs.other);
          if (statusOf(again?.outcome) < 500) served.add(route);
        }
        for (const other of served.has(route) ? others : [])
          yield* this.send(caller, route, request, other, patienceMs.other);
      }
      if (!this.hasResponse) yield (resume) => caller.client.sleep(pauseMs[1], resume);
    }
    if (!this.hasResponse) this.verdict.reportNoResponse(last, firstResponseNs);
  }

  private *workload(caller: Caller, streams: RandomStream): Steps {
    this.verdict.noteWorkloadStart();
    const weighted = this.plan.routes.flatMap((route) =>
      route.method === 'DELETE' ? [route] : [route, route, route],
    );
    for (let count = 0; ; count++) {
      // A stream for each request, so that the shrinker can remove one without changing the others.
      const random = streams.fork(String(count));
      const [route, server] = [random.pick(weighted), random.pick(this.servers)];
      // A server that does not recover would otherwise get thousands of requests before its deadline.
      const sleepMs =
        random.between(...pauseMs) + Math.max(0, this.nowNs - this.world.healedNs) / nsPerMs / 20;
      const sent = yield* this.send(caller, route, route.draw(random, this.ids), server, patienceMs.workload);
      if (isRead(route) && statusOf(sent?.outcome) < 300) this.served.add(route);
      yield (resume) => caller.client.sleep(sleepMs, resume);
    }
  }

  // --- One request

  /** Sends a request, and waits up to `waitMs` for its end. Returns nothing if the shrinker removed it. */
  private *send(
    { host, client, pending }: Caller,
    route: Route,
    request: RouteRequest,
    server: number,
    waitMs: number,
  ): Steps<SentRequest | undefined> {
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
    return sent;
  }

  private operationOf(route: Route, request: RouteRequest, server: number, waitMs: number): RouteOperation {
    const { target } = this.plan;
    const { method } = route;
    const { body } = request;
    const path = (target.path || (route.serverPath ?? '')) + request.path;
    const outgoing = { ...target, method, path, body, headers: { ...request.headers, ...this.plan.headers } };
    const open: RouteOperation['open'] = (host, complete) => {
      const connection = new OpenRequest(host, server, outgoing, (outcome) => {
        own.outcome = outcome;
        this.open.delete(own);
        this.record(route, request, outcome, complete);
      });
      const own: SentRequest = { route, path, connection, outcome: null };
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
      input: {
        method,
        url: `http://${target.name}:${target.port}${path}`,
        ...(body !== undefined && { body }),
      },
      options: { timeoutMs: operationTimeoutMs },
      server,
      route: {
        name: nameOf(route),
        isRepeatable: () => this.served.has(route),
        mayUseUpQuota: !isRead(route),
      },
      repeat: (to) =>
        this.operationOf(
          route,
          route.draw(this.random, this.ids),
          to || this.random.pick(this.servers),
          patienceMs.other,
        ),
      open,
      send: (host, { event, complete }) => host.post(() => open(host, complete), 0, event),
    };
  }

  private record(
    route: Route,
    request: RouteRequest,
    outcome: Outcome,
    complete: PendingOperation['complete'],
  ): void {
    if ('reason' in outcome) return complete({ status: outcome.status }, outcome.reason);
    const { status, body, location } = outcome;
    this.hasResponse = true;
    this.verdict.noteStatus(route, status);
    if (status < 300) request.onSuccess?.(body, location);
    complete({ status: 'ok', response: { status, body } });
  }
}
