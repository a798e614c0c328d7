/** The properties of `httpWorkload`, with their violations and warnings. */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { type FaultAction, isAnnotation } from '../../faults/schedule.ts';
import type { HttpTarget } from '../../run/machines/http_exchange.ts';
import { ProcessMachine } from '../../run/machines/process_machine.ts';
import { explainNoListener } from '../../run/verdict/operation_kinds.ts';
import { readiness } from '../../run/verdict/root_cause.ts';
import { setupCompletes } from '../../run/workload/workload_phases.ts';
import { tcpOf } from '../../run/world/tcp_bridge.ts';
import type { World } from '../../run/world/world.ts';
import { argument, Kind } from '../../trace/kinds.ts';
import { eventsOfKind } from '../../trace/trace.ts';
import type { Property } from '../../trace/violation.ts';
import type { OpenRequest, Outcome } from './open_request.ts';
import { nameOf, type Route } from './routes.ts';

/** A request that a client has started. */
export interface SentRequest {
  readonly route: Route;
  /** The whole path, with its query. */
  readonly path: string;
  readonly connection: OpenRequest;
  /** Null while it is open. */
  outcome: Outcome | null;
}

const noHang: Property = {
  id: 'http/no-hang',
  guarantee:
    'Once all faults have ended, the server responds to every request that reached it, or closes its connection (liveness).',
};

const servesAgain: Property = {
  id: 'http/serves-again',
  guarantee:
    'Once all faults have ended, every route that was served before gets a status below 500 again (liveness).',
};

const bodyCharsMax = 120;
const databases = ['postgres', 'redis', 'etcd'];

/** Collects what the clients of one run observe, and reports it. */
export class HttpVerdict {
  private readonly world: World;
  private readonly target: HttpTarget;
  private readonly deadlineMs: () => number;
  private readonly statuses = new Set<number>();
  /** The routes that have had a response. */
  private readonly responsive = new Set<Route>();
  /** The attempts at the route that was not served again. */
  private unserved: readonly SentRequest[] = [];
  /** For each route that has failed since its last success, the trace's length at the first failure. */
  private readonly failingSince = new Map<Route, number>();
  private hasRecovered = false;
  /** The first trace event after the setup. */
  private firstEvent: number | undefined;

  constructor(world: World, target: HttpTarget, deadlineMs: () => number) {
    this.world = world;
    this.target = target;
    this.deadlineMs = deadlineMs;
  }

  noteStatus(route: Route, status: number): void {
    this.responsive.add(route);
    if (status < 300) this.failingSince.delete(route);
    else if (status >= 500 && !this.failingSince.has(route))
      this.failingSince.set(route, this.world.trace.length);
    if (this.world.healedNs === Infinity) this.statuses.add(status);
  }

  /** Warns about a path of the user's that fails before any fault. */
  noteBaseline(route: Route, status: number): void {
    if (route.serverPath !== undefined || status < 400 || status === Infinity) return;
    this.world.warn(
      msg(
        'http/failing-path',
        'httpWorkload: {route} had the status {status} before any fault, so it tests little. Pass `paths` that succeed, `headers` with credentials, or `openApi`, or add its data in the `setup` of the database.',
        { route: nameOf(route), status },
      ),
    );
  }

  /** Warns if a write fails for a reason other than the faults: the workload's own data may fill a quota. */
  excusesWrite(route: Route, attempts: readonly SentRequest[]): boolean {
    const { trace } = this.world;
    const { outcome } = attempts.findLast((each) => typeof each.outcome?.status === 'number') ?? {};
    const since = this.failingSince.get(route);
    if (outcome === undefined || since === undefined) return false;
    const isAfterFault = [...eventsOfKind(trace, 'fault')].some(
      (event) =>
        event < since &&
        !isAnnotation(JSON.parse(trace.text(event, argument('fault', 'text'))) as FaultAction),
    );
    if (isAfterFault && outcome?.status !== 507) return false;
    this.world.warn(
      msg(
        'http/failing-write',
        'httpWorkload: the recovery of {route} was not checked, because the faults did not cause its failure: {outcome}',
        { route: nameOf(route), outcome: describeOutcome(outcome) },
      ),
    );
    return true;
  }

  noteUnserved(attempts: readonly SentRequest[]): void {
    this.unserved = attempts;
  }

