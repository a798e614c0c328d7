/**
 * Sentinels: they watch the servers, and agree on who replaces a primary that is down, as Redis Sentinel does. One runs beside each server.
 *
 *     subjectively down   I have had no good answer from the primary for `downAfterMs`
 *     objectively down    a quorum of sentinels says so
 *     election            whoever notices takes a new epoch and asks for votes; each sentinel has one vote per epoch, and needs a majority
 *     failover            the elected one promotes the replica with the largest offset, and then points the others there
 *     hello               every two seconds each tells the others its configuration; the one of the highest epoch holds
 *
 * So there is one new primary per epoch. But nobody can tell the old one if it is cut off: it goes on taking the writes of all who still reach it,
 * until it hears of the new one and drops them. (redis.io: high availability with Sentinel.)
 */
import type { Machine, Program } from '../../sim/runtimes/callback/callback.ts';
import { type Command, every, loaded, type RedisSettings, saved, Server } from './redis.ts';

/** Those of redis.conf and sentinel.conf. */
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

/** What runs on each machine. */
export function redis(settings: Partial<RedisSettings> = {}): (machine: Machine) => RedisProgram {
  const all = { ...defaults, ...settings };
  return (machine) => {
    const server = new Server(machine, all);
    const sentinel = new Sentinel(machine, all, server);
    return {
      server,
      sentinel,
      onMessage(message, from) {
        server.hear(message as Parameters<Server['hear']>[0], from);
        sentinel.hear(message as SentinelMessage, from);
      },
      onRequest(request, answer, client) {
        const command = request as Command;
        if (command[0] === 'sentinel') answer(sentinel.config.primary);
        else server.ask(command, answer, client);
      },
    };
  };
}

interface Configuration {
  readonly epoch: number;
  readonly primary: number;
}

/** What a server last said of itself. */
interface Seen {
  /** Whose replica it is; 0: a primary. */
  readonly primary: number;
  readonly offset: number;
  readonly heardMs: number;
}

type SentinelMessage =
  | { readonly type: 'ping' }
  | { readonly type: 'pong'; readonly primary: number; readonly offset: number }
  /** "Do you think so, too?", and from a candidate also "do I have your vote?" (0: nobody asks for it). */
  | { readonly type: 'is-down'; readonly epoch: number; readonly candidate: number }
  | { readonly type: 'down'; readonly isDown: boolean; readonly epoch: number; readonly votedFor: number }
  | { readonly type: 'hello'; readonly config: Configuration };

interface Failover {
  readonly epoch: number;
  readonly votes: Set<number>;
  /** Of the present step. */
  startedMs: number;
  /** Who is to be the new primary; 0: not elected yet. */
  promoted: number;
}

/** An answer of a server or a sentinel counts for so long. */
const freshMs = 5000;
/** A server may have another role than the configuration says for four hellos: its own news may be on the way. */
const wrongRoleMs = 8000;

