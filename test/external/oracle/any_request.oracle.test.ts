/**
 * Sends random valid and hostile requests (sim/services/etcd/workload/any_request.ts). detcd must respond as a real
 * etcd 3.4 does. In a mixed cluster, all members must apply committed requests identically.
 *
 * HashKV covers every revision since the last compaction, so it is compared only periodically. On a mismatch,
 * comparing it revision by revision finds the first divergence.
 */
import { connect } from 'node:http2';
import { describe, expect, it } from 'vitest';
import { errors } from '../../../core/api/errors.ts';
import type { RequestOp } from '../../../core/api/kv.ts';
import type { AlarmRequest, HashKVResponse } from '../../../core/api/maintenance.ts';
import {
  type ClientRequest,
  type RequestKind,
  requestKinds,
  rpcs,
  validateRequest,
  watchRpc,
} from '../../../core/api/rpcs.ts';
import { decodeMessage, decodeRequest, decodeResponse, encodeRequest } from '../../../core/api/wire.ts';
import { type ByteString, fromText as text } from '../../../core/base/bytes.ts';
import { isBlockedByNoSpace, growthBytes } from '../../../core/server/apply.ts';
import { anyRequest, type AnyRequestOptions } from '../../../sim/services/etcd/workload/any_request.ts';
import { RandomStream } from '../../../sim/world/random.ts';
import { frameOf, Frames, openCall } from '../differential/grpc.ts';
import { GrpcSession } from '../../support/etcd_grpc.ts';
import { hasEtcd, withEtcd } from '../../support/etcd_process.ts';
import { type ClusterMember, eventually, type Program, withCluster } from '../../core/serve/cluster.ts';
import { withDetcd } from '../../core/serve/in_process_detcd.ts';
import { runs } from '../../support/runs.ts';
import { testSeed } from '../../support/seed.ts';
import { waitMsMax } from '../../support/timeouts.ts';

// --- Generating requests

/** The request kinds that are never sent, because they would break the cluster or lock the test out. etcd 3.4 lacks AuthStatus. */
const excludedKinds: ReadonlySet<string> = new Set([
  'member_add',
  'member_remove',
  'member_update',
  'member_promote',
  'auth_enable',
  'auth_status',
]);
const writes: readonly RequestKind[] = ['put', 'txn', 'txn', 'delete_range', 'lease_grant'];
const kinds = [
  ...requestKinds.filter((kind) => !excludedKinds.has(kind)),
  ...Array.from({ length: 5 }, () => writes).flat(),
];

interface GeneratedRequest {
  readonly kind: RequestKind;
  readonly bytes: Uint8Array;
  /** The decoded request, or null if the bytes are malformed. */
  readonly read: ClientRequest | null;
}

const encoded = (read: ClientRequest): GeneratedRequest => ({
  kind: read.kind,
  bytes: encodeRequest(read),
  read,
});

/** A JSON replacer for 64-bit ids. */
const plain = (_name: string, value: unknown): unknown => (typeof value === 'bigint' ? String(value) : value);

/** Alarms block writes, so they are disarmed after at most this many requests. */
const alarmedRequests = 20;

/**
 * Generates an endless series of random requests. The caller may update `options` between requests, for
 * example to track the store's revision.
 */
function* requests(random: RandomStream, options: AnyRequestOptions): Generator<GeneratedRequest, never> {
  const raised: AlarmRequest[] = [];
  for (let i = 1; ; i++) {
    if (i % alarmedRequests === 0)
      for (const { memberID = 0n, alarm = 'NONE' } of raised.splice(0))
        yield encoded({ kind: 'alarm', alarm: { action: 'DEACTIVATE', memberID, alarm } });
    const { kind, bytes } = anyRequest(random, { hostilePercent: 40, sizeMax: 300, kinds, ...options });
    let read: ClientRequest | null = null;
    try {
      read = decodeRequest(kind as RequestKind, bytes);
    } catch {
      // Malformed requests are sent as they are.
    }
    if (read !== null && divergesEtcd34(read)) continue;
    if (read?.kind === 'alarm' && read.alarm.action === 'ACTIVATE') raised.push(read.alarm);
    yield { kind: kind as RequestKind, bytes, read };
  }
}

