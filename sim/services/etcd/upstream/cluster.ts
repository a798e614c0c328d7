/**
 * A cluster of upstream etcd. Its members are Go programs with a few hooks (hooks.ts). Everything that the
 * simulator knows about them comes from outside:
 *
 *     workload's clients --gRPC--> :2379        their history (client_transport.ts)
 *     programs --gRPC or JSON--> :2379          their history (program_calls.ts)
 *     simulator --gRPC, loopback--> :2379       administrative requests and the final checks
 *     member <--rafthttp--> :2380               Raft messages and commit indexes (peer_traffic.ts)
 *     member --> its log                        roles, membership and snapshots (member_log.ts)
 *     member --> its database file              its state at each commit (database_invariants.ts)
 */
import { errors } from '../../../../core/api/errors.ts';
import type { ClientRequest, ClientResponse } from '../../../../core/api/rpcs.ts';
import { type ByteString, emptyByteString, fromText } from '../../../../core/base/bytes.ts';
import { nsPerMs } from '../../../../core/limits.ts';
import { msg } from '../../../base/message.ts';
import { UsageError } from '../../../base/usage_error.ts';
import type { FaultInjector } from '../../../run/machines/fault_injector.ts';
import type { ProcessHost, Runtime } from '../../../run/machines/process.ts';
import type { World } from '../../../run/world/world.ts';
import type { Hook } from '../../../runtimes/go/patch.ts';
import { GoRuntime } from '../../../runtimes/go/runtime.ts';
import type { Exchange } from '../checkers/api/exchanges.ts';
import { BaseCluster, type Respond } from '../cluster/base_cluster.ts';
import { type ClientActor, ignoredCall } from '../clients/client_actor.ts';
import type { EtcdFaultContext } from '../faults/context.ts';
import { adminRequest, machineAt } from '../state/machine.ts';
import { type CommittedEntry, ClusterState, type ClusterStateOptions } from '../state/cluster_state.ts';
import type { CallTraffic } from './call_traffic.ts';
import { GrpcTransport } from './client_transport.ts';
import { WrittenEntries } from './database_invariants.ts';
import type { Evidence } from './evidence.ts';
import { siteOf, sitesOf } from './failpoints.ts';
import { configure, memberFlags } from './flags.ts';
import { namesOf } from './hooks.ts';
import { withSimulatedPeerUrls } from './imported.ts';
import type { IssueFilter } from './issue_filter.ts';
import { UpstreamMachine } from './machine.ts';
import { UpstreamMember } from './member_log.ts';
import { Membership } from './membership.ts';
import { Observations } from './observations.ts';
import { PeerTraffic } from './peer_traffic.ts';
import { ProgramCalls } from './program_calls.ts';
import type { Subject } from './subject.ts';
import { buildEtcd, findVersion } from './versions.ts';

/** Whether the member rejected a request only because the simulator has no credentials. */
export function needsCredentials(response: ClientResponse | null): boolean {
  // Some RPCs of older releases return the same error with the prefix of its package.
  const message = response?.kind === 'error' ? response.message.replace(/^auth: /, 'etcdserver: ') : null;
  return [errors.userEmpty, errors.permissionDenied, errors.invalidAuthToken].some(
    (each) => each.message === message,
  );
}

const root = fromText('root');

function rootPasswordIn({ request }: Exchange): ByteString[] {
  const body =
    request.kind === 'user_add'
      ? request.user_add
      : request.kind === 'user_change_password'
        ? request.user_change_password
        : null;
  return body?.name === root ? [body.password ?? emptyByteString] : [];
}

function rejectV2(): never {
  throw new UsageError(
    'client.v2() and client.v2Watch() are not applicable to upstream etcd: use the v3 API.',
  );
}

/** The members and clients of one run. */
export class UpstreamCluster extends BaseCluster<UpstreamMachine> {
  readonly faultContext: EtcdFaultContext;
  readonly programCalls = new ProgramCalls(this);
  /** The token of the simulator's own requests, once one of them has needed it. */
  rootToken: ByteString | undefined;
  readonly tolerates: BaseCluster['tolerates'];
  private readonly membership: Membership;
  private readonly traffic: PeerTraffic;
  private readonly log: WrittenEntries;
  private readonly hasPrograms: boolean;
  private readonly calls: CallTraffic;
  /** The hooks of all versions that members can run. */
  private readonly hooks: Hook[] = [];

