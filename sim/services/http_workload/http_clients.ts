/**
 * The clients of `httpWorkload` in one run. They know nothing of the application, so they learn what it can
 * do before any fault, and demand only that afterwards:
 *
 *     setup         c1 requests each route, and notes those that are served
 *     workload      every client requests random routes, and leaves slow requests open
 *     final reads   c1 retries each served route on each machine, until its status is below 500
 *     report        the requests that are still open get until their deadline
 *
 * No status is wrong while faults are active. The shrinker removes only operations of the workload, so it
 * cannot produce a violation by removing the request that would have succeeded.
 */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import type { HttpTarget } from '../../run/machines/http_exchange.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import type { PendingOperation, WorkloadPhase } from '../../run/workload/clients.ts';
import type { ProgramClient, WorkloadContext, WorkloadRuntime } from '../../run/workload/workload_program.ts';
import type { World } from '../../run/world/world.ts';
import type { RandomStream } from '../../world/random.ts';
import { HttpVerdict, type SentRequest } from './http_verdict.ts';
import { KnownIds } from './known_ids.ts';
import { OpenRequest, type Outcome } from './open_request.ts';
import type { Route, RouteRequest } from './routes.ts';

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
/** Each dead connection in a correct server's pool may fail one request. */
const attemptsMin = 24;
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
  private readonly deadlineMs: () => number;
  private readonly plan: HttpPlan;
  private readonly servers: readonly number[];
  private readonly verdict: HttpVerdict;
  private readonly ids = new KnownIds();
  /** The routes that must be served again after the faults. */
  private readonly served = new Set<Route>();
  /** The requests that have no outcome yet, oldest first. */
  private readonly open = new Set<SentRequest>();
  private hasResponse = false;

  constructor({ world, livenessDeadlineMs }: WorkloadContext, plan: HttpPlan) {
    this.world = world;
    this.deadlineMs = livenessDeadlineMs;
    this.plan = plan;
    this.servers = world.dns.resolve(plan.target.name);
    this.verdict = new HttpVerdict(world, plan.target, livenessDeadlineMs);
  }

  run(host: ProcessHost, phase: WorkloadPhase, client: ProgramClient): () => void {
    const caller: Caller = { host, client, pending: new Set() };
    const random = host.forkRandom().fork(`http/${phase}`);
    const steps = this[phase](caller, random);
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
        last = yield* this.send(caller, route, request, random.pick(this.servers), patienceMs.other);
        if (last?.outcome?.status === 'refused') break;
        const status = statusOf(last?.outcome);
        this.verdict.noteBaseline(route, status);
        if (isRead(route) && status < 500) served.add(route);
        if (isRead(route) || status >= 300) continue;
        // Many servers reject a duplicate with 500. Such a route may fail at any later time without a fault.
        const again = yield* this.send(caller, route, request, random.pick(this.servers), patienceMs.other);
        if (statusOf(again?.outcome) < 500) served.add(route);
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
      const sleepMs = random.between(...pauseMs);
      const sent = yield* this.send(caller, route, route.draw(random, this.ids), server, patienceMs.workload);
      if (isRead(route) && statusOf(sent?.outcome) < 300) this.served.add(route);
      yield (resume) => caller.client.sleep(sleepMs, resume);
    }
  }

  private *finalReads(caller: Caller, random: RandomStream): Steps {
    if (caller.client.number !== 1 || !this.verdict.startFinalReads(this.served.size)) return;
    for (const route of inOrder(this.plan.routes.filter((each) => this.served.has(each))))
      for (const server of this.servers) if (!(yield* this.retry(caller, route, server, random))) return;
  }

  /** Requests a route until the server serves it. Returns whether it did before the deadline. */
  private *retry(caller: Caller, route: Route, server: number, random: RandomStream): Steps<boolean> {
    const startNs = this.nowNs;
    const attempts: SentRequest[] = [];
    // An earlier attempt counts too, because its response may take longer than the client waits.
    const isServed = ({ outcome }: SentRequest): boolean =>
      statusOf(outcome) < 500 && statusOf(outcome) !== 429;
    for (let delayMs = pauseMs[0]; ; delayMs *= 2) {
      const request = route.draw(random, this.ids);
      attempts.push((yield* this.send(caller, route, request, server, patienceMs.other)) as SentRequest);
      if (attempts.some(isServed)) return true;
      if (attempts.length >= attemptsMin && this.nowNs >= startNs + this.deadlineMs() * nsPerMs) break;
      yield (resume) => caller.client.sleep(Math.min(delayMs, this.deadlineMs() / attemptsMin), resume);
    }
    if (!isRead(route) && this.verdict.excusesWrite(route, attempts)) return true;
    this.verdict.noteUnserved(attempts);
    return false;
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
    const { target } = this.plan;
    const { method } = route;
    const { body } = request;
    const path = (target.path || (route.serverPath ?? '')) + request.path;
    const input = {
      method,
      url: `http://${target.name}:${target.port}${path}`,
      ...(body !== undefined && { body }),
    };
    const outgoing = { ...target, method, path, body, headers: { ...request.headers, ...this.plan.headers } };
    let sent: SentRequest | undefined;
    yield (resume) => {
      let isWaiting = true;
      const goOn = (): void => {
        if (isWaiting) host.post(resume);
        isWaiting = false;
      };
      const start = (complete: PendingOperation['complete']): void => {
        const connection = new OpenRequest(host, server, outgoing, (outcome) => {
          own.outcome = outcome;
          this.open.delete(own);
          pending.delete(complete);
          this.record(route, request, outcome, complete);
        });
        const own: SentRequest = (sent = { route, path, connection, outcome: null });
        this.open.add(own);
        pending.add(complete);
        host.post(() => {
          const others = [...this.open].filter((each) => each.connection.host === host);
          // The oldest requests are the likeliest to hang.
          if (others.indexOf(own) >= openMax) connection.abandon(`no response within ${waitMs / 1000} s`);
          goOn();
        }, waitMs * nsPerMs);
      };
      client.operation(input, { timeoutMs: operationTimeoutMs }, start, goOn);
    };
    return sent;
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
