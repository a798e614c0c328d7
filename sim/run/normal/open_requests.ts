/**
 * Keeps the workload's HTTP requests on the run's list of open items, from when a server reads one until it
 * ends it (machines/request_tap.ts). It is the same for every workload.
 *
 * A request may stay open if the scenario's `mayStayOpen` names its route. It also may if `operationKind`
 * returns null for it, unless it is held although its route is prompt (route_speeds.ts). That function gets
 * the input of the operation that has sent the request, and `{ method, url }` if that is not the request.
 *
 * A stream of HTTP/2 or gRPC may stay open unless the baseline shows that those of its route end.
 *
 * A server that learns of its client's timeout may drop the request, which would hide a hang. So a client
 * that gives up may keep waiting, as far as the server can tell:
 *
 *     after a fault, if the baseline shows that the route responds    it waits, for one request at a time
 *     otherwise, since leaving may be what the scenario tests         it leaves, and waits in a replay
 *     if a fault has ended the connection, which the server must see  the same
 *
 * A server in a test's own process may be a stub that is meant to hang, so only its prompt routes count.
 */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { literal } from '../../base/literal.ts';
import { messageOf, msg, verbatim } from '../../base/message.ts';
import { about } from '../../trace/subject.ts';
import { hintDetail, type Property, type Violation } from '../../trace/violation.ts';
import {
  createKindClassifier,
  exemptionOf,
  type KindClassifier,
  kindOf,
  routeOf,
} from '../activity/operation_kinds.ts';
import { parseHttpUrl } from '../machines/http_exchange.ts';
import type { ReceivedRequest, RequestFollower } from '../machines/received_request.ts';
import { observeRequests } from '../machines/request_tap.ts';
import type { Scenario } from '../scenario/scenario.ts';
import type { Attempt } from '../workload/attempt.ts';
import type { Replay } from '../workload/workload_program.ts';
import type { StartedItem } from '../world/open_items.ts';
import type { World } from '../world/world.ts';
import { findRouteSpeeds, heldNs, type RouteSpeed, type RouteSpeeds } from './route_speeds.ts';

const noHang: Property = {
  id: 'http/no-hang',
  kind: 'liveness',
  guarantee:
    'Once all faults have ended, the server responds to every request that reached it, or closes its connection (liveness).',
};

/** The expectations of the scenario and its baseline about requests. */
interface Expectations extends Pick<Scenario, 'operationKind' | 'mayStayOpen'> {
  /** Returns undefined unless the run is compared with a baseline. */
  readonly findBaseline: () =>
    { readonly classify: KindClassifier; readonly speedOf: RouteSpeeds } | undefined;
}

/** The operations of the clients. */
interface Attempts {
  readonly ended: readonly Attempt[];
  readonly pending: ReadonlySet<Attempt>;
  readonly stoppedNs: number;
}

/** A request that a server has not ended. */
interface OpenRequest {
  readonly request: ReceivedRequest;
  /** When the server read it, and the trace event of that. */
  readonly readNs: number;
  readonly event: number;
  /** When it ended, and whether with its complete response. */
  end?: { readonly atNs: number; readonly hasResponse: boolean };
  /** Whether its test has waited in vain until the deadline. The end of that process then ends nothing. */
  isOverdue?: true;
  /** Set once its client has given up: whether the server goes on as if that client waited. */
  keepsWaiting?: boolean;
  /** It is looked up only if its client gives up, or if it is still open after the workload. */
  sender?: Sender;
}

interface Sender {
  /** The operation whose input is the request, if there is one. */
  readonly attempt: Attempt | undefined;
  /** Null if the request need not succeed. */
  readonly kind: string | null;
}

const routeNameOf = ({ method, target }: ReceivedRequest): string => `${method} ${routeOf(target) ?? target}`;

const requestNameOf = ({ method, target }: ReceivedRequest): string => `${method} ${target}`;

const isLocal = ({ client, server }: ReceivedRequest): boolean => client === server;

