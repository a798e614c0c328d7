import { describe, expect, it } from 'vitest';
import type { ByteString } from '../../../../core/base/bytes.ts';
import { nodeId } from '../../../../core/base/ids.ts';
import type { EtcdClient, Task, WatchHandle } from '../../../../core/client/api.ts';
import { bytes, prefixRange, text } from '../../../../core/client/keys.ts';
import { type RecipeResult, deadlineNs, done, failure } from '../../../../core/client/recipes/attempt.ts';
import { DoubleBarrier } from '../../../../core/client/recipes/barrier.ts';
import type { Leader } from '../../../../core/client/recipes/election.ts';
import {
  type Configuration,
  Follower,
  type SelfMetadata,
  type FollowerUpdate,
} from '../../../../core/client/recipes/follow.ts';
import { joinWaitQueue, type Ownership } from '../../../../core/client/recipes/lock.ts';
import type { MirrorEnds } from '../../../../core/client/recipes/mirror.ts';
import { withNamespace } from '../../../../core/client/recipes/namespace.ts';
import { type Claim, Queue } from '../../../../core/client/recipes/queue.ts';
import { openSession, type Session } from '../../../../core/client/recipes/session.ts';
import {
  barrierParts,
  barrierWorkload,
  participants,
  recipeBarrier,
} from '../../../../scenarios/etcd/recipe_barrier.ts';
import { configWorkload, recipeConfig } from '../../../../scenarios/etcd/recipe_config.ts';
import { discoveryWorkload, recipeDiscovery } from '../../../../scenarios/etcd/recipe_discovery.ts';
import {
  electionParts,
  electionWorkload,
  recipeElection,
} from '../../../../scenarios/etcd/recipe_election.ts';
import { recipeLock } from '../../../../scenarios/etcd/recipe_lock.ts';
import { mirrorWorkload, recipeMirror } from '../../../../scenarios/etcd/recipe_mirror.ts';
import { namespaceWorkload, recipeNamespace } from '../../../../scenarios/etcd/recipe_namespace.ts';
import { recipePriorityQueue } from '../../../../scenarios/etcd/recipe_priority_queue.ts';
import { recipeQueue } from '../../../../scenarios/etcd/recipe_queue.ts';
import { metadataWorkload, recipeSelfMetadata } from '../../../../scenarios/etcd/recipe_self_metadata.ts';
import { bankWorkload, recipeStm } from '../../../../scenarios/etcd/recipe_stm.ts';
import { withoutGaps } from '../../../../scenarios/workloads/recipes.ts';
import { lockParts, lockWorkload } from '../../../../scenarios/workloads/recipes_lock.ts';
import { fifoQueue, queueWorkload } from '../../../../scenarios/workloads/recipes_queue.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import type { Workload } from '../../../../sim/services/etcd/workload/scenario.ts';
import { isThorough } from '../../../support/runs.ts';

/** The duration of each run. It is shorter than the scenarios' default, to keep the tests fast. */
const shortMs = isThorough ? 20_000 : 8000;
const seedsMax = 8;

/** Whether the workload violates the given check within a few seeds. */
function caught(scenario: EtcdScenario, workload: Workload, check: string, durationMs = shortMs): boolean {
  for (let seed = 1; seed <= seedsMax; seed++) {
    const { verdict } = runScenario({
      scenario: { ...scenario, workload },
      seed: String(seed),
      durationMs,
    }).info;
    if (verdict.violations.some((violation) => violation.id === check)) return true;
  }
  return false;
}

function* withoutWaiting(session: Session, name: string, value: string): Task<RecipeResult<Ownership>> {
  const untilNs = yield* deadlineNs(session.client, 3000);
  return yield* joinWaitQueue(session, bytes(`${name}/`), bytes(value), untilNs);
}

