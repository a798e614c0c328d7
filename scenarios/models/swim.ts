/**
 * Gossip membership as in Consul's serf: SWIM with suspicion, plus Lifeguard's local health multiplier.
 *
 *     every second    each machine pings one other, in shuffled round-robin order
 *     no ack          it asks three others to ping the target (indirect probe)
 *     still no ack    it marks the target as suspect and gossips that; the target may refute it
 *     no refutation   after a timeout, it marks the target as dead and gossips that too
 *
 * Guaranteed: every machine soon detects a failure, and the load per machine does not grow with the cluster.
 * Not guaranteed: that two machines have the same view at the same time. There is no leader, quorum or disk.
 *
 * A claim states one machine's status. Claims are ordered: the higher incarnation wins, and within an
 * incarnation, dead beats suspect beats alive. Machines that have received the same claims therefore agree,
 * whatever the delivery order. Only a machine itself increments its incarnation, which is how it refutes a
 * suspicion:
 *
 *     n1 claims   n3 suspect 4        n3 did not respond
 *     n3 claims   n3 alive 5          it was only slow
 *     n2 claims   n3 dead 4           arrives late and has no effect
 *
 * Not modelled: graceful leave, the TCP fallback ping, encryption, and scaling the full-sync interval with
 * cluster size.
 *
 * Sources: the SWIM paper (Das, Gupta, Motivala 2002), the Lifeguard paper (Dadgar, Phillips, Currey 2017)
 * and Consul's `gossip_lan` reference.
 */
import type { Machine, Program } from '../../sim/runtimes/callback/callback.ts';
import type { MachineView } from '../../sim/trace/machine_view.ts';

/** Consul's LAN defaults. */
const probeIntervalMs = 1000;
const probeTimeoutMs = 500;
const helpers = 3;
const gossipIntervalMs = 200;
const gossipTargets = 3;
const exchangeIntervalMs = 30_000;
/** Keep gossiping to a dead machine for this long, in case it is alive and can refute. */
const gossipToTheDeadMs = 30_000;
/** A machine gossips each claim this many times per decimal digit of the cluster size. */
const retransmitFactor = 4;
const suspicionFactor = 4;
/**
 * A suspicion that no other machine confirms lasts this many times as long as the minimum suspicion timeout.
 */
const suspicionMaxFactor = 6;
/** With this many independent confirmations, the suspicion timeout reaches its minimum. */
const confirmationsMax = 2;
/** The upper bound of `healthMultiplier`. */
const healthMultiplierMax = 8;
/**
 * A helper is a machine that pings a target on behalf of another. It sends a negative ack after this fraction
 * of the probe timeout.
 */
const helperShare = 0.8;
/** The number of claims that fit in one packet. */
const claimsPerPacketMax = 30;
/** The number of seed machines, which every machine contacts at startup to join. */
const seeds = 3;
const joinIntervalMs = 1000;

type State = 'alive' | 'suspect' | 'dead';
const order: readonly State[] = ['alive', 'suspect', 'dead'];

interface Claim {
  readonly about: number;
  readonly state: State;
  readonly incarnation: number;
  /** The machine that made the claim. */
  readonly by: number;
}

type Message =
  | { readonly type: 'ping' | 'ack'; readonly probe: number; readonly news: readonly Claim[] }
  | { readonly type: 'ask for ping'; readonly probe: number; readonly target: number }
  | { readonly type: 'no ack'; readonly probe: number }
  | { readonly type: 'gossip'; readonly news: readonly Claim[] }
  | { readonly type: 'exchange' | 'exchange back'; readonly all: readonly Claim[] };

interface Peer {
  readonly claim: Claim;
  readonly sinceMs: number;
  /** The machines that made this claim independently. */
  readonly accusers: Set<number>;
}

interface Probe {
  readonly number: number;
  isAcked: boolean;
  /** Negative acks from helpers. They show that this machine's own network works. */
  nacks: number;
  /** For an indirect probe: the machine that requested it, and that machine's probe number. */
  readonly requester?: { readonly number: number; readonly probe: number };
}

/** One machine's view of the membership, as returned to clients. */
export interface MembershipView {
  readonly alive: readonly number[];
  readonly suspect: readonly number[];
  readonly dead: readonly number[];
}