/**
 * Whether the request makes real etcd 3.4 members diverge from each other:
 *
 * - A member that did not receive a txn from the client skips its reads, so it misses a read that fails (etcd
 *   issue 18667).
 * - With both kinds of alarm active, a restarted member enforces both, but the others enforce only the last.
 */
function divergesEtcd34(request: ClientRequest): boolean {
  if (request.kind === 'alarm')
    return request.alarm.action === 'ACTIVATE' && request.alarm.alarm === 'CORRUPT';
  return request.kind === 'txn' && /"revision":-?[1-9]/.test(JSON.stringify(request, plain));
}

/** Whether the request crashes a real etcd 3.4. detcd rejects or ignores it. */
function crashesEtcd34(request: ClientRequest | null): boolean {
  if (request === null) return false;
  const refused = validateRequest(request);
  if (refused === errors.permissionNotGiven || refused === errors.alarmNotGiven) return true;
  if (request.kind === 'alarm') return typeof request.alarm.action === 'number';
  return /"sort_target":-?\d/.test(JSON.stringify(request, plain));
}

// --- Comparing responses

/** Requests whose responses are specific to the member, such as addresses and sizes. */
const memberSpecificKinds: ReadonlySet<string> = new Set(['member_list', 'status', 'hash']);
/** The minimum TTL of granted leases, long enough that none expires during the test. */
const ttlSecondsMin = 1000;

/**
 * Matches, in a request's hex encoding, a `range_end` field that is present but empty, in a range or a
 * comparison.
 */
const emptyEnd = /1200|820400/;

/**
 * Rewrites the request so that its result does not depend on time or randomness. Returns null if it cannot be
 * compared, as for the differences in docs/reference/etcd-differences.md.
 */
function comparable({ bytes, read }: GeneratedRequest): Uint8Array | null {
  if (read === null) return bytes;
  if (crashesEtcd34(read) || memberSpecificKinds.has(read.kind)) return null;
  const refused = validateRequest(read);
  if (refused === errors.invalidAuthManagement || refused === errors.passwordTooLong) return null;
  // etcd 3.6 rejects an unknown sort order, which 3.4 ignores.
  if (refused === errors.invalidSortOption) return null;
  if (growthBytes(read) > 0 && !isBlockedByNoSpace(read)) return null;
  if (read.kind === 'alarm' && read.alarm.action === 'ACTIVATE' && (read.alarm.alarm ?? 'NONE') === 'NONE')
    return null;
  if (read.kind === 'hash_kv' && read.hash_kv.revision !== 0) return null;
  const isRead = read.kind === 'range' || read.kind === 'txn';
  if (isRead && emptyEnd.test(Buffer.from(bytes).toString('hex'))) return null;
  if (read.kind !== 'lease_grant') return bytes;
  const { TTL, ID = 0n } = read.lease_grant;
  if (ID === 0n) return null;
  return encodeRequest({ kind: 'lease_grant', lease_grant: { ID, TTL: Math.max(TTL, ttlSecondsMin) } });
}

async function responseTo(session: GrpcSession, kind: RequestKind, bytes: Uint8Array): Promise<string> {
  const { status, message, body } = await session.call(rpcs[kind].grpcPath.slice(1), bytes);
  // Each protobuf library has its own message for malformed input.
  if (status !== 0) return status === 13 ? 'unreadable' : `${status} ${message}`;
  return JSON.stringify(decodeResponse(kind, body), (name, value: unknown) => {
    // etcd 3.4 sends neither `hash_revision` nor the header of a response to Alarm.
    if (name === 'hash_revision' || (name === 'header' && kind === 'alarm')) return undefined;
    if (name === 'header') return { revision: (value as { readonly revision: number }).revision };
    // Sort the alarms and a lease's keys, because etcd lists them in the random order of a Go map.
    if (name === 'alarms' || name === 'keys')
      return (value as readonly unknown[]).map((each) => JSON.stringify(each, plain)).toSorted();
    return name === 'TTL' ? 'seconds' : plain(name, value);
  });
}