describe('each recipe’s scenario detects a broken implementation', () => {
  it('a lock that does not wait for the predecessor', () => {
    const lock = (session: Session) => withoutWaiting(session, 'lock', '');
    expect(caught(recipeLock, lockWorkload({ ...lockParts, lock }), 'lock/single-holder')).toBe(true);
  });

  it('a lock-protected register that ignores the fencing token', () => {
    const write: typeof lockParts.write = function* (etcd, _, value) {
      const put = yield* etcd.put(bytes('protected'), bytes(value));
      return put.status === 'ok'
        ? done({ accepted: true, revision: put.response.header.revision })
        : failure(put);
    };
    const workload = lockWorkload({ ...lockParts, write });
    expect(caught(recipeLock, workload, 'lock/fencing')).toBe(true);
  });

  it.each([
    ['from now on', undefined],
    ['from one revision too late', 2],
  ])('a waiter that watches %s', (_what, ahead) => {
    const scenario = withoutGaps({
      ...recipeLock,
      check: () => [],
      *workload({ etcd }) {
        const key = bytes('gate');
        let got = yield* etcd.get(key);
        while (got.status !== 'ok') got = yield* etcd.get(key);
        yield* etcd.watch(ahead ? { key, start_revision: got.response.header.revision + ahead } : { key });
      },
    });
    expect(caught(scenario, scenario.workload as Workload, 'recipe/no-watch-gap')).toBe(true);
  });

  it('an election that every candidate wins', () => {
    const campaign = (session: Session, value: string) => withoutWaiting(session, 'election', value);
    const workload = electionWorkload({ ...electionParts, campaign });
    expect(caught(recipeElection, workload, 'election/single-leader')).toBe(true);
  });

  it('an observer that uses serializable reads', () => {
    const observer = (etcd: EtcdClient) => ({
      *next(): Task<Leader | null> {
        yield* etcd.sleep(50);
        const order = { sort_order: 'ASCEND', sort_target: 'CREATE', limit: 1, serializable: true } as const;
        const endpoint = nodeId(1 + etcd.random.below(3));
        const got = yield* etcd.range({ ...prefixRange(bytes('election/')), ...order }, { endpoint });
        const kv = got.status === 'ok' ? got.response.kvs[0] : undefined;
        return kv === undefined
          ? null
          : { token: kv.create_revision, value: kv.value, modRevision: kv.mod_revision };
      },
    });
    const workload = electionWorkload({ ...electionParts, observer });
    expect(caught(recipeElection, workload, 'election/observer-order', 20_000)).toBe(true);
  });

  it('a double barrier that counts sessions instead of participants', () => {
    const barrier: typeof barrierParts.barrier = (session, round) =>
      new DoubleBarrier(session, bytes(round), participants, bytes(String(session.lease)));
    expect(caught(recipeBarrier, barrierWorkload({ barrier }), 'barrier/enter-together')).toBe(true);
  });

  it('a double barrier whose leave does not wait', () => {
    const leaving: typeof barrierParts.barrier = (session, round, participant) => ({
      enter: (ms) => barrierParts.barrier(session, round, participant).enter(ms),
      *leave() {
        yield* session.client.sleep(0);
        return done(null);
      },
    });
    expect(caught(recipeBarrier, barrierWorkload({ barrier: leaving }), 'barrier/leave-together')).toBe(true);
  });

  it('a queue that dequeues without a txn', () => {
    const workload = queueWorkload((etcd) => new CarelessQueue(etcd));
    expect(caught(recipeQueue, workload, 'queue/fifo')).toBe(true);
  });

  it('a priority queue that ignores priorities', () => {
    expect(caught(recipePriorityQueue, queueWorkload(fifoQueue), 'queue/priority-order')).toBe(true);
  });

  it('transactions that do not validate their reads', () => {
    const workload = bankWorkload(['read-committed']);
    expect(caught(recipeStm, workload, 'stm/serializability')).toBe(true);
    expect(caught(recipeStm, workload, 'stm/balance-conservation')).toBe(true);
  });

  it('a namespace that does not limit unbounded ranges', () => {
    const leaky = (client: EtcdClient, prefix: ByteString): EtcdClient => {
      const whole = withNamespace(client, prefix);
      const own = (key: ByteString) => `${prefix}${key}` as ByteString;
      return {
        ...whole,
        *range(request, options) {
          const outcome = yield* client.range({ ...request, key: own(request.key) }, options);
          if (outcome.status !== 'ok') return outcome;
          const kvs = outcome.response.kvs.map((kv) => ({ ...kv, key: kv.key.slice(1) as ByteString }));
          return { status: 'ok', response: { ...outcome.response, kvs } };
        },
      };
    };
    const check = 'namespace/isolation';
    expect(caught(recipeNamespace, namespaceWorkload(leaky), check)).toBe(true);
  });

  const gone = 'discovery/timely-removal';

  it('a registration without a lease', () => {
    const register = function* (
      session: Session,
      instance: string,
    ): Task<RecipeResult<{ revision: number }>> {
      const put = yield* session.client.put(bytes(`services/shop/${instance}`), bytes('x'));
      return put.status === 'ok' ? done({ revision: put.response.header.revision }) : failure(put);
    };
    expect(caught(recipeDiscovery, discoveryWorkload({ register }), gone)).toBe(true);
  });

  it('a registration whose lease is never renewed', () => {
    const register = function* (
      session: Session,
      instance: string,
    ): Task<RecipeResult<{ revision: number }>> {
      const other = yield* openSession(session.client, 2, 3000);
      if (other.status !== 'ok') return other;
      yield* other.value.abandon();
      const { lease } = other.value;
      const put = yield* session.client.put(bytes(`services/shop/${instance}`), bytes('x'), { lease });
      return put.status === 'ok' ? done({ revision: put.response.header.revision }) : failure(put);
    };
    expect(caught(recipeDiscovery, discoveryWorkload({ register }), gone)).toBe(true);
  });

  it('a follower that leaves a gap between its read and its watch', () => {
    const workload = configWorkload({ follow: (etcd) => new ForgetfulFollower(etcd) });
    expect(caught(recipeConfig, workload, 'config/convergence')).toBe(true);
  });

  it('metadata whose mapping and data are followed separately', () => {
    const serve = (etcd: EtcdClient) => new TornMetadata(etcd);
    expect(caught(recipeSelfMetadata, metadataWorkload({ serve }), 'metadata/correct-owner')).toBe(true);
  });

  it('a mirror that does not compare its position', () => {
    const mirror = (ends: MirrorEnds) => new CarelessMirror(ends);
    const check = 'mirror/consistent-copy';
    expect(caught(recipeMirror, mirrorWorkload({ mirror }), check)).toBe(true);
  });
});