  /**
   * `versionsOf` returns the versions that a machine can run. It starts with the first. `hasPrograms` tells
   * whether the cluster has other clients than the workload's.
   */
  constructor(
    world: World,
    injector: FaultInjector,
    options: ClusterStateOptions,
    versionsOf: (machine: number) => readonly string[],
    hasPrograms: boolean,
    issues: IssueFilter,
    subject: Subject,
  ) {
    const clusterState = new ClusterState(world, options);
    const membership = new Membership(clusterState);
    const observations = new Observations(world.trace, clusterState.exchanges.all);
    const transport = new GrpcTransport(clusterState, membership, issues, subject, observations);
    const log = new WrittenEntries();
    const machines = Array.from(
      { length: clusterState.machines },
      (_, i) => new UpstreamMachine(clusterState, i + 1, issues.evidence, log, observations),
    );
    super(clusterState, injector, machines, transport, withSimulatedPeerUrls(options.imported ?? []));
    this.membership = membership;
    this.tolerates = (issue) => issue !== 'lateAlarm' && issues.avoids(issue);
    this.hasPrograms = hasPrograms;
    this.calls = transport.calls;
    this.log = log;
    this.traffic = new PeerTraffic(world, clusterState.invariants, {
      preVote: options.member?.preVote ?? true,
      votersOf: (member) => this.process(member).latest?.voters ?? [],
    });
    this.faultContext = this.createFaultContext();
    const { evidence } = issues;
    this.traffic.onEntry = (entry, machine) => {
      evidence.onEntry(entry, clusterState.scheduler.nowNs, machine);
      log.add(entry);
    };
    clusterState.exchanges.onSuccess = (exchange) => this.checkRead(exchange, evidence);
    evidence.machineOf = (id) => membership.machineOf(id);
    evidence.batchBytesMax =
      { ...options.knobs, ...options.member }.messageBytesMax ?? evidence.batchBytesMax;
    transport.clientAt = (endpoint) => this.client(endpoint);
    clusterState.v2Watches.opener = rejectV2;
    clusterState.v2.sender = (_, call) => {
      if (call !== ignoredCall) rejectV2();
      world.warn(msg('upstream/no-v2', 'hostile v2 requests are not applicable to upstream etcd'), {
        kind: 'leftOut',
      });
      return false;
    };
    const runtimes = new Map<string, Runtime>();
    for (const machine of machines) {
      // etcd's own lines begin with words such as "stopped" and "saved". A topic must select the same lines
      // as on the built-in etcd.
      world.logs.machinesWithoutTopics.add(world.nameOf(machine.number));
      for (const version of versionsOf(machine.number)) {
        const runtime = runtimes.getOrInsertComputed(version, () => this.createRuntime(version));
        // Like detcd's own members, one that has exited stays down until the nemesis or the recovery restarts
        // it.
        machine.install(runtime, { version, restart: 'never' });
      }
    }
    // Releases hash the tombstones at a compacted revision differently.
    this.mayHashDifferently = (revision) =>
      runtimes.size > 1 || (evidence.emptyRevisions.has(revision) && issues.avoids('emptyHash'));
    world.boundaries.listen((boundary) => machines[boundary.machine - 1]?.onBoundary(boundary));
    world.observe(() => {
      if (this.hasNewViolations) this.traceViolations();
    });
  }

  // --- Starting members