  /** Reports a setup in which no request got a response. */
  reportNoResponse(last: SentRequest | undefined, withinNs: number): void {
    const { world, target } = this;
    const url = `http://${target.name}:${target.port}`;
    const reason = explainNoListener(world, { method: 'GET', url });
    world.report(
      setupCompletes,
      msg('http/no-response', '{url} did not respond within {seconds} s, before any fault: {reason}', {
        url,
        seconds: withinNs / nsPerSecond,
        reason: reason ?? describeOutcome(last?.outcome ?? null),
      }),
      {
        details:
          reason === undefined
            ? []
            : [
                msg(
                  'http/no-listener-hint',
                  'Correct the port of httpWorkload(), let the server listen on 0.0.0.0, or give it `ready` if it boots slowly.',
                ),
              ],
      },
    );
  }

  /** Returns whether the served routes need a check. They do not if the server is known to be stuck. */
  startFinalReads(servedCount: number): boolean {
    const { world } = this;
    this.hasRecovered = !world.violations.some(({ id }) => id === readiness.id);
    if (!this.hasRecovered || servedCount === 0) return false;
    if (world.violations.some(({ id }) => id === 'workload/progress')) return false;
    world.declare(servesAgain);
    return true;
  }

  /** Runs the world until the open requests have ended or missed their deadline, and reports the results. */
  conclude(open: ReadonlySet<SentRequest>): void {
    if (!this.hasRecovered) return;
    const { world } = this;
    world.declare(noHang);
    const reported = new Set<Route | null>();
    for (let hung; (hung = this.awaitHung(open, reported)).length > 0;) {
      reported.add(this.suspectOf(hung[0] as SentRequest));
      if (!this.excusesDownPeers()) this.reportHang(hung);
    }
    const failed = this.unserved.findLast(({ outcome }) => typeof outcome?.status === 'number');
    // Attempts without any response only repeat a hang that was reported.
    const last = failed ?? (reported.has(null) ? undefined : this.unserved.at(-1));
    if (last !== undefined && !this.excusesDownPeers()) this.reportUnserved(last);
    this.warnOfIdleDatabases();
    const isWarned = [...world.warnings.values()].some(({ messageId }) => messageId === 'http/failing-path');
    if (!isWarned && [...this.statuses].every((status) => status >= 400))
      world.warn(
        msg(
          'http/no-success',
          'httpWorkload: no request succeeded, so the run tested little. The statuses were {statuses}. Check the base path, or pass `headers` with credentials.',
          { statuses: [...this.statuses].sort((a, b) => a - b) },
        ),
      );
  }

  /** Call it when the faults begin. */
  noteWorkloadStart(): void {
    this.firstEvent ??= this.world.trace.length;
  }

  /** A health check passes under any fault of the database, because it never calls it. */
  private warnOfIdleDatabases(): void {
    const { world, target, firstEvent = world.trace.length } = this;
    const { trace, lanes } = world;
    const own = world.dns.resolve(target.name);
    const idle = new Set(
      lanes.flatMap(({ service = '', group }) => (databases.includes(service) ? (group ?? []) : [])),
    );
    for (let event = firstEvent; event < trace.length && idle.size > 0; event++) {
      const isSent = trace.kinds[event] === Kind.send && own.includes(trace.lanes[event] as number);
      if (isSent && (trace.timesNs[event] as number) < world.healedNs)
        idle.delete(lanes[trace.arg(event, 0)]?.group ?? '');
    }
    // Under some faults, a server rightly calls only a part of them.
    if (
      idle.size > 0 &&
      lanes.every(({ service = '', group = '' }) => !databases.includes(service) || idle.has(group))
    )
      world.warn(
        msg(
          'http/idle-databases',
          'httpWorkload: {server} sent nothing to {databases} during the workload, so its use of them was not tested. Pass `paths` that read data, `headers` with credentials, or `openApi`.',
          { server: target.name, databases: [...idle] },
        ),
      );
  }

  /** Returns the requests that still wait for the server when the oldest of them misses its deadline. */
  private awaitHung(open: ReadonlySet<SentRequest>, reported: ReadonlySet<Route | null>): SentRequest[] {
    const { world } = this;
    for (;;) {
      const waiting = [...open].filter(
        (each) =>
          each.route.isEventStream !== true &&
          each.connection.awaitsServer &&
          !reported.has(this.suspectOf(each)),
      );
      const oldest = waiting[0]?.connection;
      if (oldest === undefined) return [];
      // The deadline can grow meanwhile, because the server may set a longer timeout.
      const dueNs = Math.max(world.healedNs, oldest.startedNs) + this.deadlineMs() * nsPerMs;
      if (world.scheduler.nowNs >= dueNs) return waiting;
      world.run(Math.min(dueNs, world.scheduler.nowNs + nsPerSecond));
    }
  }

