/**
 * Redis Sentinel. One sentinel runs alongside each server. Together they monitor the primary and replace it
 * when it is down.
 *
 *     subjectively down   this sentinel had no valid response for `downAfterMs`
 *     objectively down    a quorum of sentinels agrees
 *     election            a candidate starts a new epoch and needs a majority; one vote per epoch
 *     failover            the winner promotes the replica with the largest offset and repoints the rest
 *     hello               every 2 s each sentinel broadcasts its configuration; the highest epoch wins
 *
 * Each epoch therefore has at most one new primary. But a partitioned old primary keeps accepting writes from
 * the clients that reach it, and discards them when it learns of its successor (redis.io: high availability
 * with Sentinel).
 */
import type { Machine, Program } from '../../sim/runtimes/callback/callback.ts';
import type { MachineView } from '../../sim/trace/machine_view.ts';
import { type Command, every, loadSettings, type RedisSettings, saveSettings, Server } from './redis.ts';

/** The defaults of redis.conf and sentinel.conf. */
const defaults: RedisSettings = {
  appendfsync: 'everysec',
  minReplicasToWrite: 0,
  minReplicasMaxLagMs: 10_000,
  backlogChars: 2 ** 20,
  downAfterMs: 30_000,
  quorum: 0,
  failoverTimeoutMs: 180_000,
};

export interface RedisProgram extends Program {
  readonly server: Server;
  readonly sentinel: Sentinel;
}

/** Returns the program for each machine: a server and a sentinel. */
export function redis(settings: Partial<RedisSettings> = {}): (machine: Machine) => RedisProgram {
  const all = { ...defaults, ...settings };
  return (machine) => {
    const server = new Server(machine, all);
    const sentinel = new Sentinel(machine, all, server);
    return {
      server,
      sentinel,
      inspect: () => ({ ...server.inspect(), ...sentinel.inspect() }),
      onMessage(message, from) {
        server.handleMessage(message as Parameters<Server['handleMessage']>[0], from);
        sentinel.handleMessage(message as SentinelMessage, from);
      },
      onRequest(request, respond, client) {
        const command = request as Command;
        if (command[0] === 'sentinel') respond(sentinel.config.primary);
        else server.handleCommand(command, respond, client);
      },
    };
  };
}

interface Configuration {
  readonly epoch: number;
  readonly primary: number;
}

/** The status that a server last reported. */
interface ServerStatus {
  /** The primary that the server replicates, or 0 if it is a primary. */
  readonly primary: number;
  readonly offset: number;
  readonly receivedMs: number;
}

type SentinelMessage =
  | { readonly type: 'ping' }
  | { readonly type: 'pong'; readonly primary: number; readonly offset: number }
  /** Asks whether the receiver considers the primary down. A nonzero `candidate` also requests a vote. */
  | { readonly type: 'is-down'; readonly epoch: number; readonly candidate: number }
  | { readonly type: 'down'; readonly isDown: boolean; readonly epoch: number; readonly votedFor: number }
  | { readonly type: 'hello'; readonly config: Configuration };

interface Failover {
  readonly epoch: number;
  readonly votes: Set<number>;
  /** When the current step started. */
  startedMs: number;
  /** The replica being promoted, or 0 until one is chosen. */
  promoted: number;
}

/** How long a response from a server or a sentinel stays valid. */
const freshMs = 5000;
/**
 * How long a server may have the wrong role before the sentinel corrects it. This is four hello intervals,
 * because a newer configuration may still be on its way to this sentinel.
 */
const wrongRoleMs = 8000;

export class Sentinel {
  config: Configuration;
  private epoch: number;
  private vote: { epoch: number; leader: number };
  private readonly machine: Machine;
  private readonly settings: RedisSettings;
  private readonly server: Server;
  private readonly seen = new Map<number, ServerStatus>();
  private readonly wrongSinceMs = new Map<number, number>();
  /** When the primary last responded as a primary. */
  private goodMs: number;
  /** The sentinels that consider the primary down, and when each last reported it. */
  private readonly agreeing = new Map<number, number>();
  private failover: Failover | null = null;
  /** The last failover that this sentinel completed. */
  private completed: Failover | null = null;
  /** The last epoch in which this sentinel won the election. */
  electedIn = 0;
  private nextTryMs = 0;

