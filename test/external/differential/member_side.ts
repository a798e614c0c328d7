/** A single detcd member on a virtual disk. Its virtual clock advances only as far as each response needs. */
import type { ClusterMember } from '../../../core/api/cluster.ts';
import type { ClientRequest, ClientResponse } from '../../../core/api/rpcs.ts';
import type { WatchRequest, WatchResponse } from '../../../core/api/watch.ts';
import { type ByteString, toText } from '../../../core/base/bytes.ts';
import { nodeId, NodeIdTable, type RequestId, requestId } from '../../../core/base/ids.ts';
import { nsPerMs } from '../../../core/limits.ts';
import type { StreamId } from '../../../core/ports.ts';
import { memberDefaults } from '../../../core/server/config.ts';
import { Member } from '../../../core/server/member.ts';
import type { EtcdPorts } from '../../../core/server/ports.ts';
import { type DiskHost, VirtualDisk } from '../../../sim/world/disk/disk.ts';
import { RandomStream } from '../../../sim/world/random.ts';
import { memberTimes, type Side, type WatchFeed } from './side.ts';
import { Timeline } from './timeline.ts';

/** Virtual time allowed for a response or for a watch's events. */
const timeoutNs = 20_000 * nsPerMs;
const syncNs = 1000;
const clientWindow = 1_000_000;
/**
 * This member's id. Added members get the following ids. All are far from the fixed lease ids that the
 * test's requests use.
 */
const ownId = 0x1000n;
const firstNewId = ownId + 1n;

export class MemberSide implements Side {
  readonly name = 'detcd';
  readonly member: Member;
  private readonly timeline = new Timeline();
  private readonly disk: VirtualDisk;
  private readonly responses = new Map<RequestId, ClientResponse>();
  private readonly feeds = new Map<StreamId, MemberWatch>();
  private readonly log: string[] = [];
  private nextRequest = 1;
  private nextStream = 1;

  /** `place` is the etcd member whose name and URLs this member copies. */
  constructor(place: ClusterMember) {
    const random = new RandomStream('differential');
    this.disk = new VirtualDisk(this.diskHost(), { syncMinNs: syncNs, syncMeanNs: 0 }, random.fork('disk'));
    const { heartbeatMs, electionMs } = memberTimes;
    const name = toText(place.name);
    const self = { id: nodeId(1), name, peerUrls: place.peerURLs.map((url) => toText(url)) };
    let added = 0n;
    const config = {
      ...memberDefaults,
      id: self.id,
      name,
      clientUrls: place.clientURLs.map((url) => toText(url)),
      clusterId: 7n,
      initialMembers: [self],
      newMemberId: () => firstNewId + added++,
      ids: new NodeIdTable([[self.id, ownId]]),
      heartbeatIntervalMs: heartbeatMs,
      electionTicks: electionMs / heartbeatMs,
    };
    this.member = new Member(config, this.ports(random.fork('member')), null);
    this.member.start();
    const leading = this.timeline.run(timeoutNs, () => this.member.role === 'leader');
    if (!leading) throw new Error(`the detcd member did not become leader: ${this.log.join('; ')}`);
    // Like etcd, wait until it has published its attributes and decided the cluster version.
    this.timeline.run(1000 * nsPerMs, () => false);
  }

  private diskHost(): DiskHost {
    const nothing = (): void => undefined;
    return {
      nowNs: () => this.timeline.nowNs,
      scheduleCompletion: (id, atNs) => this.timeline.at(atNs, () => this.completeSync(id)),
      onWrite: nothing,
      onSyncStart: nothing,
      onSyncDone: nothing,
      onRename: nothing,
      onTruncate: nothing,
      onRemove: nothing,
      onFault: nothing,
    };
  }

  private completeSync(id: number): void {
    const done = this.disk.completeSync(id);
    if (done !== null) this.member.onDisk(done.token, done.error);
  }

  private ports(random: RandomStream): EtcdPorts {
    const nothing = (): void => undefined;
    return {
      clock: {
        nowNs: () => this.timeline.nowNs,
        wallNs: () => BigInt(this.timeline.nowNs),
        armTimer: (token, delayNs) =>
          this.timeline.at(this.timeline.nowNs + delayNs, () => this.member.onTimer(token)),
      },
      network: {
        send: nothing,
        sendSnapshot: nothing,
        respond: (id, response) => void this.responses.set(id, response),
        sendWatch: (stream, response) => this.feeds.get(stream)?.received.push(response),
        closeWatch: (stream) => void this.feeds.delete(stream),
        // The cluster has only this member, so every call to a peer fails after 1 ms.
        callPeer: (_to, _call, token) =>
          this.timeline.at(this.timeline.nowNs + nsPerMs, () => this.member.onPeerResponse(token, null)),
        respondToPeer: nothing,
      },
      disk: this.disk,
      random,
      log: { enabled: (level) => level === 'error', line: (_level, text) => void this.log.push(text) },
    };
  }

  call(request: ClientRequest, token?: ByteString): Promise<ClientResponse> {
    const id = requestId(this.nextRequest++);
    this.member.onRequest(id, request, token);
    this.timeline.run(timeoutNs, () => this.responses.has(id));
    const response = this.responses.get(id);
    this.responses.delete(id);
    if (response === undefined) {
      const state = this.member.failed ? `it has stopped: ${this.log.join('; ')}` : 'it is still running';
      return Promise.reject(new Error(`the detcd member did not respond to ${request.kind}; ${state}`));
    }
    return Promise.resolve(response);
  }

  openWatch(token?: ByteString): WatchFeed {
    const stream = this.nextStream++;
    const feed = new MemberWatch(this.member, this.timeline, stream);
    this.feeds.set(stream, feed);
    this.member.onWatchOpen(stream, clientWindow, token);
    return feed;
  }

  pass(ms: number): Promise<void> {
    this.timeline.run(ms * nsPerMs, () => false);
    return Promise.resolve();
  }

  stop(): Promise<void> {
    return Promise.resolve();
  }
}

class MemberWatch implements WatchFeed {
  readonly received: WatchResponse[] = [];
  private readonly member: Member;
  private readonly timeline: Timeline;
  private readonly stream: StreamId;

  constructor(member: Member, timeline: Timeline, stream: StreamId) {
    this.member = member;
    this.timeline = timeline;
    this.stream = stream;
  }

  send(request: WatchRequest): void {
    this.member.onWatchRequest(this.stream, request);
  }

  until(condition: () => boolean): Promise<void> {
    this.timeline.run(timeoutNs, condition);
    return Promise.resolve();
  }

  close(): void {
    this.member.onWatchClosed(this.stream);
  }
}
