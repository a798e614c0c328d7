/**
 * Readiness conditions. Each start of a process begins as not ready, and becomes ready once the condition
 * holds for the process or one of its descendants:
 *
 *     port   it listens on the port            observed in the system call, so no event passes in between
 *     log    it logs a matching line           likewise
 *     url    it responds with 200 to 399       probed from its own machine, like a container's health check
 *
 * normal/ready_check.ts waits for these conditions, and reports those that do not hold in time.
 */
import * as z from 'zod';
import { durationMsMax, nsPerMs } from '../../../core/limits.ts';
import { typeBy, wholeNumber } from '../../base/input.ts';
import { msg } from '../../base/message.ts';
import { withoutColours } from '../../trace/log_formats.ts';
import type { Property } from '../../trace/violation.ts';
import { isWildcard, type SocketAddress } from '../../world/ports.ts';
import { dataAccessOf } from './data_access.ts';
import { type HttpTarget, parseHttpUrl, startExchange } from './http_exchange.ts';
import { ProcessHost } from './process.ts';

/** Violated by a service that does not finish booting. */
export const readiness: Property = {
  id: 'service/ready',
  kind: 'liveness',
  guarantee: 'Every service becomes ready and finishes its setup.',
};

/** The condition under which a process is ready. It has exactly one of `port`, `url` and `log`. */
export type ReadyCondition = (
  | {
      /** The process listens on this TCP port, or on any for `true`. */
      readonly port: number | true;
    }
  | {
      /** A GET of this URL on the process's own machine returns a status from 200 to 399. */
      readonly url: string;
    }
  | {
      /** The process logs a line that contains this string or matches this pattern. Colours are ignored. */
      readonly log: string | RegExp;
    }
) & {
  /** The virtual milliseconds that the first boot may take (default 120,000). */
  readonly withinMs?: number;
};

/** Validates a `ReadyCondition`. */
export const readyConditionSchema: z.ZodType = z
  .strictObject({
    port: typeBy(
      (port) => port === true || wholeNumber(1, 65_535).safeParse(port).success,
      'a number from 1 to 65535, or true for any port',
    ),
    url: typeBy(
      (url) => typeof url === 'string' && parseHttpUrl(url) !== null,
      'a URL such as http://localhost:3000/health',
    ),
    // Not `instanceof`, because a test runner may have its own `RegExp`.
    log: typeBy(
      (log) =>
        typeof log === 'string' ? log !== '' : Object.prototype.toString.call(log) === '[object RegExp]',
      'a string or a RegExp',
    ),
    withinMs: wholeNumber(1, durationMsMax),
  })
  .partial()
  .refine(
    ({ port, url, log }) => [port, url, log].filter((each) => each !== undefined).length === 1,
    'an object with exactly one of `port`, `url` and `log`',
  );

const probeDelayNsMin = 50 * nsPerMs;
const probeDelayNsMax = 1000 * nsPerMs;
const probeTimeoutSeconds = 10;

/** A port that a process has listened on. */
export interface BoundPort {
  readonly port: number;
  readonly ip: string;
}

/** The readiness of one start of a supervised process. */
export class Readiness {
  readonly host: ProcessHost;
  readonly condition: ReadyCondition;
  /** Whether the condition has held since the process started. */
  wasReached = false;
  /** The outcome of the last probe of a URL, such as `status 503`. */
  lastProbe: string | undefined;
  private readonly target: HttpTarget | null;
  private readonly listeners: (BoundPort & { readonly owner: ProcessHost })[] = [];
  private isProbing = false;
  /** When it last became ready. */
  private readyNs = -Infinity;
  private hasProbeFailed = false;

  constructor(host: ProcessHost, condition: ReadyCondition) {
    this.host = host;
    this.condition = condition;
    this.target = 'url' in condition ? parseHttpUrl(condition.url) : null;
    const gated = dataAccessOf(host.world).gated.add(host);
    host.onEnd(() => gated.delete(host));
  }

  /** The TCP ports that the process and its descendants listen on now. */
  get ports(): BoundPort[] {
    return this.listeners.filter(({ owner, port }) => owner.tcp.ports.includes(port));
  }

  /** Whether the process is running and ready now. For a URL, that is as of the last `probe`. */
  get holds(): boolean {
    if (!this.wasReached || this.host.hasEnded || this.isProbing) return false;
    return !('port' in this.condition) || this.ports.some(({ port }) => this.isAwaited(port));
  }

