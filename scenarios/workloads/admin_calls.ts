/**
 * The workload of `whole-api`. To the requests of any_calls.ts, it adds logins, alarms, membership changes
 * and edge values.
 *
 * A run on upstream etcd has time for only a few hundred requests, and independent draws would mostly be
 * rejected. So a client sends bursts to one service, names what it knows to exist, and follows a request with
 * its natural next one. When a member that it has lost is back, it reads all of that member's state.
 */
import { errors, grpcCodes } from '../../core/api/errors.ts';
import {
  type ClientRequest,
  isRequestOp,
  type RequestBodies,
  type RequestKind,
  type SuccessResponse,
  validateRequest,
} from '../../core/api/rpcs.ts';
import type { ByteString } from '../../core/base/bytes.ts';
import { nodeId } from '../../core/base/ids.ts';
import type { Outcome } from '../../core/client/api.ts';
import { reactionTo } from '../../core/client/calls.ts';
import { bytes, endOfKeys } from '../../core/client/keys.ts';
import type { LeaseId } from '../../core/store/mvcc/revision.ts';
import { changesStore, isLogged } from '../../sim/services/etcd/checkers/api/exchanges.ts';
import { listedMembers } from '../../sim/services/etcd/checkers/api/members.ts';
import type { AnyRequestOptions } from '../../sim/services/etcd/workload/any_request.ts';
import type { Workload } from '../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { focusOf, localReadTxn, nextKinds, sometimesInTxn, surveyRequests } from './related_requests.ts';
import { AnyCalls, type Mix, someRange } from './any_calls.ts';
import { disarmAlarms } from './space.ts';
import { trafficDefaults } from './traffic.ts';

const kv: Mix = { put: 10, range: 8, txn: 10, delete_range: 2, compact: 1 };
const watches: Mix = { watch: 14, put: 6, txn: 2, delete_range: 1 };
const leases: Mix = {
  lease_grant: 3,
  lease_revoke: 1,
  lease_keep_alive: 2,
  lease_time_to_live: 2,
  lease_leases: 1,
  put: 8,
  txn: 2,
  delete_range: 1,
};
const auth: Mix = {
  auth: 12,
  user_revoke_role: 1,
  role_revoke_permission: 3,
  authenticate: 2,
  auth_enable: 1,
  auth_disable: 1,
};
const members: Mix = { member_add: 2, member_update: 2, member_promote: 2, member_remove: 2, member_list: 1 };
const maintenance: Mix = { alarm: 2, status: 2, hash: 1, hash_kv: 2, defragment: 1, move_leader: 1, put: 2 };

/** The mixes of a burst. The first client is the administrator, and the others mostly use the store. */
const adminMixes = [auth, auth, members, maintenance];
const userMixes = [...[kv, watches, leases].flatMap((mix) => [mix, mix, mix, mix]), ...adminMixes.slice(1)];
const burstMean = 12;
/** Timeouts that end while a member works on a request. */
const cancelsAfterMs = [1, 2, 5, 20];
/** Only a member that is stalled or partitioned takes this long. */
const stalledMs = 60;
/** The lease ids that a member chooses contain the time, so they are far larger than those of clients. */
const memberChosenIdMin = 1n << 32n;

/** Each burst favours one of these groups, because some options matter only together. */
const fieldGroups = [
  ['limit', 'sort_order', 'sort_target', 'lease', 'prev_kv', 'filters'],
  ['limit', 'sort_order', 'sort_target', 'lease', 'keys_only', 'fragment', 'start_revision'],
  ['limit', 'min_create_revision', 'max_mod_revision', 'lease', 'ignore_value', 'progress_notify'],
  ['limit', 'max_create_revision', 'min_mod_revision', 'ignore_lease', 'prev_kv', 'physical'],
  ['revision', 'count_only', 'lease', 'prev_kv', 'fragment', 'start_revision'],
].map((group) => [...group, 'range_end', 'value', 'keys', 'linearizable']);
/**
 * Low keys are frequent, so that most ranges have several keys. A range from `\0` starts at the first key.
 */
const keys = Array.from('\0aaabbcdef', bytes);

