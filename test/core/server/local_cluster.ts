import type { ClientRequest, ClientResponse } from '../../../core/api/rpcs.ts';
import type { ByteString } from '../../../core/base/bytes.ts';
import { type NodeId, nodeId, NodeIdTable, type RequestId, requestId } from '../../../core/base/ids.ts';
import type { Token } from '../../../core/ports.ts';
import { type Message, MessageType } from '../../../core/raft/message.ts';
import { type MemberConfig, memberDefaults } from '../../../core/server/config.ts';
import type { MemberSecurity } from '../../../core/server/member.ts';
import type { MemberObserver } from '../../../core/server/observer.ts';
import type { PeerResponse, PeerCall } from '../../../core/server/ports.ts';
import { type LocalHost, LocalMember } from './local_member.ts';

export interface LocalClusterParts {
  readonly config?: Partial<MemberConfig>;
  readonly security?: () => MemberSecurity;
  readonly observer?: (member: number) => Partial<MemberObserver>;
}

interface Due {
  readonly atNs: number;
  readonly member: LocalMember;
  readonly incarnation: number;
  readonly token: Token;
}

/** A unit of work for one member. It is deferred while the member is paused. */
interface Step {
  readonly to: LocalMember;
  readonly run: () => void;
}

/** An in-memory cluster with no network or disk latency. Time advances only when the test calls `run`. */
export class LocalCluster implements LocalHost {
  nowNs = 0;
  readonly members: LocalMember[] = [];
  /** Called for each message. Returning false drops it. */
  filter: (message: Message) => boolean = () => true;
  readonly sent: Message[] = [];
  /** Rewrites peer responses in transit. */
  rewritePeerResponse: (response: PeerResponse) => PeerResponse = (response) => response;
  readonly peerResponses: PeerResponse[] = [];
  private readonly parts: LocalClusterParts;
  private timers: Due[] = [];
  private steps: Step[] = [];
  private readonly calls = new Map<
    RequestId,
    { readonly from: LocalMember; readonly to: LocalMember; readonly token: Token }
  >();
  private nextCall = 1;
  private settling = false;
  private readonly size: number;

  constructor(size = 3, parts: LocalClusterParts = {}) {
    this.parts = parts;
    this.size = size;
    for (let id = 1; id <= size; id++) this.make(id, false);
    for (const member of this.members) member.start();
    this.settle();
  }

  private make(id: number, joins: boolean): LocalMember {
    const initialMembers = Array.from({ length: this.size }, (_, i) => ({
      id: nodeId(i + 1),
      name: `n${i + 1}`,
      peerUrls: [`http://n${i + 1}:2380`],
    }));
    const config: MemberConfig = {
      ...memberDefaults,
      id: nodeId(id),
      name: `n${id}`,
      clientUrls: [`http://n${id}:2379`],
      clusterId: 7n,
      initialMembers,
      joins,
      newMemberId: (urls) => BigInt(/n(\d+)/.exec(urls[0] ?? '')?.[1] ?? 99),
      ids: new NodeIdTable(),
      bugs: new Set(),
      ...this.parts.config,
    };
    const { security, observer } = this.parts;
    const parts = {
      ...(security === undefined ? {} : { security: security() }),
      ...(observer === undefined ? {} : { observer: observer(id) }),
    };
    const member = new LocalMember(this, config, parts);
    this.members.push(member);
    return member;
  }

  /** Starts the member that was added to the cluster with this id. */
  join(id: number): LocalMember {
    const member = this.make(id, true);
    member.start();
    this.settle();
    return member;
  }

  n(number: number): LocalMember {
    const member = this.members.find((each) => each.number === number);
    if (member === undefined) throw new Error(`there is no n${number}`);
    return member;
  }

  // --- ports

  arm(member: LocalMember, token: Token, delayNs: number): void {
    this.timers.push({ atNs: this.nowNs + delayNs, member, incarnation: member.incarnation, token });
  }

  wake(): void {}

  send(from: LocalMember, message: Message, database: Uint8Array | null): void {
    this.sent.push(message);
    const to = this.members.find(({ number }) => number === message.to);
    const passes = to !== undefined && !from.isolated && !to.isolated && this.filter(message);
    if (database !== null) {
      const delivered = passes && to.up;
      this.push(from, () => from.member.onSnapshotSent(message.to, delivered));
    }
    if (passes) this.deliver(to, message, database);
  }