export class Gossiper implements Program {
  private readonly machine: Machine;
  private readonly known = new Map<number, Peer>();
  /** The claims that remain to be gossiped, and how often each was sent. */
  private readonly news = new Map<number, { readonly claim: Claim; sent: number }>();
  private readonly probes = new Map<number, Probe>();
  private lastProbe = 0;
  /** The machines not yet probed in the current pass through the shuffled member list. */
  private round: number[] = [];
  /**
   * Lifeguard's local health multiplier, 1 when healthy. A machine that misses acks may itself be slow, so it
   * waits longer before it suspects others.
   */
  private healthMultiplier = 1;

  constructor(machine: Machine) {
    this.machine = machine;
    const { number, random } = machine;
    this.learn({ about: number, state: 'alive', incarnation: 1, by: number });
    machine.show({ role: 'follower' });
    this.join();
    // Stagger the timers of machines that start together.
    machine.after(random.between(0, probeIntervalMs), () => this.probe());
    machine.after(random.between(0, gossipIntervalMs), () => this.gossip());
    machine.after(random.between(0, exchangeIntervalMs), () => this.exchange());
  }

  onRequest(_: unknown, respond: (response: unknown) => void): void {
    const view: MembershipView = {
      alive: this.all('alive'),
      suspect: this.all('suspect'),
      dead: this.all('dead'),
    };
    respond(view);
  }

  inspect(): MachineView {
    const suspicions = [...this.known.values()].flatMap((peer) => {
      const { about: member, state } = peer.claim;
      const timer = state === 'suspect' ? { startMs: peer.sinceMs, endMs: this.deadlineMs(peer) } : undefined;
      return state === 'alive' ? [] : [{ member, state, timer }];
    });
    return { suspicions };
  }

  onMessage(message: unknown, from: number): void {
    const got = message as Message;
    switch (got.type) {
      case 'ping':
        this.receiveClaims(got.news);
        this.send(from, { type: 'ack', probe: got.probe, news: this.takeNews() });
        break;
      case 'ack':
        this.receiveClaims(got.news);
        this.onAck(got.probe);
        break;
      case 'ask for ping':
        this.help({ number: from, probe: got.probe }, got.target);
        break;
      case 'no ack': {
        const probe = this.probes.get(got.probe);
        if (probe !== undefined) probe.nacks++;
        break;
      }
      case 'gossip':
        this.receiveClaims(got.news);
        break;
      case 'exchange':
        this.send(from, { type: 'exchange back', all: this.claims() });
        this.merge(got.all);
        break;
      case 'exchange back':
        this.merge(got.all);
    }
  }

  private send(to: number, message: Message): void {
    this.machine.send(to, message);
  }

  private claims(): Claim[] {
    return [...this.known.values()].map(({ claim }) => claim);
  }

  private all(state: State): number[] {
    return this.machine.members.filter((member) => this.known.get(member)?.claim.state === state);
  }

  private others(isWanted: (peer: Peer) => boolean): number[] {
    const { members, number } = this.machine;
    return members.filter((member) => {
      const peer = this.known.get(member);
      return member !== number && peer !== undefined && isWanted(peer);
    });
  }

  // --- receiving claims

  private receiveClaims(claims: readonly Claim[]): void {
    for (const claim of claims) this.receiveClaim(claim);
  }

  private receiveClaim(claim: Claim): void {
    const peer = this.known.get(claim.about);
    if (peer === undefined) {
      // Ignore claims that an unknown machine is suspect or dead.
      if (claim.state === 'alive') this.learn(claim);
    } else if (isNewer(claim, peer.claim)) {
      if (claim.about === this.machine.number) this.refute(claim);
      else this.learn(claim);
    } else if (claim.state === 'suspect' && !isNewer(peer.claim, claim)) this.confirm(peer, claim);
  }

  /**
   * Announces that this machine is alive, with a higher incarnation. This overrides a claim that it is
   * suspect or dead, or a claim from before its restart.
   */
  private refute({ about, state, incarnation }: Claim): void {
    if (state === 'suspect') this.adjustHealth(1);
    this.learn({ about, state: 'alive', incarnation: incarnation + 1, by: about });
  }