const root = bytes('root');
/** Root's password never changes, so that the first client can always disable auth. */
const password = bytes('secret');
const users = [root, bytes('u1'), bytes('u2')];
/** Members at these addresses have no machine. They stay learners, so they never count towards a quorum. */
const absentUrl = /^http:\/\/n\d{3}:/;

/** The rounds from the healing until a leader has been elected and has led for a round. */
const settleRounds = 3;
const calmRequests = 25;
/** The timeout of the last compaction. It outlasts the batches of all compactions of a run. */
const compactionRounds = 30;

/**
 * The workload that sends any request to any member, under changing users. After the faults, it waits for the
 * cluster to settle and sends some more. The first client also keeps the cluster usable: it disarms alarms,
 * disables auth at the end, and waits for the compactions. So the scenario needs `windDownMs`.
 */
export const anyCallsAsAdmin: Workload = (client) =>
  new AdminCalls(client, { ...trafficDefaults, pauseMeanMs: 25 }).run();

/** Whether the member did not respond, or cannot serve. */
function isLost(outcome: Outcome<unknown>): boolean {
  if (outcome.status === 'ok') return false;
  const code = outcome.error?.code ?? grpcCodes.UNAVAILABLE;
  return code === grpcCodes.UNAVAILABLE || code === grpcCodes.DEADLINE_EXCEEDED;
}

class AdminCalls extends AnyCalls {
  private readonly isAdmin = this.client.number === 1;
  /** Edge values crash old releases, which ends a run. So most runs have none. */
  private readonly hostilePercent = this.random.chance(1, 8) ? 20 : 0;
  private burstLeft = 0;
  private commonFields: readonly string[] = [];
  /** The members without a machine in the last listing. */
  private absent: readonly bigint[] = [];
  /** The last leases that this client has seen granted or listed, and not missing since. */
  private liveLeases: readonly LeaseId[] = [];
  private readonly grants: RequestBodies['role_grant_permission'][] = [];
  private member = 1;
  /** The machines that the last listing shows to be running. */
  private machines = this.client.members;
  /** The last member that did not respond, or 0 once its state has been read again. */
  private lostMember = 0;
  /** The values that the previous request named, while its follow-up is drawn. */
  private focus: AnyRequestOptions = {};
  /** In some runs, an alarm lasts long enough to meet a restart or a snapshot. */
  private readonly disarmsOneIn = this.random.pick([1, 1, 4]);

  override *run(): Script {
    const { client, random } = this;
    if (this.isAdmin) yield* this.addUsers();
    if (this.isAdmin && random.chance(1, 2)) yield* this.sendRequest('auth_enable');
    while (!client.over) yield* this.next();
    yield* client.sleep(settleRounds * client.roundMs);
    for (let left = calmRequests; left > 0; left--) yield* this.next();
    if (!this.isAdmin) return yield* this.probeSurvivors();
    // A request that timed out may still take effect.
    for (let quiet = 0; quiet < 3; yield* client.sleep(500))
      quiet =
        (yield* this.disarm()) &&
        (yield* this.etcd.call({ kind: 'auth_disable', auth_disable: {} })).status === 'ok'
          ? quiet + 1
          : 0;
    // It waits for all earlier compactions too. The later revisions stay for the final comparison of hashes.
    const compact = { revision: Math.ceil(this.lastRevision / 2) || 1, physical: true };
    yield* this.etcd.call({ kind: 'compact', compact }, { timeoutMs: compactionRounds * client.roundMs });
  }

  /** Requires responses from the watches and leases that have lived through the faults. */
  private *probeSurvivors(): Script {
    const { client, etcd, random } = this;
    if (this.watches.length > 0) {
      // Its confirmation shows that the stream's connection is intact.
      const watch = yield* etcd.watch({ key: bytes('idle') });
      yield* client.sleep(client.roundMs);
      yield* watch.progress();
      yield* watch.next(client.roundMs);
    }
    if (client.number !== 2 || random.chance(2, 3)) return;
    // A lease is overdue only once responses have shown one leader for its TTL and five more rounds.
    for (let left = 24; left > 0; left--) {
      yield* client.sleep(client.roundMs / 4);
      yield* etcd.call({ kind: 'range', range: { key: endOfKeys, range_end: endOfKeys } });
    }
  }

