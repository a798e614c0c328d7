/**
 * Anything that the API can carry (sim/services/etcd/any_request.ts), friendly or hostile: a detcd answers it as a real etcd 3.4 does, and where both are
 * members of one cluster, all do the same with what is committed, whoever was asked.
 *
 * HashKV covers every revision since the last compaction, so it is compared now and then, not after every request; where it differs, asking
 * for it revision by revision finds the first entry that was not done alike.
 */
import { connect } from 'node:http2';
import { describe, expect, it } from 'vitest';
import { errors } from '../../core/api/errors.ts';
import type { RequestOp } from '../../core/api/kv.ts';
import type { AlarmRequest, HashKVResponse } from '../../core/api/maintenance.ts';
import {
  type ClientRequest,
  type RequestKind,
  requestKinds,
  rpcs,
  validateRequest,
  watchRpc,
} from '../../core/api/rpcs.ts';
import { decodeMessage, decodeRequest, decodeResponse, encodeRequest } from '../../core/api/wire.ts';
import { type ByteString, fromText as text } from '../../core/base/bytes.ts';
import { growsItself, growthBytes } from '../../core/server/apply.ts';
import { anyRequest, type AnyRequestOptions } from '../../sim/services/etcd/any_request.ts';
import { RandomStream } from '../../sim/world/random.ts';
import { frameOf, Frames, openCall } from '../differential/grpc.ts';
import { GrpcSession } from '../etcd_grpc.ts';
import { hasEtcd, withEtcd } from '../etcd_process.ts';
import { type ClusterMember, eventually, type Program, withCluster } from '../serve/server/cluster.ts';
import { withDetcd } from '../serve/server/detcd_here.ts';
import { runs } from '../runs.ts';
import { testSeed } from '../seed.ts';

// --- what is asked

/** Not drawn: they would end the cluster that is judged, or lock the test out of it. */
const spared: ReadonlySet<string> = new Set([
  'member_add',
  'member_remove',
  'member_update',
  'member_promote',
  'auth_enable',
]);
const writes: readonly RequestKind[] = ['put', 'txn', 'txn', 'delete_range', 'lease_grant'];
const kinds = [
  ...requestKinds.filter((kind) => !spared.has(kind)),
  ...Array.from({ length: 5 }, () => writes).flat(),
];

interface Asked {
  readonly kind: RequestKind;
  readonly bytes: Uint8Array;
  /** Null: no member can read it. */
  readonly read: ClientRequest | null;
}

const askedFor = (read: ClientRequest): Asked => ({ kind: read.kind, bytes: encodeRequest(read), read });

/** For the JSON of messages: ids have 64 bits. */
const plain = (_name: string, value: unknown): unknown => (typeof value === 'bigint' ? String(value) : value);

/** An alarm that is raised is soon put out: nothing is written meanwhile. */
const alarmedRequests = 20;

/** `options` may change meanwhile, as the store's revision does. */
function* requests(random: RandomStream, options: AnyRequestOptions): Generator<Asked, never> {
  const raised: AlarmRequest[] = [];
  for (let i = 1; ; i++) {
    if (i % alarmedRequests === 0)
      for (const { memberID = 0n, alarm = 'NONE' } of raised.splice(0))
        yield askedFor({ kind: 'alarm', alarm: { action: 'DEACTIVATE', memberID, alarm } });
    const { kind, bytes } = anyRequest(random, { hostilePercent: 40, sizeMax: 300, kinds, ...options });
    let read: ClientRequest | null = null;
    try {
      read = decodeRequest(kind as RequestKind, bytes);
    } catch {
      // Nobody can read it.
    }
    if (read !== null && dividesEtcd34(read)) continue;
    if (read?.kind === 'alarm' && read.alarm.action === 'ACTIVATE') raised.push(read.alarm);
    yield { kind: kind as RequestKind, bytes, read };
  }
}

/**
 * What real members of 3.4 do not do alike among themselves. One that nobody asked leaves out a txn's reads, and then does not notice that one
 * of them fails (etcd issue 18667). And with alarms of both kinds one that has started since looks at both, the others at the last.
 */
function dividesEtcd34(request: ClientRequest): boolean {
  if (request.kind === 'alarm')
    return request.alarm.action === 'ACTIVATE' && request.alarm.alarm === 'CORRUPT';
  return request.kind === 'txn' && /"revision":-?[1-9]/.test(JSON.stringify(request, plain));
}