  private learn(claim: Claim): void {
    const { about, state, by } = claim;
    const before = this.known.get(about)?.claim.state;
    const peer = { claim, sinceMs: this.machine.nowMs(), accusers: new Set([by]) };
    this.known.set(about, peer);
    this.news.set(about, { claim, sent: 0 });
    if (state === 'suspect') this.awaitRefutation(peer);
    if (before !== undefined && before !== state)
      this.machine.log(`n${about} is ${state}, according to n${by}`);
  }

  /** Records an independent confirmation of a suspicion, which shortens its timeout, and gossips it. */
  private confirm(peer: Peer, claim: Claim): void {
    if (peer.accusers.has(claim.by) || peer.accusers.size > confirmationsMax) return;
    peer.accusers.add(claim.by);
    this.news.set(claim.about, { claim, sent: 0 });
    this.awaitRefutation(peer);
  }

  private deadlineMs({ sinceMs, accusers }: Peer): number {
    return sinceMs + suspicionMs(this.known.size, accusers.size - 1);
  }

  private awaitRefutation(peer: Peer): void {
    const { after, nowMs, number } = this.machine;
    after(Math.max(0, this.deadlineMs(peer) - nowMs()), () => {
      const { claim } = peer;
      if (this.known.get(claim.about) === peer) this.learn({ ...claim, state: 'dead', by: number });
    });
  }

  // --- probing

  private probe(): void {
    const target = this.nextOfRound();
    const { healthMultiplier } = this;
    const { after } = this.machine;
    const probe = target === undefined ? null : this.ping(target);
    let helperCount = 0;
    after(probeTimeoutMs * healthMultiplier, () => {
      if (probe !== null && target !== undefined && !probe.isAcked)
        helperCount = this.probeIndirectly(probe, target);
    });
    after(probeIntervalMs * healthMultiplier, () => {
      if (probe !== null && target !== undefined) this.finishProbe(probe, target, helperCount);
      this.probe();
    });
  }

  /**
   * Returns the next machine to probe. Walking through a shuffled list, instead of drawing each target at
   * random, guarantees that every machine is probed within two passes.
   */
  private nextOfRound(): number | undefined {
    const isThere = ({ claim }: Peer): boolean => claim.state !== 'dead';
    if (this.round.length === 0) this.round = this.machine.random.shuffle(this.others(isThere));
    const target = this.round.pop();
    if (target === undefined || this.known.get(target)?.claim.state !== 'dead') return target;
    return this.nextOfRound();
  }

  private ping(target: number, requester?: Probe['requester']): Probe {
    const number = ++this.lastProbe;
    const probe: Probe = { number, isAcked: false, nacks: 0, ...(requester && { requester }) };
    this.probes.set(number, probe);
    const claim = this.known.get(target)?.claim;
    // If the target is suspected, tell it so in the ping, so that it can refute the suspicion.
    const first = claim?.state === 'suspect' ? [claim] : [];
    this.send(target, { type: 'ping', probe: number, news: [...first, ...this.takeNews()] });
    return probe;
  }

  private onAck(number: number): void {
    const probe = this.probes.get(number);
    if (probe === undefined || probe.isAcked) return;
    probe.isAcked = true;
    if (probe.requester !== undefined)
      this.send(probe.requester.number, { type: 'ack', probe: probe.requester.probe, news: [] });
  }

  private probeIndirectly({ number }: Probe, target: number): number {
    const able = this.others(({ claim }) => claim.state === 'alive' && claim.about !== target);
    const chosen = this.machine.random.shuffle(able).slice(0, helpers);
    for (const helper of chosen) this.send(helper, { type: 'ask for ping', probe: number, target });
    return chosen.length;
  }

  private help(requester: { readonly number: number; readonly probe: number }, target: number): void {
    const probe = this.ping(target, requester);
    this.machine.after(probeTimeoutMs * helperShare, () => {
      this.probes.delete(probe.number);
      if (!probe.isAcked) this.send(requester.number, { type: 'no ack', probe: requester.probe });
    });
  }

  private finishProbe(probe: Probe, target: number, helperCount: number): void {
    this.probes.delete(probe.number);
    if (probe.isAcked) {
      this.adjustHealth(-1);
      return;
    }
    // A helper that sent no response at all suggests that this machine is the unhealthy one.
    this.adjustHealth(helperCount === 0 ? 1 : helperCount - probe.nacks);
    const claim = this.known.get(target)?.claim;
    if (claim !== undefined && claim.state !== 'dead')
      this.receiveClaim({ ...claim, state: 'suspect', by: this.machine.number });
  }