  protected override *next(): Script {
    const { client, random } = this;
    yield* this.pace.next();
    this.observeRevision(this.compacted);
    if (this.burstLeft-- > 0) return yield* super.next();
    this.burstLeft = random.below(2 * burstMean);
    this.commonFields = random.pick(fieldGroups);
    this.mix = random.pick(this.isAdmin ? adminMixes : userMixes);
    if (this.lostMember !== 0) yield* this.survey();
    else if (random.chance(2, 3)) this.switchMember();
    if (this.isAdmin) {
      if (client.over || random.chance(1, this.disarmsOneIn)) yield* this.disarm();
    } else if (this.mix === watches && random.chance(1, 2)) yield* this.probeProgress();
    else if (!client.over && random.chance(1, 6)) yield* this.compactAtDelete();
  }

  protected override *sendRequest(kind: RequestKind, isFollowUp = false): Script {
    // The administrator may have finished, and could not undo these.
    if (this.client.over && (kind === 'alarm' || kind === 'auth_enable')) return;
    yield* super.sendRequest(kind, isFollowUp);
  }

  /** Returns a timeout that is shorter than the client's, for half of the reads and a few writes. */
  private drawTimeoutMs(request: ClientRequest): number | undefined {
    const { random } = this;
    if (this.client.over) return undefined;
    // A write with an unknown outcome weakens the checks.
    if (isLogged(request))
      return changesStore(request) && random.chance(1, 40) ? random.pick(cancelsAfterMs) : undefined;
    // These change the cluster too, although the member that receives them writes no entry.
    if (request.kind === 'move_leader' || request.kind === 'member_promote') return undefined;
    return random.chance(1, 2) ? undefined : random.chance(1, 6) ? random.pick(cancelsAfterMs) : stalledMs;
  }

  /** Leaves a stalled member with reads that are cancelled. They go on when its lock is released. */
  private *cancelReads(member: number): Script {
    const { random } = this;
    const others = random.shuffle(
      surveyRequests(this.compacted, this.liveLeases).filter((each) => !isLogged(each)),
    );
    for (const request of [localReadTxn, ...others.slice(0, 2)])
      yield* this.etcd.call(request, { endpoint: nodeId(member), timeoutMs: random.pick(cancelsAfterMs) });
  }

  private switchMember(): void {
    // Now and then, that is a machine on which no member runs.
    this.member = this.random.between(1, this.random.chance(1, 8) ? this.client.members + 1 : this.machines);
  }

  /** Often sends a natural next request about the same thing at once, perhaps to another member. */
  protected override *followUp(request: ClientRequest, response: SuccessResponse): Script {
    const { random } = this;
    const kinds = nextKinds[request.kind];
    if (kinds === undefined || random.chance(1, isRequestOp(request) ? 2 : 3)) return;
    if (random.chance(1, 4)) this.switchMember();
    this.focus = focusOf(request, response);
    yield* this.sendRequest(random.pick(kinds), true);
    this.focus = {};
  }

  /**
   * Reads the state of the lost member if it is back, and stays with it for the next burst. It has probably
   * loaded that state from its disk or from a snapshot, and its next start would hide a wrong one.
   */
  private *survey(): Script {
    const { lostMember: member, random } = this;
    if (isLost(yield* this.probe(member))) {
      if (member > this.machines) this.lostMember = 0;
      return;
    }
    [this.member, this.lostMember] = [member, 0];
    // Most clients lose a member at the same time.
    if (this.isAdmin || random.chance(1, 3))
      for (const request of surveyRequests(this.compacted, this.liveLeases))
        if (this.lostMember === 0) yield* this.send(request);
  }

  /** Sends a read that needs a quorum, and gives up soon. */
  private probe(member: number): Script<Outcome<unknown>> {
    return this.etcd.get(root, { endpoint: nodeId(member), timeoutMs: this.client.roundMs / 10 });
  }

  /** Random requests would hardly ever get as far as users with permissions. */
  private *addUsers(): Script {
    const { client, random } = this;
    while ((yield* this.probe(this.member)).status !== 'ok' && !client.over) {
      this.switchMember();
      yield* client.sleep(20);
    }
    for (const [at, name] of users.entries()) {
      const role = at === 0 ? root : bytes(`r${at}`);
      yield* this.send({ kind: 'user_add', user_add: { name, password } });
      yield* this.send({ kind: 'role_add', role_add: { name: role } });
      yield* this.send({ kind: 'user_grant_role', user_grant_role: { user: name, role } });
      for (const permType of at === 0
        ? []
        : (['READWRITE', random.pick(['READ', 'WRITE'] as const)] as const)) {
        const grant = { name: role, perm: { permType, ...someRange(random) } };
        yield* this.send({ kind: 'role_grant_permission', role_grant_permission: grant });
      }
    }
  }

