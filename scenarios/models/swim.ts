/**
 * Who is there: membership by gossip, as Consul's serf has it (SWIM with suspicion, and Lifeguard's patience).
 *
 *     each second   every machine pings one other, in a shuffled round, so that everybody's turn comes
 *     no answer     three others are asked to ping it
 *     still none    it is suspected, and that is spread. It may hear of it, and refute
 *     nobody did    it is dead, for whoever waited long enough, and that is spread, too
 *
 * Promised: everybody soon learns of a machine's end, at a price for each machine that doesn't grow with their number. Not promised: that two
 * machines think the same at the same time. There is no leader, no quorum and no disk.
 *
 * What one machine says of another is a claim, and claims have an order: the higher incarnation wins, and within one incarnation dead beats
 * suspect beats alive. So all who have heard the same claims think the same, in whatever order they came. Only the machine itself raises its
 * incarnation, and that is how it refutes:
 *
 *     n1 says   n3 suspect 4              n3 did not answer
 *     n3 says   n3 alive 5                it was only slow
 *     n2 says   n3 dead 4                 comes late, and changes nothing any more
 *
 * Left out: leaving on purpose, the ping over TCP, encryption, what keeps the full exchanges of large clusters rare.
 * Sources: the SWIM paper (Das, Gupta, Motivala 2002), the Lifeguard paper (Dadgar, Phillips, Currey 2017), Consul's reference of `gossip_lan`.
 */
import type { Machine, Program } from '../../sim/runtimes/callback/callback.ts';

/** Consul's defaults for machines in one network. */
const probeIntervalMs = 1000;
const probeTimeoutMs = 500;
const helpers = 3;
const gossipIntervalMs = 200;
const gossipTargets = 3;
const exchangeIntervalMs = 30_000;
/** Who died is told the news for so long: it may not be dead. */
const gossipToTheDeadMs = 30_000;
/** A claim is sent so many times for each digit of the machines' number. */
const retransmitFactor = 4;
const suspicionFactor = 4;
/** A suspicion that nobody shares lasts so many times longer. */
const suspicionMaxFactor = 6;
/** Of others who suspect the same machine: then it has the shortest time. */
const confirmationsMax = 2;
/** How many times slower a machine may take itself to be. */
const patienceMax = 8;
/** Of the time that an answer may take, a helper waits so much before it says that it got none. */
const helperShare = 0.8;
/** What fits into one packet. */
const claimsPerPacketMax = 30;
/** Machines that everybody is told at its start, to join the others by them. */
const seeds = 3;
const joinIntervalMs = 1000;

type State = 'alive' | 'suspect' | 'dead';
const order: readonly State[] = ['alive', 'suspect', 'dead'];

interface Claim {
  readonly about: number;
  readonly state: State;
  readonly incarnation: number;
  /** Who found it out. */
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
  /** Who says so: of a suspect, all who found it out for themselves. */
  readonly accusers: Set<number>;
}

interface Probe {
  readonly number: number;
  isAnswered: boolean;
  /** Helpers who got no answer, either: so it is not this machine that is cut off. */
  refusals: number;
  /** Who asked for it, and what it calls it. */
  readonly asker?: { readonly number: number; readonly probe: number };
}

/** What a machine thinks of all, for whoever asks it. */
export interface View {
  readonly alive: readonly number[];
  readonly suspect: readonly number[];
  readonly dead: readonly number[];
}

export class Gossiper implements Program {
  private readonly machine: Machine;
  private readonly known = new Map<number, Peer>();
  /** What is still to be spread, and how often it was sent. */
  private readonly news = new Map<number, { readonly claim: Claim; sent: number }>();
  private readonly probes = new Map<number, Probe>();
  private lastProbe = 0;
  /** Whose turn is still to come. */
  private round: number[] = [];
  /** 1 if all is well. A machine that misses answers may itself be slow: it waits longer before it accuses others. */
  private patience = 1;