  /** The last time at which it was not ready. A request of the URL counts only once it has failed. */
  get notReadyNs(): number {
    const isUndecided = this.wasReached && this.isProbing && !this.hasProbeFailed;
    return this.holds || isUndecided ? this.readyNs : this.host.world.scheduler.nowNs;
  }

  onListen(owner: ProcessHost, port: SocketAddress['port'], ip: string): void {
    if (typeof port !== 'number') return;
    this.listeners.push({ owner, port, ip });
    if (this.isAwaited(port)) this.reach();
    else if (port === this.target?.port) this.probe();
  }

  onLog(text: string): void {
    const { condition } = this;
    if (this.wasReached || !('log' in condition)) return;
    const [line, { log }] = [withoutColours(text), condition];
    if (typeof log === 'string' ? line.includes(log) : line.search(log) >= 0) this.reach();
  }

  /** Requests the condition's URL, if it has one, until that succeeds. Meanwhile `holds` is false. */
  probe(): void {
    const { host, target } = this;
    if (target === null || this.isProbing) return;
    this.isProbing = true;
    const attempt = (delayNs: number): void =>
      this.request(target, (isHealthy) => {
        if (isHealthy && this.hasProbeFailed) this.readyNs = host.world.scheduler.nowNs;
        this.isProbing = this.hasProbeFailed = !isHealthy;
        if (isHealthy) this.reach();
        else host.post(() => attempt(Math.min(2 * delayNs, probeDelayNsMax)), delayNs);
      });
    host.post(() => attempt(probeDelayNsMin));
  }

  private isAwaited(port: number): boolean {
    return 'port' in this.condition && (this.condition.port === true || this.condition.port === port);
  }

  private reach(): void {
    if (this.wasReached) return;
    this.wasReached = true;
    this.readyNs = this.host.world.scheduler.nowNs;
    this.host.world.addServiceEvent(this.host.machine.number, msg('ready/reached', 'becomes ready'));
  }

  /** A process of its own makes the request, so that its socket does not count as the program's. */
  private request(target: HttpTarget, then: (isHealthy: boolean) => void): void {
    const { world, machine } = this.host;
    const { ip } = this.ports.find(({ port }) => port === target.port) ?? {};
    if (ip === undefined) return then(false);
    const prober = new ProcessHost(world, machine, () => undefined);
    const finish = (outcome: string, isHealthy = false): void => {
      this.lastProbe = outcome;
      prober.end(false);
      if (!this.host.hasEnded) then(isHealthy);
    };
    prober.post(
      () => finish(`no response within ${probeTimeoutSeconds} s`),
      probeTimeoutSeconds * 1000 * nsPerMs,
    );
    const remote = { machine: machine.number, port: target.port, ip: isWildcard(ip) ? '127.0.0.1' : ip };
    let status = 0;
    const conclude = (failure: string): void =>
      finish(status === 0 ? failure : `status ${status}`, status >= 200 && status < 400);
    const { socket } = startExchange(
      prober,
      remote,
      { ...target, method: 'GET' },
      {
        // It reads the whole response, because to close earlier would reset the server's connection.
        onData(responses, hasEnded) {
          for (const part of responses)
            if (part.kind === 'head') status = part.status;
            else if (part.kind === 'end' && status >= 200) return conclude('');
          if (hasEnded) conclude('a closed connection');
        },
        onError: (_, code) => conclude(code),
      },
    );
    world.recorder?.probes.add(socket.local);
  }
}

/** A supervised process that has a readiness condition, through all its starts. */
export interface GatedProcess {
  /** Such as `api-1` or `box/proxy`. */
  readonly name: string;
  readonly machine: number;
  /** Its name on a machine that has several processes. */
  readonly process: string | undefined;
  readonly condition: ReadyCondition;
  /** That of its current or last start. Undefined before the first. */
  readonly readiness: Readiness | undefined;
  readonly startCount: number;
  /** Whether it has exited and will not be restarted. */
  readonly isFinished: boolean;
}

const defaultWithinMs = 120_000;

/** Returns the longest time that any of the processes may take to become ready. */
export const longestBootMs = (processes: readonly GatedProcess[]): number =>
  processes.reduce((most, { condition }) => Math.max(most, condition.withinMs ?? defaultWithinMs), 0);