class CarelessQueue {
  private readonly etcd: EtcdClient;
  private readonly honest: Queue;

  constructor(etcd: EtcdClient) {
    this.etcd = etcd;
    this.honest = new Queue(etcd, bytes('queue'));
  }

  enqueue(value: ByteString): ReturnType<Queue['enqueue']> {
    return this.honest.enqueue(value);
  }

  *dequeue(_: ByteString, timeoutMs: number): Task<RecipeResult<Claim>> {
    const order = { sort_order: 'ASCEND', sort_target: 'CREATE', limit: 1 } as const;
    const got = yield* this.etcd.range({ ...prefixRange(bytes('queue/items/')), ...order });
    if (got.status !== 'ok') return failure(got);
    const [kv] = got.response.kvs;
    if (kv === undefined) {
      yield* this.etcd.sleep(timeoutMs);
      return { status: 'timeout' };
    }
    const deleted = yield* this.etcd.delete(kv.key);
    if (deleted.status !== 'ok') return failure(deleted);
    return done({ value: kv.value, key: kv.key, revision: deleted.response.header.revision });
  }

  *acknowledge(): Task<RecipeResult<boolean>> {
    yield* this.etcd.sleep(0);
    return done(true);
  }
}

class ForgetfulFollower {
  readonly snapshots = 1;
  private readonly etcd: EtcdClient;
  private readonly values = new Map<ByteString, ByteString>();
  private watch: WatchHandle | null = null;
  private revision = 0;

  constructor(etcd: EtcdClient) {
    this.etcd = etcd;
  }

  *next(timeoutMs: number): Task<Configuration | null> {
    const range = prefixRange(bytes('config/'));
    if (this.watch === null) {
      const got = yield* this.etcd.range(range);
      if (got.status !== 'ok') return null;
      for (const kv of got.response.kvs) this.values.set(kv.key.slice(7) as ByteString, kv.value);
      this.revision = got.response.header.revision;
      yield* this.etcd.sleep(500);
      this.watch = yield* this.etcd.watch(range);
    } else {
      const update = yield* this.watch.next(timeoutMs);
      if (update?.kind !== 'events') return null;
      for (const { kv } of update.events) this.values.set(kv.key.slice(7) as ByteString, kv.value);
      this.revision = update.events[update.events.length - 1]?.kv.mod_revision ?? 0;
    }
    return { revision: this.revision, values: new Map(this.values) };
  }
}

class TornMetadata {
  private readonly mapping: Follower;
  private readonly data: Follower;

  constructor(etcd: EtcdClient) {
    this.mapping = new Follower(etcd, bytes('metadata/mapping/'));
    this.data = new Follower(etcd, bytes('metadata/data/'));
  }

  get revision(): number {
    return Math.max(this.mapping.revision, this.data.revision);
  }

  get snapshots(): number {
    return this.data.snapshots;
  }

  *next(timeoutMs: number): Task<FollowerUpdate | null> {
    const step = yield* this.mapping.next(timeoutMs);
    return (yield* this.data.next(100)) ?? step;
  }

  self(address: ByteString): ReturnType<SelfMetadata['self']> {
    const node = this.mapping.pairs.get(bytes(`metadata/mapping/${text(address)}/node`))?.value;
    const owner = this.data.pairs.get(bytes(`metadata/data/${text(node ?? bytes('x'))}/owner`))?.value;
    return new Map(owner === undefined ? [] : [[bytes('node/owner'), owner]]);
  }
}

class CarelessMirror {
  readonly snapshots = 0;
  private readonly ends: MirrorEnds;
  private follower: Follower | null = null;

  constructor(ends: MirrorEnds) {
    this.ends = ends;
  }

  *next(timeoutMs: number): Task<RecipeResult<FollowerUpdate | null>> {
    const { source, destination, positionKey } = this.ends;
    this.follower ??= new Follower(source, this.ends.sourcePrefix);
    const step = yield* this.follower.next(timeoutMs);
    if (step === null) return done(null);
    const put = { key: positionKey, value: bytes(String(step.revision)) };
    const written = yield* destination.txn({
      compare: [],
      success: [
        ...step.changes.map(({ key, after }) => {
          const copied = bytes(`copy/${text(key).slice('source/'.length)}`);
          return after === null
            ? ({ kind: 'delete_range', delete_range: { key: copied } } as const)
            : ({ kind: 'put', put: { key: copied, value: after.value } } as const);
        }),
        { kind: 'put', put },
      ],
      failure: [],
    });
    return written.status === 'ok' ? done(step) : failure(written);
  }
}