  constructor(machine: Machine) {
    this.machine = machine;
    const { number, random } = machine;
    this.learn({ about: number, state: 'alive', incarnation: 1, by: number });
    machine.show({ role: 'follower' });
    this.join();
    // Machines that start together don't speak together.
    machine.after(random.between(0, probeIntervalMs), () => this.probe());
    machine.after(random.between(0, gossipIntervalMs), () => this.gossip());
    machine.after(random.between(0, exchangeIntervalMs), () => this.exchange());
  }

  onRequest(_: unknown, answer: (response: unknown) => void): void {
    const view: View = { alive: this.all('alive'), suspect: this.all('suspect'), dead: this.all('dead') };
    answer(view);
  }

  onMessage(message: unknown, from: number): void {
    const got = message as Message;
    switch (got.type) {
      case 'ping':
        this.hearAll(got.news);
        this.send(from, { type: 'ack', probe: got.probe, news: this.takeNews() });
        break;
      case 'ack':
        this.hearAll(got.news);
        this.answered(got.probe);
        break;
      case 'ask for ping':
        this.help({ number: from, probe: got.probe }, got.target);
        break;
      case 'no ack': {
        const probe = this.probes.get(got.probe);
        if (probe !== undefined) probe.refusals++;
        break;
      }
      case 'gossip':
        this.hearAll(got.news);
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

  // --- what it hears

  private hearAll(claims: readonly Claim[]): void {
    for (const claim of claims) this.hear(claim);
  }

  private hear(claim: Claim): void {
    const peer = this.known.get(claim.about);
    if (peer === undefined) {
      // Who never heard of a machine need not know that it ended.
      if (claim.state === 'alive') this.learn(claim);
    } else if (isNewer(claim, peer.claim)) {
      if (claim.about === this.machine.number) this.refute(claim);
      else this.learn(claim);
    } else if (claim.state === 'suspect' && !isNewer(peer.claim, claim)) this.confirm(peer, claim);
  }

  /** The others hold something against this machine, or remember an earlier life of it. */
  private refute({ about, state, incarnation }: Claim): void {
    if (state === 'suspect') this.growPatience(1);
    this.learn({ about, state: 'alive', incarnation: incarnation + 1, by: about });
  }

  private learn(claim: Claim): void {
    const { about, state, by } = claim;
    const before = this.known.get(about)?.claim.state;
    const peer = { claim, sinceMs: this.machine.nowMs(), accusers: new Set([by]) };
    this.known.set(about, peer);
    this.news.set(about, { claim, sent: 0 });
    if (state === 'suspect') this.awaitRefutation(peer);
    if (before !== undefined && before !== state) this.machine.log(`n${about} is ${state}, says n${by}`);
  }

  /** Somebody else found it out, too: the suspect has less time left, and the others are to know. */
  private confirm(peer: Peer, claim: Claim): void {
    if (peer.accusers.has(claim.by) || peer.accusers.size > confirmationsMax) return;
    peer.accusers.add(claim.by);
    this.news.set(claim.about, { claim, sent: 0 });
    this.awaitRefutation(peer);
  }

  private awaitRefutation(peer: Peer): void {
    const { after, nowMs, number } = this.machine;
    const endMs = peer.sinceMs + suspicionMs(this.known.size, peer.accusers.size - 1);
    after(Math.max(0, endMs - nowMs()), () => {
      const { claim } = peer;
      if (this.known.get(claim.about) === peer) this.learn({ ...claim, state: 'dead', by: number });
    });
  }

  // --- what it finds out: one probe after the other

  private probe(): void {
    const target = this.nextOfRound();
    const { patience } = this;
    const { after } = this.machine;
    const probe = target === undefined ? null : this.ping(target);
    let asked = 0;
    after(probeTimeoutMs * patience, () => {
      if (probe !== null && target !== undefined && !probe.isAnswered) asked = this.askForHelp(probe, target);
    });
    after(probeIntervalMs * patience, () => {
      if (probe !== null && target !== undefined) this.judge(probe, target, asked);
      this.probe();
    });
  }

  /** A round is shuffled, not drawn: so a machine waits for its turn for two rounds at most. */
  private nextOfRound(): number | undefined {
    const isThere = ({ claim }: Peer): boolean => claim.state !== 'dead';
    if (this.round.length === 0) this.round = this.machine.random.shuffle(this.others(isThere));
    const target = this.round.pop();
    if (target === undefined || this.known.get(target)?.claim.state !== 'dead') return target;
    return this.nextOfRound();
  }

  private ping(target: number, asker?: Probe['asker']): Probe {
    const number = ++this.lastProbe;
    const probe: Probe = { number, isAnswered: false, refusals: 0, ...(asker && { asker }) };
    this.probes.set(number, probe);
    const claim = this.known.get(target)?.claim;
    // A suspect is to hear of it first of all.
    const first = claim?.state === 'suspect' ? [claim] : [];
    this.send(target, { type: 'ping', probe: number, news: [...first, ...this.takeNews()] });
    return probe;
  }

  private answered(number: number): void {
    const probe = this.probes.get(number);
    if (probe === undefined || probe.isAnswered) return;
    probe.isAnswered = true;
    if (probe.asker !== undefined)
      this.send(probe.asker.number, { type: 'ack', probe: probe.asker.probe, news: [] });
  }

  private askForHelp({ number }: Probe, target: number): number {
    const able = this.others(({ claim }) => claim.state === 'alive' && claim.about !== target);
    const asked = this.machine.random.shuffle(able).slice(0, helpers);
    for (const helper of asked) this.send(helper, { type: 'ask for ping', probe: number, target });
    return asked.length;
  }

  private help(asker: { readonly number: number; readonly probe: number }, target: number): void {
    const probe = this.ping(target, asker);
    this.machine.after(probeTimeoutMs * helperShare, () => {
      this.probes.delete(probe.number);
      if (!probe.isAnswered) this.send(asker.number, { type: 'no ack', probe: asker.probe });
    });
  }

  private judge(probe: Probe, target: number, asked: number): void {
    this.probes.delete(probe.number);
    if (probe.isAnswered) {
      this.growPatience(-1);
      return;
    }
    // Helpers who say nothing at all speak against this machine.
    this.growPatience(asked === 0 ? 1 : asked - probe.refusals);
    const claim = this.known.get(target)?.claim;
    if (claim !== undefined && claim.state !== 'dead')
      this.hear({ ...claim, state: 'suspect', by: this.machine.number });
  }

  private growPatience(by: number): void {
    this.patience = Math.min(patienceMax, Math.max(1, this.patience + by));
  }

  // --- what it spreads

  /** What was sent least goes first, and is forgotten when it was sent often enough for all to have it. */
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

  /** Two machines tell each other all they know. Now and then one of them is a dead one: so the halves of a healed network find each other. */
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

  /** What another has long known as dead may have come back: it is suspected here, so that it can refute. */
  private merge(all: readonly Claim[]): void {
    this.hearAll(all.map((claim) => (claim.state === 'dead' ? { ...claim, state: 'suspect' } : claim)));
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

/** How long a suspect has to refute, among so many machines: less with each one that found it out for itself. */
export function suspicionMs(machines: number, confirmations: number): number {
  const shortestMs = suspicionFactor * Math.max(1, log10(machines)) * probeIntervalMs;
  // In a cluster so small nobody can confirm it.
  if (machines - 2 < confirmationsMax) return shortestMs;
  return shortestMs * (suspicionMaxFactor - (suspicionMaxFactor - 1) * (confirmed[confirmations] ?? 1));
}

/** log(confirmations + 1) / log(confirmationsMax + 1) */
const confirmed = [0, 0.631, 1];

/** By squaring: Math.log10 differs between engines. */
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
