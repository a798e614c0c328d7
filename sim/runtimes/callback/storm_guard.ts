/**
 * Ends a program that sends messages or starts timers without a limit, as when every response causes another
 * request. Virtual time would still pass, but the run could take hours and all of the memory.
 *
 * Each of the two rates has a leaky bucket that holds ten seconds' worth, so that a burst after a pause fits.
 */
import { nsPerSecond } from '../../../core/limits.ts';
import { msg, type StructuredMessage, verbatim } from '../../base/message.ts';
import { typeNameOf } from '../../run/machines/datagrams.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import { formatUserFrames, locate } from '../../run/world/location.ts';
import type { Property } from '../../trace/violation.ts';

const noStorm: Property = {
  id: 'process/no-storm',
  scope: 'process',
  guarantee: 'No program keeps sending messages or starting timers at more than its `eventsPerSecondMax`.',
};

const burstSeconds = 10;
const framesShown = 4;

class Bucket {
  private level = 0;
  private lastNs = 0;

  /** Adds one event, and returns whether the bucket overflows. */
  add(nowNs: number, perSecond: number): boolean {
    this.level = Math.max(0, this.level - ((nowNs - this.lastNs) * perSecond) / nsPerSecond) + 1;
    this.lastNs = nowNs;
    return this.level > burstSeconds * perSecond;
  }
}

/** Watches one process. Its methods throw ProcessEnded if they end it. */
export class StormGuard {
  private readonly host: ProcessHost;
  private readonly limit: number;
  private readonly messages = new Bucket();
  private readonly timers = new Bucket();

  constructor(host: ProcessHost, eventsPerSecondMax: number) {
    this.host = host;
    this.limit = eventsPerSecondMax;
  }

  onMessage(message: unknown): void {
    const { host, limit } = this;
    if (!this.messages.add(host.world.scheduler.nowNs, limit)) return;
    this.end(
      msg(
        'process/message-storm',
        '{machine} keeps sending more than {limit} messages a second, the last one of type {type}: does each response cause another request?',
        { machine: host.name, limit, type: typeNameOf(message) },
      ),
    );
  }

  onTimer(): void {
    const { host, limit } = this;
    if (!this.timers.add(host.world.scheduler.nowNs, limit)) return;
    this.end(
      msg(
        'process/timer-storm',
        '{machine} keeps starting more than {limit} timers a second: does it cancel those that it replaces?',
        { machine: host.name, limit },
      ),
    );
  }

  private end(description: StructuredMessage): void {
    const { host } = this;
    const { world, machine } = host;
    const { stack } = new Error();
    world.report(noStorm, description, {
      ...host.causeOfFailure(locate(stack)),
      details: formatUserFrames(stack).slice(0, framesShown).map(verbatim),
      evidence: machine.cause < 0 ? [] : [machine.cause],
    });
    world.endFaultsEarly();
    // With the code 0 it is not restarted, which would only repeat the storm.
    host.exit(0);
    host.checkRunning();
  }
}