  private createRuntime(version: string): Runtime {
    const { clusterState } = this;
    const build = buildEtcd(version);
    const { member: settings = {}, knobs = {}, upstreamFlags } = clusterState.options;
    const configurable = { ...findVersion(version), hooks: build.hooks };
    const { args, env } = configure(configurable, settings, knobs, upstreamFlags);
    const checkingArgs = configure(configurable, settings, knobs, upstreamFlags, true).args;
    this.hooks.push(...build.hooks);
    // A name is a constant of the build, so it need be decoded only once.
    const sitesByAddress = new Map<number, string>();
    const runtime: Runtime = new GoRuntime(clusterState.world, {
      build,
      args: (host) => [...this.placementFlags(host), ...(this.canReachPeers(host) ? checkingArgs : args)],
      // A member's heap is small, so with Go's default of 100 its GC would run several times per start.
      env: { ETCD_UNSUPPORTED_ARCH: 'wasm', GOGC: '400', ...env },
      imports: (host, memory) => {
        const machine = this.process(host.machine.number);
        return {
          failpoint: (at: number, length: number) => {
            const site = sitesByAddress.get(at) ?? siteOf(memory.text(at, length));
            sitesByAddress.set(at, site);
            return machine.onFailpoint(site, host);
          },
        };
      },
      // etcd 3.5 opens a socket for systemd's journal, even if it logs elsewhere. Metrics read /proc.
      optionalFeatures: ['netlink sockets', 'unixgram sockets', '/proc', '/sys'],
      // The JSON gateway connects to its own member's listening address. Only a program can need it.
      blockedIps: this.hasPrograms ? [] : ['0.0.0.0'],
      // etcd exits on purpose, for example after a disk error. `UpstreamMachine.onExit` tells that from a
      // bug.
      onExit: ({ machine: { number } }, code, crash) => {
        if (crash === null) this.checkFlagsAccepted(this.process(number));
        this.process(number).onExit(code, crash, this.copies.isDamaged(number));
      },
    });
    return {
      name: runtime.name,
      start: (host) => {
        const member = new UpstreamMember(clusterState, host, this.membership, this.traffic);
        this.traffic.attach(host, this.calls.decoder);
        this.process(host.machine.number).onStart(host, member, version);
        this.programCalls.attach(host);
        return runtime.start(host);
      },
    };
  }

  /** Throws UsageError if a founding member has exited before it had a WAL, and before any fault. */
  private checkFlagsAccepted({ number, hasLog, version, firstError }: UpstreamMachine): void {
    const { options, world } = this.clusterState;
    if (hasLog || firstError === undefined || number > options.members || this.injector.record.length > 0)
      return;
    // Inside the process's turn, the error would count as its crash.
    world.after(0, () => {
      throw new UsageError(`etcd ${version} does not start with these settings: ${firstError}`);
    });
  }

  /** Whether a member that starts can expect a response from each of the others. */
  private canReachPeers({ machine: { number } }: ProcessHost): boolean {
    const peers = this.processes.filter(
      (each) => each.number !== number && this.members.includes(each.number),
    );
    return this.clusterState.network.disturbed().length === 0 && peers.every(({ serves }) => serves);
  }

  private placementFlags({ machine: { number } }: ProcessHost): string[] {
    const { roster, options, forcedMember } = this.clusterState;
    if (number === forcedMember) return [...memberFlags(number, [number], false), '--force-new-cluster'];
    if (number > options.members) return memberFlags(number, [...new Set([...roster.members, number])], true);
    const initial = Array.from({ length: options.members }, (_, i) => i + 1);
    return memberFlags(number, initial, false);
  }

  /** Checks that a member has applied what was committed before a linearizable read that it has served. */
  private checkRead({ request, route: { member }, callNs }: Exchange, { processes }: Evidence): void {
    if (request.kind !== 'range' || request.range.serializable === true) return;
    // The member may have restarted while the request or the response was in flight.
    const candidates = processes.filter(({ machine, endNs }) => machine === member && endNs >= callNs);
    const appliedIndex = Math.max(...candidates.map((each) => each.appliedIndex));
    this.clusterState.invariants.ordering.onRead(member, appliedIndex, this.traffic.committedBefore(callNs));
  }

  // --- Requests from the simulator itself