  constructor(machine: Machine, settings: RedisSettings, server: Server) {
    this.machine = machine;
    this.settings = settings;
    this.server = server;
    const first = { config: { epoch: 0, primary: 1 }, epoch: 0, vote: { epoch: 0, leader: 0 } };
    ({
      config: this.config,
      epoch: this.epoch,
      vote: this.vote,
    } = loadSettings(machine.disk, 'sentinel.conf', first));
    this.goodMs = machine.nowMs();
    every(machine, 1000, () => this.eachSecond());
    every(machine, 2000, () => this.broadcast({ type: 'hello', config: this.config }));
    this.decide();
  }

  /** Shows the votes of the failover that this sentinel runs, or that chose the current primary. */
  inspect(): MachineView {
    const { config, completed } = this;
    const failover = this.failover ?? (completed?.epoch === config.epoch ? completed : null);
    return {
      monitor: 'Sentinel',
      votes: failover === null ? undefined : { granted: failover.votes.size },
      suspicions: this.isDown() ? [{ member: config.primary, state: 'suspect' }] : undefined,
    };
  }

  private broadcast(message: SentinelMessage): void {
    const { members, number, send } = this.machine;
    for (const other of members) if (other !== number) send(other, message);
  }

  private save(then: () => void): void {
    const { config, epoch, vote } = this;
    saveSettings(this.machine.disk, 'sentinel.conf', { config, epoch, vote }, then);
  }

  private eachSecond(): void {
    this.broadcast({ type: 'ping' });
    this.onPong(this.machine.number, this.ownServer());
    const { failover } = this;
    if (failover !== null && failover.promoted !== 0) this.order(failover.promoted, 0, failover.epoch);
    else if (this.isDown()) this.pollSentinels();
  }

  private ownServer(): { readonly primary: number; readonly offset: number } {
    return { primary: this.server.primary, offset: this.server.stream.end };
  }

  private pollSentinels(): void {
    const candidate = this.failover === null ? 0 : this.machine.number;
    this.broadcast({ type: 'is-down', epoch: this.epoch, candidate });
  }

  private isDown(): boolean {
    return this.machine.nowMs() - this.goodMs > this.settings.downAfterMs;
  }

  private majority(): number {
    return Math.floor(this.machine.members.length / 2) + 1;
  }

  private isAgreed(): boolean {
    const since = this.machine.nowMs() - freshMs;
    const others = [...this.agreeing.values()].filter((ms) => ms >= since).length;
    return this.isDown() && others + 1 >= (this.settings.quorum || this.majority());
  }

  handleMessage(message: SentinelMessage, from: number): void {
    const { type } = message;
    if (type === 'ping') this.machine.send(from, { type: 'pong', ...this.ownServer() });
    else if (type === 'pong') this.onPong(from, message);
    else if (type === 'is-down') this.onIsDown(from, message.epoch, message.candidate);
    else if (type === 'down') this.onDown(from, message);
    else if (type === 'hello') this.adopt(message.config);
  }

  private onPong(
    from: number,
    { primary, offset }: { readonly primary: number; readonly offset: number },
  ): void {
    const receivedMs = this.machine.nowMs();
    this.seen.set(from, { primary, offset, receivedMs });
    const { config, wrongSinceMs } = this;
    if (from === config.primary) {
      if (primary === 0) this.goodMs = receivedMs;
    } else if (primary === config.primary) wrongSinceMs.delete(from);
    else if (!wrongSinceMs.has(from)) wrongSinceMs.set(from, receivedMs);
    else if (receivedMs - (wrongSinceMs.get(from) ?? 0) > wrongRoleMs && !this.isDown())
      this.order(from, config.primary, config.epoch);
  }

  // --- votes