  /** Signs in as root and disarms all alarms. Returns whether there certainly was none. */
  private *disarm(): Script<boolean> {
    yield* this.etcd.authenticate(root, password);
    return yield* disarmAlarms(this.client);
  }

  /** Requests progress on a new stream: while its only watch catches up, and again when that is idle. */
  private *probeProgress(): Script {
    const { client, etcd, random } = this;
    for (const watch of this.watches.splice(0)) yield* watch.cancel();
    const key = random.chance(2, 3) ? bytes('idle') : random.pick(keys);
    const start_revision = random.between(
      Math.max(1, this.compacted, this.lastRevision - 5),
      this.lastRevision,
    );
    const filters = random.pick([[], [], ['NOPUT'], ['NODELETE']] as const);
    const watch = yield* etcd.watch({ key, start_revision, filters });
    this.watches.push(watch);
    for (const pauseMs of [random.below(20), 300]) {
      yield* client.sleep(pauseMs);
      yield* watch.progress();
    }
    // An event of a later watch could hide that the response is missing.
    let update = yield* watch.next(3 * client.roundMs);
    while (update?.kind === 'events') update = yield* watch.next(0);
  }

  /** Compacts at the revision of a delete, and watches from there: the oldest event must still arrive. */
  private *compactAtDelete(): Script {
    const { etcd, random } = this;
    const key = random.pick(keys);
    const deleted = yield* etcd.delete(key);
    if (deleted.status !== 'ok') return;
    const { revision } = deleted.response.header;
    if ((yield* etcd.compact(revision, random.chance(1, 2))).status !== 'ok') return;
    this.compacted = Math.max(this.compacted, revision);
    this.watches.push(yield* etcd.watch({ key, start_revision: revision, prev_kv: random.chance(1, 2) }));
  }

  protected override options(): AnyRequestOptions {
    const { random, absent, liveLeases, commonFields, hostilePercent } = this;
    // The last number is that of the spare.
    const machines = Array.from({ length: this.client.members + 1 }, (_, i) => BigInt(i + 1));
    return {
      ...super.options(),
      ...(liveLeases.length > 0 && random.chance(7, 8) && { leases: liveLeases }),
      members: absent.length > 0 && random.chance(1, 2) ? absent : machines,
      keys,
      commonFields: liveLeases.length > 0 ? commonFields : commonFields.filter((name) => name !== 'lease'),
      hostilePercent,
      sizeMax: 200,
      ...this.focus,
    };
  }

  /** Long values span several sectors of the WAL, so that a power loss can tear them. */
  protected override value(): string {
    return super.value().padEnd(this.random.chance(1, 5) ? 1200 : 0, '.');
  }

  /** Some leases must outlast restarts and the run, and others must expire within it. */
  protected override drawTtl(drawn: number): number {
    return this.random.chance(1, 2) ? drawn : this.random.between(1, 3);
  }

  protected override call(drawn: ClientRequest): Script<Outcome> {
    return this.send(sometimesInTxn(this.random, this.recoverable(drawn)));
  }

  private *send(request: ClientRequest): Script<Outcome> {
    const { etcd, random } = this;
    const { member } = this;
    const timeoutMs = this.drawTimeoutMs(request);
    const outcome = yield* etcd.call(request, { endpoint: nodeId(member), ...(timeoutMs && { timeoutMs }) });
    if (outcome.status === 'ok') {
      this.remember(request, outcome.response);
      return outcome;
    }
    const { error } = outcome;
    if (isLost(outcome) && timeoutMs === stalledMs) yield* this.cancelReads(member);
    if (isLost(outcome) && (timeoutMs ?? stalledMs) === stalledMs) {
      this.lostMember = member;
      this.switchMember();
    }
    if (error?.message === errors.leaseNotFound.message) this.liveLeases = this.liveLeases.slice(1);
    const isLockedOut = reactionTo(request, error ?? errors.timeout) === 'signIn';
    if (isLockedOut || (error?.message === errors.permissionDenied.message && random.chance(1, 8))) {
      yield* etcd.signOut();
      if (random.chance(4, 5)) yield* etcd.authenticate(random.pick(users), password);
    }
    return outcome;
  }