  /**
   * Sends a member a request that belongs to no client, as root if that is needed. `respond` is never called
   * if it times out.
   */
  request(via: number, request: ClientRequest, cause: number, respond: Respond): void {
    this.send(via, request, cause, (response) => {
      if (!needsCredentials(response)) return respond(response);
      const signIn = ([password, ...older]: readonly ByteString[]): void => {
        if (password === undefined) return respond(response);
        this.send(via, { kind: 'authenticate', authenticate: { name: root, password } }, cause, (result) => {
          if (result === errors.authFailed || result === errors.noPasswordUser) return signIn(older);
          if (result?.kind === 'authenticate') this.rootToken = result.authenticate.token;
          else if (result === errors.authNotEnabled) this.rootToken = undefined;
          else return respond(result);
          this.send(via, request, cause, respond);
        });
      };
      signIn([...new Set(this.clusterState.exchanges.all.flatMap(rootPasswordIn).reverse())]);
    });
  }

  private send(via: number, given: ClientRequest, cause: number, respond: Respond): void {
    const { scheduler, exchanges } = this.clusterState;
    const request = this.membership.withIds(given);
    const token = request.kind === 'authenticate' ? undefined : this.rootToken;
    const deadlineNs = scheduler.nowNs + this.clusterState.timing.adminMs * nsPerMs;
    const exchange = exchanges.begin({ member: via, token, operation: 0, deadlineNs }, request);
    this.process(via).channel.request(via, request, { token, deadlineNs, cause }, (response) => {
      exchanges.complete(exchange, response);
      respond(response);
    });
  }

  downloadSnapshot(via: number, cause: number, receive: (database: Uint8Array | null) => void): void {
    // This request needs root, like a snapshot, so it signs in if that is necessary. It needs no quorum.
    // `Hash` would commit the member's pending batch, which is the snapshot's own job.
    this.request(via, { kind: 'hash_kv', hash_kv: {} }, cause, () =>
      this.process(via).channel.snapshot(via, this.rootToken, receive),
    );
  }

  /** A new id each time, so that members reject what the old cluster has sent. */
  get restoredId(): bigint {
    return BigInt(this.eras.length);
  }

  override resetMembers(founders: readonly number[]): void {
    super.resetMembers(founders);
    this.membership.reset(founders);
    this.traffic.reset();
    this.log.clear();
    for (const { database } of this.processes) database.reset();
  }

  override get voterCount(): number {
    return super.voterCount + this.membership.remoteVoters;
  }

  firstIdOf(machine: number): bigint {
    return this.membership.firstIdOf(machine);
  }

  lastIndex(member: number): number {
    return this.traffic.lastIndexOf(member);
  }

  committedEntries(): readonly CommittedEntry[] {
    return this.traffic.newestLog().map((entry) => ({ entry }));
  }

  sendRead(via: number, key: string): number {
    if (!this.process(via).serves) return 0;
    const { admin, world } = this.clusterState;
    const call = admin.allocate();
    const cause = world.addEvent('note', `n${via} receives a linearizable read`);
    this.request(via, { kind: 'range', range: { key: fromText(key) } }, cause, (response) => {
      // etcd checks permissions only after a quorum has confirmed the read.
      if (response !== null)
        admin.onResponse(call, needsCredentials(response) ? { kind: 'range' } : response);
    });
    return call;
  }

  private createFaultContext(): EtcdFaultContext {
    const { admin, world } = this.clusterState;
    // The service declares these faults impossible, so they are never applied.
    const never = (): void => undefined;
    return {
      clients: this.clients,
      machine: (member) => machineAt(this.clusterState, this.processes, member),
      client: (client) => this.clients[client - 1] as ClientActor,
      repeat: never,
      forge: never,
      messages: { isInFlight: () => false, drop: never, delay: never },
      hasElectionTimer: () => false,
      timeOut: never,
      failpointSites: (effect) => sitesOf(this.hooks, effect),
      changedLines: () => namesOf(this.hooks, 'line'),
      changeCluster: (via, request, member, cause) => {
        const call = admin.allocate();
        this.request(via, adminRequest(request, member), cause, (response) => {
          if (response !== null)
            world.addEvent('note', `n${via} responds: ${admin.onResponse(call, response)}`);
        });
      },
      flood: (member, count, cause) => {
        for (let i = 0; i < count; i++)
          this.request(member, { kind: 'alarm', alarm: { action: 'GET' } }, cause, () => undefined);
      },
    };
  }
}