function isInputOf({ method, target }: ReceivedRequest, input: unknown): boolean {
  const own = Object(input) as { readonly method?: unknown; readonly url?: unknown };
  return own.method === method && typeof own.url === 'string' && parseHttpUrl(own.url)?.path === target;
}

/** Whether an entry of `mayStayOpen` names a request. */
function matches(route: string, { method, target }: ReceivedRequest): boolean {
  const [expected, found] = [route.split('/'), `${method} ${target.split('?', 1)[0]}`.split('/')];
  return expected.length === found.length && expected.every((each, i) => each === '*' || each === found[i]);
}

/** Lists the requests of a run's clients, from its creation on. */
export class OpenRequests {
  private readonly world: World;
  private readonly attempts: Attempts;
  private readonly expectations: Expectations;
  /** The requests until the first fault. */
  private readonly timed: OpenRequest[] = [];
  /** The open requests that clients serve themselves. */
  private readonly local = new Set<OpenRequest>();
  private classify: KindClassifier | undefined;
  /** By route: when the server read the latest request that has had a complete response. */
  private readonly responsive = new Map<string, number>();
  /** By client: the request for which it waits after it has given up. */
  private readonly waiting = new Map<number, OpenRequest>();
  /** The requests whose clients have left, and of which only a replay can show whether they hang. */
  private readonly left: OpenRequest[] = [];
  /** In that replay, the clients wait for every request that a server has read until then. */
  private waitsUntilNs = -1;
  private hasLoadedBaseline = false;
  private baseline: ReturnType<Expectations['findBaseline']>;
  /** The exempt operations that have already excused a request. */
  private readonly used = new Set<Attempt>();

  constructor(world: World, attempts: Attempts, expectations: Expectations) {
    this.world = world;
    this.attempts = attempts;
    this.expectations = expectations;
    observeRequests(world, (request) => this.add(request));
  }

  /** Reports the hangs that show only in a replay, in which the clients that have left wait. */
  experiment(replay: Replay<{ readonly world: World; readonly requests: OpenRequests | undefined }>): void {
    const suspects = this.left.filter(({ request, readNs }) => {
      const respondedNs = this.responsive.get(routeNameOf(request));
      // The last long poll has nothing left to report, and a stream may be endless.
      return respondedNs === undefined ? !request.hasHead : respondedNs > readNs;
    });
    const awaited = suspects.filter((own) => this.mustEnd(own));
    if (awaited.length === 0) return;
    let found: readonly Violation[] = [];
    replay(({ world, requests }) => {
      if (requests) requests.waitsUntilNs = awaited.reduce((ns, { readNs }) => Math.max(ns, readNs), 0);
      found = world.violations;
    });
    for (const hang of found.filter(({ id }) => id === noHang.id)) {
      const { subject, cause, details, fields } = hang;
      const own = awaited.find(({ request }) => requestNameOf(request) === fields['request']) ?? awaited[0];
      const { evidence = [] } = this.describe(own as OpenRequest);
      const context = { ...(subject && { subject }), ...(cause && { cause }), details, evidence };
      this.world.report(noHang, messageOf(hang), context);
    }
  }

  /** A process cannot compute the baseline, so this does between two events. */
  private readonly loadBaseline = (): void => {
    if (this.world.hasHadFault && !this.hasLoadedBaseline) {
      this.hasLoadedBaseline = true;
      this.baseline = this.expectations.findBaseline();
    }
  };

  /** Decides for a request that has just lost its client. It is called from the server's process. */
  private keepsWaiting(own: OpenRequest, isByFault: boolean): boolean {
    const { request, readNs } = own;
    // Other requests may wait for the end of one that is meant to stay open, as for a lock.
    if (readNs <= this.waitsUntilNs) return !this.mayStayOpen(request);
    const { stoppedNs } = this.attempts;
    const speed = this.baseline?.speedOf(request) ?? 'staysOpen';
    // The end of the workload cuts off a long poll, after which nothing is left to report.
    const isCutOff = readNs < stoppedNs && stoppedNs < Infinity;
    const mayBeHeld = isCutOff && (speed === 'ends' || stoppedNs - readNs < 2 * heldNs);
    if (isByFault || speed === 'staysOpen' || mayBeHeld) {
      if (request.awaitsServer()) this.left.push(own);
      return false;
    }
    const other = this.waiting.get(request.client);
    if ((other !== undefined && this.isAwaited(other)) || !this.isAwaited(own)) return false;
    this.waiting.set(request.client, own);
    return true;
  }