  private adjustHealth(by: number): void {
    this.healthMultiplier = Math.min(healthMultiplierMax, Math.max(1, this.healthMultiplier + by));
  }

  // --- gossiping

  /**
   * Returns the claims for the next packet, preferring those sent least often. A claim that reaches the
   * retransmit limit is not sent again.
   */
  private takeNews(): Claim[] {
    const sendsMax = retransmitFactor * String(this.known.size).length;
    const taken = [...this.news.values()].sort((a, b) => a.sent - b.sent).slice(0, claimsPerPacketMax);
    for (const each of taken) if (++each.sent >= sendsMax) this.news.delete(each.claim.about);
    return taken.map(({ claim }) => claim);
  }

  private gossip(): void {
    const { after, nowMs, random } = this.machine;
    const mayListen = ({ claim, sinceMs }: Peer): boolean =>
      claim.state !== 'dead' || nowMs() - sinceMs < gossipToTheDeadMs;
    const targets =
      this.news.size === 0 ? [] : random.shuffle(this.others(mayListen)).slice(0, gossipTargets);
    for (const target of targets) {
      const news = this.takeNews();
      if (news.length > 0) this.send(target, { type: 'gossip', news });
    }
    after(gossipIntervalMs, () => this.gossip());
  }

  /**
   * Exchanges the full state with a random live machine. Sometimes also tries a dead one, so that the two
   * sides of a healed partition merge.
   */
  private exchange(): void {
    const { after, random } = this.machine;
    const there = this.others(({ claim }) => claim.state !== 'dead');
    const dead = this.others(({ claim }) => claim.state === 'dead');
    const partners = there.length === 0 ? [] : [random.pick(there)];
    if (dead.length > 0 && random.chance(dead.length, Math.max(dead.length, there.length)))
      partners.push(random.pick(dead));
    for (const partner of partners) this.send(partner, { type: 'exchange', all: this.claims() });
    after(exchangeIntervalMs, () => this.exchange());
  }

  /**
   * Merges another machine's full state. A machine that the sender considers dead may have returned, so it is
   * only marked as suspect here, which gives it a chance to refute.
   */
  private merge(all: readonly Claim[]): void {
    this.receiveClaims(all.map((claim) => (claim.state === 'dead' ? { ...claim, state: 'suspect' } : claim)));
  }

  private join(): void {
    const { after, members, number } = this.machine;
    const missing = members.slice(0, seeds).filter((seed) => seed !== number && !this.known.has(seed));
    for (const seed of missing) this.send(seed, { type: 'exchange', all: this.claims() });
    if (missing.length > 0) after(joinIntervalMs, () => this.join());
  }
}

function isNewer(claim: Claim, than: Claim): boolean {
  if (claim.incarnation !== than.incarnation) return claim.incarnation > than.incarnation;
  return order.indexOf(claim.state) > order.indexOf(than.state);
}

/**
 * Returns how long a suspect has to refute. The timeout grows with the cluster size and shrinks with each
 * confirmation.
 */
export function suspicionMs(machines: number, confirmations: number): number {
  const shortestMs = suspicionFactor * Math.max(1, log10(machines)) * probeIntervalMs;
  // The cluster is too small to provide `confirmationsMax` confirmations, so use the minimum timeout.
  if (machines - 2 < confirmationsMax) return shortestMs;
  return shortestMs * (suspicionMaxFactor - (suspicionMaxFactor - 1) * (confirmed[confirmations] ?? 1));
}

/**
 * How far the suspicion timeout has shrunk towards its minimum, by number of confirmations: log(confirmations
 * + 1) / log(confirmationsMax + 1).
 */
const confirmed = [0, 0.631, 1];

/**
 * Computes the base-10 logarithm by repeated squaring, because Math.log10 differs between JavaScript engines.
 */
function log10(of: number): number {
  let rest = of;
  let log = 0;
  for (; rest >= 10; rest /= 10) log++;
  for (let share = 1 / 2; share > 1 / 1024; share /= 2) {
    rest *= rest;
    if (rest < 10) continue;
    rest /= 10;
    log += share;
  }
  return log;
}