  /**
   * Returns a hung request's route if that has never responded. Otherwise the request only happened to meet a
   * fault, and the same bug hits another route in the next seed.
   */
  private suspectOf({ route }: SentRequest): Route | null {
    return this.responsive.has(route) ? null : route;
  }

  /** Warns if other servers have exited for good, because the server may not work without them. */
  private excusesDownPeers(): boolean {
    const { world } = this;
    const own = world.dns.resolve(this.target.name);
    const servers = new Set([...tcpOf(world).everBound.values()].map(({ machine }) => machine));
    const peers = [...servers].flatMap((number) => {
      const machine = world.endpoints[number];
      const isDown = machine instanceof ProcessMachine && machine.isFinished && !own.includes(number);
      return isDown ? world.nameOf(number) : [];
    });
    if (peers.length > 0)
      world.warn(
        msg(
          'http/peer-down',
          'httpWorkload: the recovery of {server} was not checked, because {peers} stayed down after the faults.',
          { server: this.target.name, peers },
        ),
      );
    return peers.length > 0;
  }

  private reportHang(hung: readonly SentRequest[]): void {
    const { world } = this;
    const oldest = hung[0] as SentRequest;
    const { route, path, connection } = oldest;
    const fields = {
      machine: world.nameOf(connection.server),
      request: `${route.method} ${path}`,
      clients: [connection.host.name],
      sentNs: connection.startedNs,
      seconds: Math.floor((world.scheduler.nowNs - world.healedNs) / nsPerSecond),
    };
    world.report(
      noHang,
      connection.hasHead
        ? msg(
            'http/unfinished',
            '{machine} had not finished its response to {request}, which {clients} sent at {sentNs}, {seconds} s after all faults had ended',
            fields,
          )
        : msg(
            'http/hang',
            '{machine} had not responded to {request}, which {clients} sent at {sentNs}, {seconds} s after all faults had ended',
            fields,
          ),
      {
        cause: this.suspectOf(oldest) === null ? { service: this.target.name } : { route: nameOf(route) },
        evidence: [connection.event],
        details: [
          msg('http/connection-alive', "The client's connection works, and both ends keep it open."),
          ...(hung.length === 1
            ? []
            : [
                msg('http/also-waiting', 'Later requests that also wait: {count}.', {
                  count: hung.length - 1,
                }),
              ]),
          ...world.timeouts.describeAllowance(),
        ],
      },
    );
  }

  private reportUnserved({ route, connection, outcome }: SentRequest): void {
    const { world, unserved } = this;
    const machine = world.nameOf(connection.server);
    const statuses = unserved.map((each) => each.outcome?.status);
    // A slow response may have arrived since the last attempt.
    if (statuses.some((status) => typeof status === 'number' && status < 500 && status !== 429)) return;
    if (statuses.includes(429))
      return world.warn(
        msg(
          'http/rate-limited',
          'httpWorkload: the recovery of {server} was not checked, because it limits the rate of requests (status 429). Raise its limit for the test.',
          { server: this.target.name },
        ),
      );
    const line = world.logs.lines.findLast((each) => each.machine === machine && /^[^\s}]/.test(each.text));
    world.report(
      servesAgain,
      msg(
        'http/not-served',
        '{machine} still failed {route} {seconds} s after all faults had ended, although it had served it before: {outcome}',
        {
          machine,
          route: nameOf(route),
          seconds: Math.floor((connection.startedNs - world.healedNs) / nsPerSecond),
          outcome: describeOutcome(outcome),
        },
      ),
      {
        cause: { route: nameOf(route) },
        evidence: [connection.event],
        details: [
          msg('http/attempts', 'All {count} attempts after the recovery failed.', { count: unserved.length }),
          ...(line === undefined
            ? []
            : [
                msg('scenario/log-line', 'at {atNs}  {machine}: {text}', {
                  atNs: line.atNs,
                  machine,
                  text: line.text,
                }),
              ]),
          ...world.timeouts.describeAllowance(),
        ],
      },
    );
  }
}

function describeOutcome(outcome: Outcome | null): StructuredMessage {
  if (outcome === null) return msg('http/outcome-open', 'the last request got no response');
  if ('reason' in outcome)
    return msg('http/outcome-error', 'the last request failed ({reason})', { reason: outcome.reason });
  return msg('http/outcome-status', 'the last response was {response}', {
    response: `${outcome.status} ${outcome.body.replaceAll(/\s+/g, ' ').slice(0, bodyCharsMax)}`.trim(),
  });
}