  private remember(request: ClientRequest, response: SuccessResponse): void {
    if (request.kind === 'auth_enable' || request.kind === 'member_update') this.client.log(request.kind, {});
    if (request.kind === 'role_grant_permission') this.grants.push(request.role_grant_permission);
    if (response.kind === 'lease_grant')
      this.liveLeases = [...this.liveLeases, response.lease_grant.ID].slice(-3);
    // The store's checker cannot tie an id that a member chose to a grant whose response was lost.
    if (response.kind === 'lease_leases')
      this.liveLeases = response.lease_leases.leases
        .flatMap(({ ID }) => (ID < memberChosenIdMin ? ID : []))
        .slice(-3);
    if (request.kind === 'lease_revoke')
      this.liveLeases = this.liveLeases.filter((id) => id !== request.lease_revoke.ID);
    const absent = listedMembers(response)?.filter(({ peerURLs }) =>
      peerURLs.every((url) => absentUrl.test(url)),
    );
    const spare = listedMembers(response)?.some(({ name }) => name === `n${this.client.members + 1}`);
    if (spare !== undefined) this.machines = this.client.members + Number(spare);
    this.absent = absent?.map(({ ID }) => ID) ?? this.absent;
  }

  /**
   * Replaces the values with which a request would cost the cluster its quorum, or root its password. Adds
   * the cases that random values hardly ever produce.
   */
  private recoverable(request: ClientRequest): ClientRequest {
    const { random, client, absent } = this;
    const urlOf = (machine: number | bigint): ByteString => bytes(`http://n${machine}:2380`);
    const taken = (): ByteString => urlOf(random.between(1, client.members));
    const unused = (): ByteString => urlOf(random.between(100, 999));
    switch (request.kind) {
      case 'member_add':
        if (random.chance(2, 3)) return { ...request, member_add: { peerURLs: [unused()], isLearner: true } };
        return validateRequest(request) === null
          ? { ...request, member_add: { ...request.member_add, peerURLs: [taken()] } }
          : request;
      case 'member_update': {
        const ID = random.pick(this.options().members ?? []);
        // The spare can join only if the other members are at the addresses in its flags.
        const own = absent.includes(ID) ? [unused(), unused()].slice(random.below(2)) : [urlOf(ID)];
        return {
          ...request,
          member_update: { ID, peerURLs: [...new Set(random.chance(1, 6) ? [...own, taken()] : own)] },
        };
      }
      case 'member_remove':
        return { ...request, member_remove: { ID: absent[0] ?? 99n } };
      case 'user_add':
        return request.user_add.name === root ? { ...request, user_add: { name: root, password } } : request;
      case 'user_change_password':
        return request.user_change_password.name === root
          ? { ...request, user_change_password: { name: root, password } }
          : request;
      case 'txn': {
        // Drawn txns are valid. One that also runs its other branch, or itself, may write a key twice.
        const { txn } = request;
        if (random.chance(7, 8)) return request;
        const success = random.pick([
          [...txn.success, ...txn.failure],
          [...txn.success, request],
          [request, request],
        ]);
        return { ...request, txn: { ...txn, success } };
      }
      case 'role_revoke_permission': {
        const [grant] = this.grants.splice(random.below(this.grants.length + 1), 1);
        if (grant?.perm === undefined) return request;
        const { key, range_end } = grant.perm;
        return {
          ...request,
          role_revoke_permission: { role: grant.name, key, ...(range_end && { range_end }) },
        };
      }
      case 'alarm':
        // Few drawn requests have all three fields, and an alarm without a type is an edge value.
        return random.chance(1, 2) && (this.hostilePercent > 0 || request.alarm.action !== 'ACTIVATE')
          ? request
          : {
              ...request,
              alarm: {
                ...request.alarm,
                action: random.pick(['ACTIVATE', 'DEACTIVATE']),
                alarm: random.pick(['NOSPACE', 'CORRUPT']),
              },
            };
      default:
        return request;
    }
  }
}