async function compareResponses(ours: GrpcSession, theirs: GrpcSession, random: RandomStream): Promise<void> {
  const options = { revision: 1 };
  let left = 600;
  for (const generated of requests(random, options)) {
    if (left-- === 0) return;
    const { kind, read } = generated;
    const bytes = comparable(generated);
    if (bytes === null) continue;
    const [response, expected] = await Promise.all([ours, theirs].map((one) => responseTo(one, kind, bytes)));
    const description = read === null ? Buffer.from(bytes).toString('hex') : JSON.stringify(read, plain);
    expect({ request: description, response }).toEqual({ request: description, response: expected });
    options.revision = Number(/"revision":(\d+)/.exec(expected ?? '')?.[1] ?? options.revision);
  }
}

describe.skipIf(!hasEtcd)('any request', () => {
  it('gets the same response as from a real etcd 3.4', { timeout: 3_600_000 }, async () => {
    for (let seed = 1; seed <= runs(1, 10); seed++) {
      await withEtcd({}, (etcd) =>
        withDetcd({}, async (detcd) => {
          const [ours, theirs] = [new GrpcSession(detcd.url), new GrpcSession(etcd.url)];
          await compareResponses(ours, theirs, new RandomStream(`${testSeed}/${seed}/answers`));
          for (const session of [ours, theirs]) session.close();
        }),
      );
    }
  });
});

/** Unusual watch requests in hex. The response to the last one ends the test. */
const oddWatchRequests = {
  'nothing chosen': '',
  'an unknown field': '4801',
  'progress of no watcher': '1a00',
  'cancel an unknown watcher': '1202084d',
  'a key, as watcher 5': '0a050a01613805',
  'another as watcher 5': '0a050a01623805',
  'an empty range': '0a060a0162120161',
  'filters without a name': '0a070a01612a020709',
  'watcher 5 to end, twice': '12020805',
  'watcher 5 to end, again': '12020805',
  'a key, as watcher 9': '0a050a01613809',
};

async function queuedWatchResponses(url: string): Promise<readonly unknown[]> {
  const session = connect(url);
  const stream = openCall(session, watchRpc.grpcPath, undefined);
  const frames = new Frames();
  const responses: Record<string, unknown>[] = [];
  for (const hex of Object.values(oddWatchRequests)) stream.write(frameOf(Buffer.from(hex, 'hex')));
  for await (const chunk of stream) {
    for (const bytes of frames.take(chunk as Uint8Array)) {
      const { header, ...response } = decodeMessage(watchRpc.response, bytes);
      responses.push({ ...response, revision: header.revision });
    }
    if (responses.at(-1)?.['watch_id'] === 9) break;
  }
  session.destroy();
  return responses;
}

describe.skipIf(!hasEtcd)('a watch stream', () => {
  it('continues after no-op requests, as in a real etcd 3.4', async () => {
    const theirs = await withEtcd({}, ({ url }) => queuedWatchResponses(url));
    expect(theirs.length).toBeGreaterThan(5);
    // Only etcd 3.4 responds to the progress request of a stream without watchers.
    expect(theirs[0]).toMatchObject({ watch_id: -1, created: false });
    expect(await withDetcd({}, ({ url }) => queuedWatchResponses(url))).toEqual(theirs.slice(1));
  });
});

// --- Checking that a cluster's members agree

/** Sends requests to a cluster's members and checks that their states agree. */
class AgreementChecker {
  private readonly members: readonly ClusterMember[];
  private readonly sessions: readonly GrpcSession[];
  /** The auth token for `call`. */
  token: string | undefined;

  constructor(members: readonly ClusterMember[]) {
    this.members = members;
    this.sessions = members.map(({ url }) => new GrpcSession(url));
  }

  close(): void {
    for (const session of this.sessions) session.close();
  }

  async send(member: number, { kind, bytes }: GeneratedRequest): Promise<string> {
    const session = this.sessions[member] as GrpcSession;
    const { status, message, body } = await session.call(rpcs[kind].grpcPath.slice(1), bytes);
    return status === 0 ? JSON.stringify(decodeResponse(kind, body), plain) : `${status} ${message}`;
  }