/** What ends a real etcd 3.4 that is asked for it. detcd refuses it, or takes it for nothing. */
function endsEtcd34(request: ClientRequest | null): boolean {
  if (request === null) return false;
  const refused = validateRequest(request);
  if (refused === errors.permissionNotGiven || refused === errors.alarmNotGiven) return true;
  if (request.kind === 'alarm') return typeof request.alarm.action === 'number';
  return /"sort_target":-?\d/.test(JSON.stringify(request, plain));
}

// --- the same answers

/** Answers that tell of the member that was asked: addresses, sizes. */
const ownAnswers: ReadonlySet<string> = new Set(['member_list', 'status', 'hash']);
/** No lease ends meanwhile. */
const ttlSecondsMin = 1000;

/** A `range_end` that is there and empty: of a range, or of a comparison. */
const emptyEnd = /1200|820400/;

/** The request without what time or chance would decide; null for what docs/reference/etcd-differences.md tells of. */
function comparable({ bytes, read }: Asked): Uint8Array | null {
  if (read === null) return bytes;
  if (endsEtcd34(read) || ownAnswers.has(read.kind)) return null;
  if (validateRequest(read) === errors.invalidAuthManagement) return null;
  if (growthBytes(read) > 0 && !growsItself(read)) return null;
  if (read.kind === 'hash_kv' && read.hash_kv.revision !== 0) return null;
  const isRead = read.kind === 'range' || read.kind === 'txn';
  if (isRead && emptyEnd.test(Buffer.from(bytes).toString('hex'))) return null;
  if (read.kind !== 'lease_grant') return bytes;
  const { TTL, ID = 0n } = read.lease_grant;
  if (ID === 0n) return null;
  return encodeRequest({ kind: 'lease_grant', lease_grant: { ID, TTL: Math.max(TTL, ttlSecondsMin) } });
}

async function answerTo(session: GrpcSession, kind: RequestKind, bytes: Uint8Array): Promise<string> {
  const { status, message, body } = await session.call(rpcs[kind].grpcPath.slice(1), bytes);
  // What can't be read is refused by either's library in its own words.
  if (status !== 0) return status === 13 ? 'unreadable' : `${status} ${message}`;
  return JSON.stringify(decodeResponse(kind, body), (name, value: unknown) => {
    if (name === 'header') return { revision: (value as { readonly revision: number }).revision };
    // In the order of a Go map.
    if (name === 'alarms')
      return (value as readonly unknown[]).map((each) => JSON.stringify(each, plain)).toSorted();
    return name === 'TTL' ? 'seconds' : plain(name, value);
  });
}

async function compareAnswers(ours: GrpcSession, theirs: GrpcSession, random: RandomStream): Promise<void> {
  const options = { revision: 1 };
  let left = 600;
  for (const asked of requests(random, options)) {
    if (left-- === 0) return;
    const { kind, read } = asked;
    const bytes = comparable(asked);
    if (bytes === null) continue;
    const [answer, expected] = await Promise.all([ours, theirs].map((one) => answerTo(one, kind, bytes)));
    const words = read === null ? Buffer.from(bytes).toString('hex') : JSON.stringify(read, plain);
    expect({ request: words, answer }).toEqual({ request: words, answer: expected });
    options.revision = Number(/"revision":(\d+)/.exec(expected ?? '')?.[1] ?? options.revision);
  }
}

describe.skipIf(!hasEtcd)('any request', () => {
  it('gets the answer that a real etcd 3.4 gives', { timeout: 3_600_000 }, async () => {
    for (let seed = 1; seed <= runs(1, 10); seed++) {
      await withEtcd({}, (etcd) =>
        withDetcd({}, async (detcd) => {
          const [ours, theirs] = [new GrpcSession(detcd.url), new GrpcSession(etcd.url)];
          await compareAnswers(ours, theirs, new RandomStream(`${testSeed}/${seed}/answers`));
          for (const session of [ours, theirs]) session.close();
        }),
      );
    }
  });
});

/** In hexadecimal; the last one's answer ends the stream. */
const oddWatchRequests = {
  'nothing chosen': '',
  'an unknown field': '4801',
  'progress of no watcher': '1a00',
  'the end of one that is not there': '1202084d',
  'a key, as watcher 5': '0a050a01613805',
  'another as watcher 5': '0a050a01623805',
  'a range of no key': '0a060a0162120161',
  'filters without a name': '0a070a01612a020709',
  'watcher 5 to end, twice': '12020805',
  'watcher 5 to end, again': '12020805',
  'a key, as watcher 9': '0a050a01613809',
};