export class Sentinel {
  config: Configuration;
  private epoch: number;
  private vote: { epoch: number; leader: number };
  private readonly machine: Machine;
  private readonly settings: RedisSettings;
  private readonly server: Server;
  private readonly seen = new Map<number, Seen>();
  private readonly wrongSinceMs = new Map<number, number>();
  /** When the primary last answered as one. */
  private goodMs: number;
  /** Who thinks that it is down, and since when that is known. */
  private readonly agreeing = new Map<number, number>();
  private failover: Failover | null = null;
  /** The last epoch in which a majority voted for it. */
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
    } = loaded(machine.disk, 'sentinel.conf', first));
    this.goodMs = machine.nowMs();
    every(machine, 1000, () => this.eachSecond());
    every(machine, 2000, () => this.tell({ type: 'hello', config: this.config }));
    this.decide();
  }

  private tell(message: SentinelMessage): void {
    const { members, number, send } = this.machine;
    for (const other of members) if (other !== number) send(other, message);
  }

  private save(then: () => void): void {
    const { config, epoch, vote } = this;
    saved(this.machine.disk, 'sentinel.conf', { config, epoch, vote }, then);
  }

  private eachSecond(): void {
    this.tell({ type: 'ping' });
    this.onPong(this.machine.number, this.ownServer());
    const { failover } = this;
    if (failover !== null && failover.promoted !== 0) this.order(failover.promoted, 0, failover.epoch);
    else if (this.isDown()) this.askOthers();
  }

  private ownServer(): { readonly primary: number; readonly offset: number } {
    return { primary: this.server.primary, offset: this.server.stream.end };
  }

  private askOthers(): void {
    const candidate = this.failover === null ? 0 : this.machine.number;
    this.tell({ type: 'is-down', epoch: this.epoch, candidate });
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

  hear(message: SentinelMessage, from: number): void {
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
    const heardMs = this.machine.nowMs();
    this.seen.set(from, { primary, offset, heardMs });
    const { config, wrongSinceMs } = this;
    if (from === config.primary) {
      if (primary === 0) this.goodMs = heardMs;
    } else if (primary === config.primary) wrongSinceMs.delete(from);
    else if (!wrongSinceMs.has(from)) wrongSinceMs.set(from, heardMs);
    else if (heardMs - (wrongSinceMs.get(from) ?? 0) > wrongRoleMs && !this.isDown())
      this.order(from, config.primary, config.epoch);
  }

  // --- votes

  private onIsDown(from: number, epoch: number, candidate: number): void {
    this.epoch = Math.max(this.epoch, epoch);
    const answer = (): void => {
      const { vote } = this;
      const isDown = this.isDown();
      this.machine.send(from, { type: 'down', isDown, epoch: vote.epoch, votedFor: vote.leader });
    };
    if (candidate === 0) {
      answer();
      return;
    }
    if (this.vote.epoch < epoch && this.epoch === epoch) {
      this.vote = { epoch, leader: candidate };
      this.waitBeforeNextTry();
    }
    // A vote that a crash forgets could be given twice.
    this.save(answer);
  }

  private onDown(from: number, message: Extract<SentinelMessage, { readonly type: 'down' }>): void {
    if (message.isDown) this.agreeing.set(from, this.machine.nowMs());
    else this.agreeing.delete(from);
    const { failover, machine } = this;
    if (failover?.epoch === message.epoch && message.votedFor === machine.number) failover.votes.add(from);
  }

  /** Whoever was voted for gets time for its work. */
  private waitBeforeNextTry(): void {
    const { machine, settings } = this;
    this.nextTryMs = machine.nowMs() + 2 * settings.failoverTimeoutMs + machine.random.below(1000);
  }

  // --- failover

  /** Looks now and then at irregular times, so that two sentinels seldom ask for votes at once. */
  private decide(): void {
    const { machine } = this;
    if (this.failover !== null) this.goOn(this.failover);
    else if (this.isAgreed() && machine.nowMs() >= this.nextTryMs) this.start();
    machine.after(machine.random.between(50, 150), () => this.decide());
  }

  private start(): void {
    const { machine } = this;
    const epoch = ++this.epoch;
    const failover: Failover = { epoch, votes: new Set(), startedMs: machine.nowMs(), promoted: 0 };
    machine.log(`n${this.config.primary} is down, say enough of us: I ask for votes in epoch ${epoch}`);
    this.failover = failover;
    this.vote = { epoch, leader: machine.number };
    this.waitBeforeNextTry();
    this.save(() => {
      failover.votes.add(machine.number);
      this.askOthers();
    });
  }

  private goOn(failover: Failover): void {
    const { machine, settings, seen } = this;
    const { epoch, votes, promoted, startedMs } = failover;
    const needed = Math.max(settings.quorum, this.majority());
    if (promoted !== 0 && seen.get(promoted)?.primary === 0) {
      this.failover = null;
      this.adopt({ epoch, primary: promoted });
      for (const other of machine.members) if (other !== promoted) this.order(other, promoted, epoch);
    } else if (promoted === 0 && votes.size >= needed) {
      this.electedIn = epoch;
      failover.promoted = this.bestReplica();
      failover.startedMs = machine.nowMs();
      if (failover.promoted !== 0) this.order(failover.promoted, 0, epoch);
    } else if (machine.nowMs() - startedMs > settings.failoverTimeoutMs) this.failover = null;
  }

  /** Who has most of the stream; 0: nobody is there. */
  private bestReplica(): number {
    const since = this.machine.nowMs() - freshMs;
    const there = [...this.seen].filter(
      ([number, { primary, heardMs }]) => number !== this.config.primary && primary !== 0 && heardMs >= since,
    );
    there.sort(([a, one], [b, two]) => two.offset - one.offset || a - b);
    return there[0]?.[0] ?? 0;
  }

  private order(server: number, primary: number, epoch: number): void {
    const { machine } = this;
    const order = { type: 'replicaof', primary, epoch } as const;
    if (server === machine.number) this.server.hear(order, server);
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
    this.tell({ type: 'hello', config });
  }
}