  /** Call it when a baseline has ended. */
  findRouteSpeeds(): RouteSpeeds {
    const { world } = this;
    const timed = this.timed.map(({ request: { method, authority, target, leftNs }, readNs, end }) => {
      const waitNs = (leftNs ?? end?.atNs ?? world.scheduler.nowNs) - readNs;
      return { method, authority, target, waitNs, hasResponse: end?.hasResponse === true };
    });
    return findRouteSpeeds(timed, world);
  }

  /**
   * Whether a client's machine has yet to end a request that it has sent to itself. Its test must then wait,
   * because the end of its process would hide a hang. It gives up after `deadlineMs`.
   */
  isServing(client: number, deadlineMs: number): boolean {
    const { healedNs, scheduler } = this.world;
    const awaited = [...this.local].filter((own) => own.request.server === client && this.isAwaited(own));
    for (const own of awaited)
      if (scheduler.nowNs >= Math.max(healedNs, own.readNs) + deadlineMs * nsPerMs) own.isOverdue = true;
    return awaited.some(({ isOverdue }) => isOverdue !== true);
  }

  private add(request: ReceivedRequest): RequestFollower {
    const { world } = this;
    const own: OpenRequest = { request, readNs: world.scheduler.nowNs, event: world.trace.length - 1 };
    const item: StartedItem = {
      mustEnd: 'in every run',
      key: routeNameOf(request),
      startNs: own.readNs,
      property: noHang,
      isAwaited: () => this.isAwaited(own),
      describe: () => this.describe(own),
    };
    if (!world.hasHadFault) this.timed.push(own);
    if (isLocal(request)) this.local.add(own);
    if (!isLocal(request) || world.hasHadFault) world.declare(noHang);
    world.openItems.add(item);
    world.observe(this.loadBaseline);
    const onEnd = (isComplete: boolean): void => {
      const hasResponse = isComplete && own.keepsWaiting !== false;
      this.local.delete(own);
      if (this.waiting.get(request.client) === own) this.waiting.delete(request.client);
      if (own.isOverdue) return;
      world.openItems.end(item);
      own.end = { atNs: world.scheduler.nowNs, hasResponse };
      if (hasResponse)
        this.responsive.set(item.key, Math.max(own.readNs, this.responsive.get(item.key) ?? 0));
    };
    return { onEnd, keepsWaiting: (isByFault) => (own.keepsWaiting ??= this.keepsWaiting(own, isByFault)) };
  }

  private isAwaited(own: OpenRequest): boolean {
    return own.isOverdue === true || (own.request.awaitsServer() && this.mustEnd(own));
  }

  private mustEnd(own: OpenRequest): boolean {
    const { request, readNs } = own;
    if (isLocal(request) && !this.isPrompt(request)) return false;
    if (request.mayBeStream && this.speedOf(request) === 'staysOpen') return false;
    if (this.mayStayOpen(request)) return false;
    if (this.senderOf(own).kind !== null) return true;
    // Even a busy long poll stays open once the workload has stopped, because nothing is left to report.
    return this.isPrompt(request) && this.attempts.stoppedNs - readNs >= 2 * heldNs;
  }

  private mayStayOpen(request: ReceivedRequest): boolean {
    return this.expectations.mayStayOpen?.some((route) => matches(route, request)) === true;
  }

  private isPrompt(request: ReceivedRequest): boolean {
    return this.speedOf(request) === 'prompt';
  }

  private speedOf(request: ReceivedRequest): RouteSpeed {
    return this.expectations.findBaseline()?.speedOf(request) ?? 'staysOpen';
  }

