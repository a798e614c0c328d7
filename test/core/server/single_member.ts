import type { ClientRequest, ClientResponse } from '../../../core/api/rpcs.ts';
import { nodeId, NodeIdTable, type RequestId, requestId } from '../../../core/base/ids.ts';
import type { BugId } from '../../../core/bugs.ts';
import { heartbeatIntervalMs, nsPerMs } from '../../../core/limits.ts';
import type { DiskErrorCode, Random } from '../../../core/ports.ts';
import type { Message } from '../../../core/raft/message.ts';
import { type MemberConfig, memberDefaults } from '../../../core/server/config.ts';
import { Member } from '../../../core/server/member.ts';
import type { MemberObserver } from '../../../core/server/observer.ts';
import type { EtcdPorts } from '../../../core/server/ports.ts';
import { type DiskHost, VirtualDisk } from '../../../sim/world/disk/disk.ts';
import type { CrashMode } from '../../../sim/world/disk/faults.ts';
import { RandomStream } from '../../../sim/world/random.ts';

const always: Random = { below: () => 0 };

/** Optional overrides and hooks for a test. */
export interface SingleMemberParts {
  readonly config?: Partial<MemberConfig>;
  readonly observer?: Partial<MemberObserver>;
  /** Creates the disk to start on. Default: an empty disk. */
  readonly disk?: (host: DiskHost) => VirtualDisk;
  /** Called after each operation that changes the disk or makes data durable. */
  readonly onDiskStep?: () => void;
}

/** A single member and its disk. The test controls when time advances and syncs complete. */
export class SingleMember {
  nowNs = 0;
  member: Member;
  readonly disk: VirtualDisk;
  readonly sent: Message[] = [];
  readonly responses = new Map<RequestId, ClientResponse>();
  readonly failures: string[] = [];
  readonly ids = new NodeIdTable();
  private syncs: number[] = [];
  private nextRequest = 1;
  private readonly bugs: ReadonlySet<BugId>;
  private readonly peers: number;
  private readonly parts: SingleMemberParts;

  constructor(peers = 1, bugs: readonly BugId[] = [], parts: SingleMemberParts = {}) {
    this.bugs = new Set(bugs);
    this.peers = peers;
    this.parts = parts;
    const host = this.diskHost();
    const latency = { syncMinNs: 1, syncMeanNs: 0 };
    this.disk = parts.disk?.(host) ?? new VirtualDisk(host, latency, new RandomStream('disk'));
    this.member = this.start();
  }

  private diskHost(): DiskHost {
    const step = (): void => this.parts.onDiskStep?.();
    return {
      nowNs: () => this.nowNs,
      scheduleCompletion: (id) => void this.syncs.push(id),
      onWrite: step,
      onSyncStart: step,
      onSyncDone: step,
      onRename: step,
      onTruncate: step,
      onRemove: step,
      onFault: () => undefined,
    };
  }

  private start(): Member {
    const ports: EtcdPorts = {
      clock: { nowNs: () => this.nowNs, wallNs: () => BigInt(this.nowNs), armTimer: () => undefined },
      network: {
        send: (_to, message) => void this.sent.push(message),
        sendSnapshot: (_to, message) => void this.sent.push(message),
        sendWatch: () => undefined,
        closeWatch: () => undefined,
        callPeer: () => undefined,
        respondToPeer: () => undefined,
        respond: (request, response) => void this.responses.set(request, response),
      },
      disk: this.disk,
      random: always,
      log: { enabled: () => false, line: () => undefined },
    };
    const nothing = (): void => undefined;
    const observer: MemberObserver = {
      onAppend: nothing,
      onApply: nothing,
      onWriteAcknowledged: nothing,
      onSnapshotSaved: nothing,
      onSnapshotInstalled: nothing,
      onRecovered: nothing,
      ...this.parts.observer,
      onFailed: (reason) => void this.failures.push(reason),
    };
    const initialMembers = Array.from({ length: this.peers }, (_, i) => ({
      id: nodeId(i + 1),
      name: `n${i + 1}`,
      peerUrls: [`http://n${i + 1}:2380`],
    }));
    const identity = {
      id: nodeId(1),
      name: 'n1',
      clientUrls: ['http://n1:2379'],
      newMemberId: () => 99n,
      clusterId: 7n,
      initialMembers,
      ids: this.ids,
    };
    const config = { ...memberDefaults, ...identity, bugs: this.bugs, ...this.parts.config };
    const member = new Member(config, ports, observer);
    member.start();
    return member;
  }

  /** Simulates a power loss, by default dropping unsynced writes, then restarts the member. */
  restart(mode: CrashMode = 'drop', random: Random = always): void {
    this.disk.crash(random, mode);
    this.syncs = [];
    this.member = this.start();
  }

  /** Restarts the process. The page cache survives. */
  restartProcess(): void {
    this.disk.abandonSyncs();
    this.member = this.start();
  }

  /** Completes all submitted syncs, including any that they trigger. */
  completeSyncs(error: DiskErrorCode | null = null): void {
    while (this.completeSync(error));
  }

  /** Completes the oldest sync; false if there is none. */
  completeSync(error: DiskErrorCode | null = null): boolean {
    const id = this.syncs.shift();
    if (id === undefined) return false;
    const done = this.disk.completeSync(id);
    if (done !== null && !this.member.failed) this.member.onDisk(done.token, error ?? done.error);
    return true;
  }

  get syncsInFlight(): number {
    return this.syncs.length;
  }

  tick(times = 1): void {
    for (let i = 0; i < times; i++) {
      this.nowNs += heartbeatIntervalMs * nsPerMs;
      this.member.onTimer(0);
    }
  }

  /** Ticks and completes syncs until the member is the leader. */
  lead(): void {
    for (let i = 0; i < 50 && this.member.role !== 'leader'; i++) {
      this.completeSyncs();
      this.tick();
    }
    this.completeSyncs();
  }

  request(request: ClientRequest): RequestId {
    const id = requestId(this.nextRequest++);
    this.member.onRequest(id, request);
    return id;
  }
}