  private onIsDown(from: number, epoch: number, candidate: number): void {
    this.epoch = Math.max(this.epoch, epoch);
    const respond = (): void => {
      const { vote } = this;
      const isDown = this.isDown();
      this.machine.send(from, { type: 'down', isDown, epoch: vote.epoch, votedFor: vote.leader });
    };
    if (candidate === 0) {
      respond();
      return;
    }
    if (this.vote.epoch < epoch && this.epoch === epoch) {
      this.vote = { epoch, leader: candidate };
      this.waitBeforeNextTry();
    }
    // Persist the vote before responding, or a crash would allow a second vote in this epoch.
    this.save(respond);
  }

  private onDown(from: number, message: Extract<SentinelMessage, { readonly type: 'down' }>): void {
    if (message.isDown) this.agreeing.set(from, this.machine.nowMs());
    else this.agreeing.delete(from);
    const { failover, machine } = this;
    if (failover?.epoch === message.epoch && message.votedFor === machine.number) failover.votes.add(from);
  }

  /**
   * Delays this sentinel's next failover attempt, so that the sentinel it voted for (possibly itself) has
   * time to finish.
   */
  private waitBeforeNextTry(): void {
    const { machine, settings } = this;
    this.nextTryMs = machine.nowMs() + 2 * settings.failoverTimeoutMs + machine.random.below(1000);
  }

  // --- failover

  /**
   * Starts a failover if one is needed, or advances the current one. Runs at random intervals, so that two
   * sentinels rarely request votes at the same time.
   */
  private decide(): void {
    const { machine } = this;
    if (this.failover !== null) this.advanceFailover(this.failover);
    else if (this.isAgreed() && machine.nowMs() >= this.nextTryMs) this.start();
    machine.after(machine.random.between(50, 150), () => this.decide());
  }

  private start(): void {
    const { machine } = this;
    const epoch = ++this.epoch;
    const failover: Failover = { epoch, votes: new Set(), startedMs: machine.nowMs(), promoted: 0 };
    machine.log(`a quorum reports n${this.config.primary} down: requesting votes in epoch ${epoch}`);
    this.failover = failover;
    this.vote = { epoch, leader: machine.number };
    this.waitBeforeNextTry();
    this.save(() => {
      failover.votes.add(machine.number);
      this.pollSentinels();
    });
  }

  private advanceFailover(failover: Failover): void {
    const { machine, settings, seen } = this;
    const { epoch, votes, promoted, startedMs } = failover;
    const needed = Math.max(settings.quorum, this.majority());
    if (promoted !== 0 && seen.get(promoted)?.primary === 0) {
      [this.failover, this.completed] = [null, failover];
      this.adopt({ epoch, primary: promoted });
      for (const other of machine.members) if (other !== promoted) this.order(other, promoted, epoch);
    } else if (promoted === 0 && votes.size >= needed) {
      this.electedIn = epoch;
      failover.promoted = this.bestReplica();
      failover.startedMs = machine.nowMs();
      if (failover.promoted !== 0) this.order(failover.promoted, 0, epoch);
    } else if (machine.nowMs() - startedMs > settings.failoverTimeoutMs) this.failover = null;
  }

  /** Returns the reachable replica with the largest offset, or 0 if there is none. */
  private bestReplica(): number {
    const since = this.machine.nowMs() - freshMs;
    const there = [...this.seen].filter(
      ([number, { primary, receivedMs }]) =>
        number !== this.config.primary && primary !== 0 && receivedMs >= since,
    );
    there.sort(([a, one], [b, two]) => two.offset - one.offset || a - b);
    return there[0]?.[0] ?? 0;
  }

  private order(server: number, primary: number, epoch: number): void {
    const { machine } = this;
    const order = { type: 'replicaof', primary, epoch } as const;
    if (server === machine.number) this.server.handleMessage(order, server);
    else machine.send(server, order);
  }

  private adopt(config: Configuration): void {
    if (config.epoch <= this.config.epoch) return;
    this.config = config;
    this.epoch = Math.max(this.epoch, config.epoch);
    this.goodMs = this.machine.nowMs();
    this.agreeing.clear();
    this.wrongSinceMs.clear();
    this.save(() => undefined);
    this.broadcast({ type: 'hello', config });
  }
}