  deliver(to: LocalMember, message: Message, database: Uint8Array | null = null): void {
    this.push(to, () => {
      if (message.type === MessageType.snap && database !== null) to.member.onSnapshot(message, database);
      else to.member.onMessage(message);
    });
  }

  callPeer(from: LocalMember, toId: NodeId, call: PeerCall, token: Token): void {
    const to = this.members.find(({ number }) => number === toId);
    if (to === undefined || !to.runs || from.isolated || to.isolated) {
      this.push(from, () => from.member.onPeerResponse(token, null));
      return;
    }
    const id = requestId(this.nextCall++);
    this.calls.set(id, { from, to, token });
    this.push(to, () => to.member.onPeerCall(id, from.config.id, call));
  }

  respondToPeer(id: RequestId, given: PeerResponse): void {
    const response = this.rewritePeerResponse(given);
    const call = this.calls.get(id);
    this.calls.delete(id);
    this.peerResponses.push(response);
    if (call === undefined) return;
    const { from, to, token } = call;
    const delivered = from.isolated || to.isolated ? null : response;
    this.push(from, () => from.member.onPeerResponse(token, delivered));
  }

  private push(to: LocalMember, work: () => void): void {
    const { incarnation } = to;
    this.steps.push({ to, run: () => to.incarnation === incarnation && to.up && work() });
  }

  // --- time

  /** Runs all pending work without advancing time. */
  settle(): void {
    if (this.settling) return;
    this.settling = true;
    for (let worked = true; worked;) {
      worked = false;
      for (const member of this.members) while (member.completeSync()) worked = true;
      const ready = this.steps.filter(({ to }) => !to.paused);
      this.steps = this.steps.filter(({ to }) => to.paused);
      for (const { run } of ready) run();
      if (ready.length > 0) worked = true;
    }
    this.settling = false;
  }

  /** Advances time, firing timers in order and settling after each. */
  run(ms: number, until: () => boolean = () => false): void {
    const endNs = this.nowNs + ms * 1_000_000;
    this.settle();
    while (!until()) {
      const due = this.nextDue(endNs);
      if (due === undefined) break;
      this.timers.splice(this.timers.indexOf(due), 1);
      this.nowNs = Math.max(this.nowNs, due.atNs);
      if (due.member.incarnation === due.incarnation && due.member.runs) due.member.member.onTimer(due.token);
      this.settle();
    }
    if (!until()) this.nowNs = Math.max(this.nowNs, endNs);
  }

  private nextDue(endNs: number): Due | undefined {
    let next: Due | undefined;
    for (const due of this.timers) {
      if (due.member.paused || due.atNs > endNs) continue;
      if (next === undefined || due.atNs < next.atNs) next = due;
    }
    return next;
  }

  // --- helpers for tests

  /** Runs until there is a leader, other than member `not`, that accepts requests. */
  elect(not = 0): LocalMember {
    const led = (): boolean => {
      const leader = this.leader(not);
      return leader !== null && this.status(leader).kind === 'status';
    };
    this.run(20_000, led);
    const leader = this.leader(not);
    if (leader === null) throw new Error('no leader was elected');
    this.run(500);
    return leader;
  }

  private status(member: LocalMember): ClientResponse {
    const id = member.request({ kind: 'status', status: {} });
    return member.responses.get(id) as ClientResponse;
  }

  leader(not = 0): LocalMember | null {
    const leaders = this.members.filter(
      ({ runs, isolated, number, member }) =>
        runs && !isolated && number !== not && member.role === 'leader' && member.appliedIndex > 0,
    );
    return leaders.sort((a, b) => b.member.term - a.member.term)[0] ?? null;
  }

  followers(): LocalMember[] {
    const leader = this.leader();
    return this.members.filter((member) => member !== leader);
  }

  /** Sends a request and runs until its response arrives. Throws after `ms`. */
  call(member: LocalMember, request: ClientRequest, token?: ByteString, ms = 15_000): ClientResponse {
    const id = member.request(request, token);
    this.run(ms, () => member.responses.has(id));
    const response = member.responses.get(id);
    if (response === undefined) throw new Error(`no response to ${request.kind} within ${ms} ms`);
    return response;
  }

  crash(member: LocalMember): void {
    member.crash();
    for (const [id, { from, to, token }] of this.calls) {
      if (to !== member) continue;
      this.calls.delete(id);
      this.push(from, () => from.member.onPeerResponse(token, null));
    }
  }

  restart(member: LocalMember): void {
    if (member.up) this.crash(member);
    member.start();
    this.settle();
  }
}
