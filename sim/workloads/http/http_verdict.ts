/** The properties of `httpWorkload`, with their violations and warnings. */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { groupBy } from '../../base/group_by.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import type { HttpTarget } from '../../run/machines/http_exchange.ts';
import type { LastingGoal, RecoveryGoals } from '../../run/recovery/goals.ts';
import { explainNoListener } from '../../run/activity/operation_kinds.ts';
import { setupCompletes } from '../../run/workload/workload_phases.ts';
import type { World } from '../../run/world/world.ts';
import type { Property } from '../../trace/violation.ts';
import type { OpenRequest, Outcome } from './open_request.ts';
import { nameOf, type Route } from './routes.ts';
import { about } from '../../trace/subject.ts';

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
  kind: 'liveness',
  guarantee:
    'Once all faults have ended, the server responds to every request that reached it, or closes its connection (liveness).',
};

const bodyCharsMax = 120;

/** Collects what the clients of one run observe, and reports it. */
export class HttpVerdict {
  private readonly world: World;
  private readonly target: HttpTarget;
  private readonly recovery: RecoveryGoals;
  /** The routes that have had a response. */
  private readonly responsive = new Set<Route>();

  constructor(world: World, target: HttpTarget, recovery: RecoveryGoals) {
    this.world = world;
    this.target = target;
    this.recovery = recovery;
  }

  noteResponse(route: Route): void {
    this.responsive.add(route);
  }

  /** Warns of a route that needs credentials. `rejections` are the responses to the attempts to get some. */
  noteNoLogin(route: Route, rejections: ReadonlyMap<Route, Outcome>): void {
    const [first] = rejections;
    const reason =
      first === undefined
        ? msg('http/no-login-route', 'no operation returned a token, a key or a cookie')
        : msg('http/login-rejected', 'for {route}, {outcome}', {
            route: nameOf(first[0]),
            outcome: describeOutcome(first[1]),
          });
    this.world.warn(
      msg(
        'http/no-login',
        "httpWorkload: {route} needs credentials, and the login failed: {reason}. Pass `headers` with credentials, or add the account of the login's example in the `setup` of the database.",
        { route: nameOf(route), reason },
      ),
    );
  }

  /** Reports that the server returned no usable document. */
  reportBadDocument(problem: string): void {
    this.world.report(
      setupCompletes,
      msg('http/bad-document', '`openApi` names no usable document. {problem}', { problem }),
    );
  }

  /** Reports a setup in which no request got a response. */
  reportNoResponse(last: Outcome | null, withinNs: number): void {
    const { world, target } = this;
    const url = `http://${target.name}:${target.port}`;
    const reason = explainNoListener(world, { method: 'GET', url });
    world.report(
      setupCompletes,
      msg('http/no-response', '{url} did not respond within {seconds} s, before any fault: {reason}', {
        url,
        seconds: withinNs / nsPerSecond,
        reason: reason ?? describeOutcome(last),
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

  /**
   * Returns the goal that each of the open requests ends. Its deadline counts from the healing at the
   * earliest.
   */
  noHangGoal(open: ReadonlySet<SentRequest>): LastingGoal {
    const { world, recovery } = this;
    world.declare(noHang);
    const waiting = (): SentRequest[] =>
      [...open].filter(({ route, connection }) => route.isEventStream !== true && connection.awaitsServer);
    const isOverdue = ({ connection }: SentRequest): boolean =>
      world.scheduler.nowNs >= Math.max(world.healedNs, connection.startedNs) + recovery.deadlineMs * nsPerMs;
    return {
      brokenNs: () => (waiting().some(isOverdue) ? Infinity : -Infinity),
      isConfirmed: () => waiting().length === 0,
      onMissed: () => {
        const bySuspect = groupBy(waiting(), (each) => this.suspectOf(each) ?? 'any');
        for (const alike of bySuspect.values()) if (alike.some(isOverdue)) this.reportHang(alike);
      },
    };
  }

  /**
   * Returns a hung request's route if that has never responded. Otherwise the request only happened to meet a
   * fault, and the same bug hits another route in the next seed.
   */
  private suspectOf({ route }: SentRequest): Route | null {
    return this.responsive.has(route) ? null : route;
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
            '{machine} had not finished its response to {request}, which {clients} sent at {sentNs}, {seconds} s into the recovery phase',
            fields,
          )
        : about('http:hang').msg(
            'http/hang',
            '{machine} had not responded to {request}, which {clients} sent at {sentNs}, {seconds} s into the recovery phase',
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
          ...this.recovery.describeDeadline(),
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