async function watchAnswers(url: string): Promise<readonly unknown[]> {
  const session = connect(url);
  const stream = openCall(session, watchRpc.grpcPath, undefined);
  const frames = new Frames();
  const answers: Record<string, unknown>[] = [];
  for (const hex of Object.values(oddWatchRequests)) stream.write(frameOf(Buffer.from(hex, 'hex')));
  for await (const chunk of stream) {
    for (const bytes of frames.take(chunk as Uint8Array)) {
      const { header, ...answer } = decodeMessage(watchRpc.response, bytes);
      answers.push({ ...answer, revision: header.revision });
    }
    if (answers.at(-1)?.['watch_id'] === 9) break;
  }
  session.destroy();
  return answers;
}

describe.skipIf(!hasEtcd)('a watch stream', () => {
  it('goes on after requests that ask for nothing, as in a real etcd 3.4', { timeout: 60_000 }, async () => {
    const theirs = await withEtcd({}, ({ url }) => watchAnswers(url));
    expect(theirs.length).toBeGreaterThan(5);
    expect(await withDetcd({}, ({ url }) => watchAnswers(url))).toEqual(theirs);
  });
});

// --- one cluster

/** Asks the members of one cluster, and whether they have the same. */
class Judge {
  private readonly members: readonly ClusterMember[];
  private readonly sessions: readonly GrpcSession[];
  /** Whose requests they are. */
  token: string | undefined;

  constructor(members: readonly ClusterMember[]) {
    this.members = members;
    this.sessions = members.map(({ url }) => new GrpcSession(url));
  }

  close(): void {
    for (const session of this.sessions) session.close();
  }

  async send(member: number, { kind, bytes }: Asked): Promise<string> {
    const session = this.sessions[member] as GrpcSession;
    const { status, message, body } = await session.call(rpcs[kind].grpcPath.slice(1), bytes);
    return status === 0 ? JSON.stringify(decodeResponse(kind, body), plain) : `${status} ${message}`;
  }

  /** The fields of its answer, or the error in words. */
  async ask(member: number, request: ClientRequest): Promise<string | Readonly<Record<string, unknown>>> {
    const session = this.sessions[member] as GrpcSession;
    const { kind, bytes } = askedFor(request);
    const path = rpcs[kind].grpcPath.slice(1);
    const { status, message, body } = await session.call(path, bytes, this.token);
    if (status !== 0) return `${status} ${message}`;
    return (decodeResponse(kind, body) as unknown as Record<string, Record<string, unknown>>)[kind] ?? {};
  }