  /** Returns the response's fields, or the error message. */
  async call(member: number, request: ClientRequest): Promise<string | Readonly<Record<string, unknown>>> {
    const session = this.sessions[member] as GrpcSession;
    const { kind, bytes } = encoded(request);
    const path = rpcs[kind].grpcPath.slice(1);
    const { status, message, body } = await session.call(path, bytes, this.token);
    if (status !== 0) return `${status} ${message}`;
    return (decodeResponse(kind, body) as unknown as Record<string, Record<string, unknown>>)[kind] ?? {};
  }

  /** Resolves when all members have the same state. Rejects with the differences on a timeout. */
  async agree(): Promise<void> {
    let states: readonly string[] = [];
    for (const deadline = Date.now() + waitMsMax; Date.now() < deadline;) {
      states = await Promise.all(this.members.map((_member, i) => this.state(i)));
      if (new Set(states).size === 1) return;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    const own = this.members.map(({ program }, i) => {
      const others = states.filter((_one, other) => other !== i);
      const lines = (states[i] ?? '')
        .split('\n')
        .filter((line) => !others.every((one) => one.includes(line)));
      return `${program}: ${lines.join('\n   ')}`;
    });
    throw new Error(`they differ:\n${own.join('\n')}\n${await this.firstDifference()}`);
  }

  /** Returns the state that all members must share, one item per line. */
  private async state(member: number): Promise<string> {
    const lines = [await this.hash(member, 0)];
    const addList = async (request: ClientRequest, field: string): Promise<readonly never[]> => {
      const response = await this.call(member, request);
      const list = typeof response === 'string' ? [response] : (response[field] as readonly unknown[]);
      const items = list.map((each) => JSON.stringify(each, plain)).toSorted();
      lines.push(`${request.kind}: ${items.join(' ')}`);
      return list as readonly never[];
    };
    await addList({ kind: 'lease_leases', lease_leases: {} }, 'leases');
    await addList({ kind: 'alarm', alarm: {} }, 'alarms');
    await addList({ kind: 'member_list', member_list: {} }, 'members');
    for (const name of await addList({ kind: 'user_list', user_list: {} }, 'users'))
      await addList({ kind: 'user_get', user_get: { name } }, 'roles');
    for (const role of await addList({ kind: 'role_list', role_list: {} }, 'roles'))
      await addList({ kind: 'role_get', role_get: { role } }, 'perm');
    return lines.join('\n');
  }

  private async hash(member: number, revision: number): Promise<string> {
    const response = await this.call(member, { kind: 'hash_kv', hash_kv: { revision } });
    if (typeof response === 'string') return response;
    const { header, hash, compact_revision: from } = response as unknown as HashKVResponse;
    return `hash ${hash} of revisions ${from} to ${revision === 0 ? header.revision : revision}`;
  }

  private async firstDifference(): Promise<string> {
    for (let revision = 1; ; revision++) {
      const hashes = await Promise.all(this.members.map((_member, i) => this.hash(i, revision)));
      if (new Set(hashes).size > 1) return `the first revision that differs: ${hashes.join(', ')}`;
      if (hashes[0]?.includes('future') === true) return 'the keys are the same at every revision';
    }
  }
}

/** The number of requests between comparisons, and the number of comparisons. */
const batchSize = 50;
const batches = 8;

async function sendAll(
  members: readonly ClusterMember[],
  checker: AgreementChecker,
  random: RandomStream,
): Promise<void> {
  const ids = await Promise.all(members.map(async (member) => BigInt(`0x${(await member.status()).id}`)));
  const options = { revision: 1, members: ids };
  const sent: string[] = [];
  try {
    for (const generated of requests(random, options)) {
      const drawn = random.below(members.length);
      const member = crashesEtcd34(generated.read)
        ? members.findIndex(({ program }) => program === 'detcd')
        : drawn;
      const description = JSON.stringify(generated.read, plain).slice(0, 1500);
      sent.push(`${members[member]?.program} ${member}: ${description}`);
      const response = await checker.send(member, generated);
      sent.push(`   ${response.slice(0, 300)}`);
      options.revision = Number(/"revision":(\d+)/.exec(response)?.[1] ?? options.revision);
      if (sent.length % (2 * batchSize) === 0) await checker.agree();
      if (sent.length === 2 * batchSize * batches) return;
    }
  } catch (cause) {
    const logs = members.map(({ program, log }) => `${program}: ${log.slice(-700)}`);
    const last = sent.slice(-2 * batchSize - 20);
    throw new Error([`after ${sent.length / 2} requests`, ...last, ...logs].join('\n'), { cause });
  }
}

const clusters: readonly (readonly Program[])[] = [
  ['etcd', 'etcd', 'detcd'],
  ['detcd', 'detcd', 'etcd'],
];

describe.skipIf(!hasEtcd)('any request in a mixed cluster', () => {
  it.each(clusters)(
    '%s, %s, %s: all members reach the same state',
    { timeout: 3_600_000 },
    async (...programs) => {
      for (let seed = 1; seed <= runs(1, 5); seed++) {
        await withCluster(programs, {}, async ({ members }) => {
          const checker = new AgreementChecker(members);
          await sendAll(members, checker, new RandomStream(`${testSeed}/${seed}/mixed cluster`));
          checker.close();
        });
      }
    },
  );

  it('a member can be added at an unreachable address', async () => {
    await withCluster(['etcd', 'etcd', 'detcd'], {}, async ({ members }) => {
      const checker = new AgreementChecker(members);
      for (const [via, url] of ['http://[fe80::1%25eth0]:2380', 'http://n4:99999', 'unix://n4:1'].entries()) {
        const add = { peerURLs: [text(url)], isLearner: true };
        // Retry, because etcd adds a member only after all members have been connected for five seconds.
        const added = await eventually(url, async () => {
          const response = await checker.call(via, { kind: 'member_add', member_add: add });
          return typeof response === 'string' ? Promise.reject(new Error(response)) : response;
        });
        await checker.agree();
        const { ID } = added['member'] as { readonly ID: bigint };
        await checker.call(via, { kind: 'member_remove', member_remove: { ID } });
        await checker.agree();
      }
      checker.close();
    });
  });

  it('passwords and permissions are the same on all members', async () => {
    await withCluster(['etcd', 'etcd', 'detcd'], { args: ['--bcrypt-cost=4'] }, async (cluster) => {
      const checker = new AgreementChecker(cluster.members);
      const root = text('root');
      const names = [root, text('alice'), text('bob')];
      for (const [via, name] of names.entries())
        await checker.call((via + 2) % 3, { kind: 'user_add', user_add: { name, password: text('pw') } });
      await checker.call(2, { kind: 'role_add', role_add: { name: root } });
      await checker.call(2, { kind: 'user_grant_role', user_grant_role: { user: root, role: root } });
      await checker.agree();
      await checker.call(0, { kind: 'auth_enable', auth_enable: {} });
      const signIn = async (member: number, name: ByteString, password: string): Promise<string> => {
        const authenticate = { name, password: text(password) };
        const response = await checker.call(member, { kind: 'authenticate', authenticate });
        return typeof response === 'string' ? response : (response['token'] as string);
      };
      const refused = expect.stringContaining('authentication failed');
      for (const name of names) {
        for (const member of [0, 1, 2]) {
          const responses = ['pw', '', 'wrong'].map((password) => signIn(member, name, password));
          expect(await Promise.all(responses)).toEqual([
            expect.stringMatching(/^\w+\.\d+$/),
            refused,
            refused,
          ]);
        }
      }
      // etcd does not check permissions in a nested txn. If an etcd member accepts one, all members must
      // apply it.
      const nested = { compare: [], success: [putOf('nested')], failure: [] };
      const txn = { compare: [], success: [{ kind: 'txn', txn: nested }], failure: [] } as const;
      for (const member of [0, 1, 2]) {
        checker.token = await signIn(member, text('alice'), 'pw');
        const response = await checker.call(member, { kind: 'txn', txn });
        expect(typeof response).toBe(member === 2 ? 'string' : 'object');
        checker.token = await signIn(member, root, 'pw');
        await checker.agree();
      }
      checker.close();
    });
  });
});

function putOf(key: string): RequestOp {
  return { kind: 'put', put: { key: text(key) } };
}