  private senderOf(own: OpenRequest): Sender {
    return (own.sender ??= this.findSender(own));
  }

  private findSender({ request, readNs }: OpenRequest): Sender {
    const client = this.world.nameOf(request.client);
    const earlier = [...this.attempts.ended, ...this.attempts.pending]
      .filter((each) => each.client === client && each.startNs <= readNs)
      .sort((a, b) => a.id - b.id);
    const attempt = earlier.findLast(({ input }) => isInputOf(request, input));
    if (attempt !== undefined) return { attempt, kind: this.kindOf(attempt) };
    // An exempt operation excuses one request, or a long poll would excuse all others of its client.
    const exempt = earlier.find(
      (each) =>
        each.endNs >= readNs &&
        (each.disposition === 'pending' || each.disposition === 'unanswered') &&
        !this.used.has(each) &&
        this.kindOf(each) === null,
    );
    if (exempt !== undefined) this.used.add(exempt);
    return { attempt, kind: exempt === undefined ? this.kindOfRequest(request) : null };
  }

  /** Here a test's request has a kind too, because it must end whichever outcome is right. */
  private kindOf({ input, route }: Pick<Attempt, 'input'> & Partial<Attempt>): string | null {
    const { world, attempts, expectations } = this;
    this.classify ??=
      expectations.findBaseline()?.classify ??
      createKindClassifier(
        [...attempts.ended, ...attempts.pending].filter(({ isScripted }) => isScripted),
        world,
      );
    return kindOf({ input, route }, this.classify, expectations.operationKind);
  }

  private kindOfRequest(request: ReceivedRequest): string | null {
    const { method, authority, target } = request;
    try {
      return this.kindOf({ input: { method, url: `http://${authority}${target}` } });
    } catch {
      // An `operationKind` that knows only the workload's own inputs has declared nothing about this one.
      return routeNameOf(request);
    }
  }

  /**
   * Blames a request's route if that has never responded. Otherwise the request only happened to meet a
   * fault, and the same bug hits another route in the next seed.
   */
  private causeOf(own: OpenRequest): { readonly route: string } | { readonly service: string } {
    const { world } = this;
    const { request } = own;
    const name = this.senderOf(own).attempt?.route?.name;
    const hasResponded =
      name === undefined
        ? this.responsive.has(routeNameOf(request))
        : this.attempts.ended.some(({ route, status }) => route?.name === name && status !== undefined);
    if (!hasResponded || isLocal(request)) return { route: name ?? routeNameOf(request) };
    return { service: world.lanes[request.server]?.group ?? world.nameOf(request.server) };
  }

  private describe(own: OpenRequest): ReturnType<StartedItem['describe']> {
    const { world } = this;
    const { request } = own;
    const { attempt, kind } = this.senderOf(own);
    const fields = {
      machine: world.nameOf(request.server),
      request: requestNameOf(request),
      clients: [world.nameOf(request.client)],
      sentNs: attempt?.startNs ?? own.readNs,
      seconds: Math.floor((world.scheduler.nowNs - world.healedNs) / nsPerSecond),
    };
    const message = request.hasHead
      ? msg(
          'http/unfinished',
          '{machine} had not finished its response to {request}, which {clients} sent at {sentNs}, {seconds} s into the recovery phase',
          fields,
        )
      : about('http:hang').msg(
          'http/hang',
          '{machine} had not responded to {request}, which {clients} sent at {sentNs}, {seconds} s into the recovery phase',
          fields,
        );
    // A route that is held without faults too may never succeed, which only `operationKind` allows.
    const line =
      kind === null || request.mayBeStream || this.isPrompt(request)
        ? `mayStayOpen: [${literal(routeNameOf(request))}]`
        : exemptionOf(kind);
    return {
      ...message,
      cause: this.causeOf(own),
      evidence: [attempt?.event ?? own.event],
      details: [
        hintDetail(msg('http/may-stay-open', 'If it is meant to stay open, as a long poll is, add:')),
        hintDetail(verbatim(`  ${line}`)),
      ],
    };
  }
}