  /** Resolves when all have the same; rejects with what differs. */
  async agree(): Promise<void> {
    let told: readonly string[] = [];
    for (const deadline = Date.now() + 8000; Date.now() < deadline;) {
      told = await Promise.all(this.members.map((_member, i) => this.state(i)));
      if (new Set(told).size === 1) return;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    const own = this.members.map(({ program }, i) => {
      const others = told.filter((_one, other) => other !== i);
      const lines = (told[i] ?? '').split('\n').filter((line) => !others.every((one) => one.includes(line)));
      return `${program}: ${lines.join('\n   ')}`;
    });
    throw new Error(`they differ:\n${own.join('\n')}\n${await this.firstDifference()}`);
  }

  /** All that members must have in common, a line each. */
  private async state(member: number): Promise<string> {
    const lines = [await this.hash(member, 0)];
    const tell = async (request: ClientRequest, field: string): Promise<readonly never[]> => {
      const answer = await this.ask(member, request);
      const list = typeof answer === 'string' ? [answer] : (answer[field] as readonly unknown[]);
      const shown = list.map((each) => JSON.stringify(each, plain)).toSorted();
      lines.push(`${request.kind}: ${shown.join(' ')}`);
      return list as readonly never[];
    };
    await tell({ kind: 'lease_leases', lease_leases: {} }, 'leases');
    await tell({ kind: 'alarm', alarm: {} }, 'alarms');
    await tell({ kind: 'member_list', member_list: {} }, 'members');
    for (const name of await tell({ kind: 'user_list', user_list: {} }, 'users'))
      await tell({ kind: 'user_get', user_get: { name } }, 'roles');
    for (const role of await tell({ kind: 'role_list', role_list: {} }, 'roles'))
      await tell({ kind: 'role_get', role_get: { role } }, 'perm');
    return lines.join('\n');
  }

  private async hash(member: number, revision: number): Promise<string> {
    const answer = await this.ask(member, { kind: 'hash_kv', hash_kv: { revision } });
    if (typeof answer === 'string') return answer;
    const { header, hash, compact_revision: from } = answer as unknown as HashKVResponse;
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

/** Requests between two comparisons, and how many comparisons there are. */
const batchSize = 50;
const batches = 8;

async function askAll(members: readonly ClusterMember[], judge: Judge, random: RandomStream): Promise<void> {
  const ids = await Promise.all(members.map(async (member) => BigInt(`0x${(await member.status()).id}`)));
  const options = { revision: 1, members: ids };
  const sent: string[] = [];
  try {
    for (const asked of requests(random, options)) {
      const drawn = random.below(members.length);
      const member = endsEtcd34(asked.read) ? members.findIndex(({ program }) => program === 'detcd') : drawn;
      const words = JSON.stringify(asked.read, plain).slice(0, 1500);
      sent.push(`${members[member]?.program} ${member}: ${words}`);
      const answer = await judge.send(member, asked);
      sent.push(`   ${answer.slice(0, 300)}`);
      options.revision = Number(/"revision":(\d+)/.exec(answer)?.[1] ?? options.revision);
      if (sent.length % (2 * batchSize) === 0) await judge.agree();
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
  it.each(clusters)('%s, %s, %s: all do the same with it', { timeout: 3_600_000 }, async (...programs) => {
    for (let seed = 1; seed <= runs(1, 5); seed++) {
      await withCluster(programs, {}, async ({ members }) => {
        const judge = new Judge(members);
        await askAll(members, judge, new RandomStream(`${testSeed}/${seed}/mixed cluster`));
        judge.close();
      });
    }
  });

  it('a member may be added at an address that nobody can reach', { timeout: 240_000 }, async () => {
    await withCluster(['etcd', 'etcd', 'detcd'], {}, async ({ members }) => {
      const judge = new Judge(members);
      for (const [via, url] of ['http://[fe80::1%25eth0]:2380', 'http://n4:99999', 'unix://n4:1'].entries()) {
        const add = { peerURLs: [text(url)], isLearner: true };
        // Members must have been connected for five seconds.
        const added = await eventually(url, async () => {
          const answer = await judge.ask(via, { kind: 'member_add', member_add: add });
          return typeof answer === 'string' ? Promise.reject(new Error(answer)) : answer;
        });
        await judge.agree();
        const { ID } = added['member'] as { readonly ID: bigint };
        await judge.ask(via, { kind: 'member_remove', member_remove: { ID } });
        await judge.agree();
      }
      judge.close();
    });
  });

  it('users have one password, and rights that hold everywhere', { timeout: 240_000 }, async () => {
    await withCluster(['etcd', 'etcd', 'detcd'], { args: ['--bcrypt-cost=4'] }, async (cluster) => {
      const judge = new Judge(cluster.members);
      const root = text('root');
      const names = [root, text('alice'), text('bob')];
      for (const [via, name] of names.entries())
        await judge.ask((via + 2) % 3, { kind: 'user_add', user_add: { name, password: text('pw') } });
      await judge.ask(2, { kind: 'role_add', role_add: { name: root } });
      await judge.ask(2, { kind: 'user_grant_role', user_grant_role: { user: root, role: root } });
      await judge.agree();
      await judge.ask(0, { kind: 'auth_enable', auth_enable: {} });
      const signIn = async (member: number, name: ByteString, password: string): Promise<string> => {
        const authenticate = { name, password: text(password) };
        const answer = await judge.ask(member, { kind: 'authenticate', authenticate });
        return typeof answer === 'string' ? answer : (answer['token'] as string);
      };
      const refused = expect.stringContaining('authentication failed');
      for (const name of names) {
        for (const member of [0, 1, 2]) {
          const answers = ['pw', '', 'wrong'].map((password) => signIn(member, name, password));
          expect(await Promise.all(answers)).toEqual([expect.stringMatching(/^\w+\.\d+$/), refused, refused]);
        }
      }
      // A real member has done whatever stands in a txn in a txn; where it has, all must.
      const nested = { compare: [], success: [putOf('nested')], failure: [] };
      const txn = { compare: [], success: [{ kind: 'txn', txn: nested }], failure: [] } as const;
      for (const member of [0, 1, 2]) {
        judge.token = await signIn(member, text('alice'), 'pw');
        const answer = await judge.ask(member, { kind: 'txn', txn });
        expect(typeof answer).toBe(member === 2 ? 'string' : 'object');
        judge.token = await signIn(member, root, 'pw');
        await judge.agree();
      }
      judge.close();
    });
  });
});

function putOf(key: string): RequestOp {
  return { kind: 'put', put: { key: text(key) } };
}
