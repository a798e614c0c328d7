/**
 * The traffic of etcd's robustness suite, with the same mixes and weights: current and historical reads,
 * writes, multi-op txns and leases. Traffic that exposes a bug in real etcd should expose it here too.
 */
import type { PutRequest, RequestOp } from '../../core/api/kv.ts';
import type { ByteString } from '../../core/base/bytes.ts';
import type { Outcome } from '../../core/client/api.ts';
import { bytes, prefixRange } from '../../core/client/keys.ts';
import type { LeaseId } from '../../core/store/mvcc/revision.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { amongAnyCalls } from './any_calls.ts';
import { pickWeighted, Traffic, trafficDefaults, type TrafficOptions, type Weights } from './traffic.ts';
import { checkInput } from '../../sim/base/input.ts';
import { etcdTrafficSchema } from './options.ts';

/** An operation that `etcdTraffic` can perform. */
export type EtcdChoice =
  | 'get'
  | 'list'
  | 'listKeysOnly'
  | 'staleGet'
  | 'staleList'
  | 'put'
  | 'delete'
  | 'multiOpTxn'
  | 'putWithLease'
  | 'leaseRevoke'
  | 'compareAndSet';

const reads: Weights<EtcdChoice> = { get: 15, list: 4, listKeysOnly: 4, staleGet: 10, staleList: 5 };

/** The mixes of etcd's robustness suite, with its weights. */
export const etcdMixes = {
  EtcdPutDeleteLease: {
    ...reads,
    delete: 5,
    multiOpTxn: 10,
    putWithLease: 5,
    leaseRevoke: 5,
    compareAndSet: 5,
    put: 20,
  },
  EtcdPut: { ...reads, multiOpTxn: 10, put: 40 },
  EtcdDelete: { put: 50, delete: 50 },
} as const satisfies Readonly<Record<string, Weights<EtcdChoice>>>;

/** Options of `etcdTraffic`. */
export interface EtcdTrafficOptions extends TrafficOptions {
  /** The weight of each operation, such as `etcdMixes.EtcdPut`. */
  readonly mix: Weights<EtcdChoice>;
  /** The number of keys. Default: 10. */
  readonly keys: number;
  /**
   * The number of operations in a multi-op txn. About 10% are deletes, 40% reads and the rest puts, with at
   * least one put.
   */
  readonly txnOperations: number;
  /** The TTL of the leases that `putWithLease` grants. Default: 5. */
  readonly leaseTtlSeconds: number;
  /** Called with the outcome of every operation, for scenarios that record some of them. */
  readonly onOutcome?: (client: WorkloadClient, choice: EtcdChoice, outcome: Outcome<unknown>) => void;
}

const etcdTrafficDefaults: Omit<EtcdTrafficOptions, 'mix'> = {
  ...trafficDefaults,
  anyCallsPer100: 25,
  keys: 10,
  txnOperations: 4,
  leaseTtlSeconds: 5,
};

const keyPrefix = 'key';
/** A lease id that is never granted. */
const missingLease: LeaseId = 404n;

/** The range of all keys in this workload, for lists and watches. */
export const etcdTrafficRange = prefixRange(bytes(keyPrefix));

/**
 * Returns the workload of etcd's robustness suite: current and historical reads, and all kinds of writes, on
 * a few keys (10 by default).
 *
 * @example
 * import { scenario } from 'detcd';
 * import { etcdMixes, etcdTraffic } from 'detcd/etcd';
 *
 * export default scenario({ workload: etcdTraffic({ mix: etcdMixes.EtcdPut, keys: 3 }) });
 */
export function etcdTraffic(
  options: Partial<EtcdTrafficOptions> & Pick<EtcdTrafficOptions, 'mix'>,
): Workload {
  checkInput(etcdTrafficSchema, options, 'etcdTraffic()');
  const all = { ...etcdTrafficDefaults, ...options };
  return amongAnyCalls(all, (client) => new EtcdTraffic(client, all).run());
}

class EtcdTraffic extends Traffic {
  private readonly options: EtcdTrafficOptions;
  private lease: LeaseId | null = null;

  constructor(client: WorkloadClient, options: EtcdTrafficOptions) {
    super(client, options);
    this.options = options;
  }

  protected *next(): Script {
    const choice = pickWeighted(this.random, this.options.mix);
    const outcome = yield* this.operation(choice);
    if (outcome === null) return;
    this.options.onOutcome?.(this.client, choice, outcome);
    if (outcome.status !== 'ok') return;
    const { header } = outcome.response as { readonly header: { readonly revision: number } };
    this.observeRevision(header.revision);
  }

  private key(): string {
    return `${keyPrefix}${this.picker.pick(this.random, this.options.keys)}`;
  }

  private *operation(choice: EtcdChoice): Script<Outcome<unknown> | null> {
    const { etcd, lastRevision } = this;
    const key = bytes(this.key());
    switch (choice) {
      case 'get':
        return yield* etcd.get(key);
      case 'list':
        return yield* etcd.range({ ...etcdTrafficRange, limit: this.random.below(3) * 4 });
      case 'listKeysOnly':
        return yield* etcd.range({ ...etcdTrafficRange, keys_only: true });
      case 'staleGet':
        return yield* etcd.get(key, { revision: lastRevision, serializable: this.random.chance(1, 2) });
      case 'staleList':
        return yield* etcd.range({
          ...etcdTrafficRange,
          revision: lastRevision,
          serializable: this.random.chance(1, 2),
        });
      case 'put':
        return yield* etcd.put(key, bytes(this.value()), this.random.chance(1, 4) ? { prev_kv: true } : {});
      case 'delete':
        return yield* etcd.delete(key, this.random.chance(1, 4) ? { prev_kv: true } : {});
      case 'multiOpTxn':
        return yield* etcd.txn({ compare: [], success: this.multiOps(), failure: [] });
      case 'putWithLease':
        return yield* this.putWithLease();
      case 'leaseRevoke':
        return yield* this.revoke();
      case 'compareAndSet':
        return yield* this.compareAndSet();
    }
  }

  /**
   * Builds the random operations of a multi-op txn. They use distinct keys, because a txn may not write the
   * same key twice.
   */
  private multiOps(): RequestOp[] {
    const { random, options } = this;
    const positions = this.picker.pickDistinct(random, options.keys, options.txnOperations);
    const atLeastOne = random.below(options.txnOperations);
    return positions.map((position, i): RequestOp => {
      const key = bytes(`${keyPrefix}${position}`);
      const draw = random.below(10);
      if (i === atLeastOne || draw >= 5) return { kind: 'put', put: this.putInTxn(key) };
      if (draw === 0) return { kind: 'delete_range', delete_range: { key } };
      return { kind: 'range', range: { key } };
    });
  }

  /**
   * Builds a put for a txn. Occasionally the put refers to a lease that does not exist, which must make the
   * whole txn fail.
   */
  private putInTxn(key: ByteString): PutRequest {
    const put = { key, value: bytes(this.value()) };
    return this.random.chance(1, 30) ? { ...put, lease: missingLease } : put;
  }

  private *putWithLease(): Script<Outcome<unknown> | null> {
    const { etcd } = this;
    if (this.lease === null) {
      const granted = yield* etcd.leaseGrant(this.options.leaseTtlSeconds);
      if (granted.status !== 'ok') return granted;
      this.lease = granted.response.ID;
    }
    const put = yield* etcd.put(bytes(this.key()), bytes(this.value()), { lease: this.lease });
    // The put may have failed because the lease expired, so grant a new one next time.
    if (put.status === 'fail') this.lease = null;
    return put;
  }

  private *revoke(): Script<Outcome<unknown> | null> {
    const { lease } = this;
    if (lease === null) return null;
    this.lease = null;
    return yield* this.etcd.leaseRevoke(lease);
  }

  private *compareAndSet(): Script<Outcome<unknown> | null> {
    const key = bytes(this.key());
    const got = yield* this.etcd.get(key);
    if (got.status !== 'ok') return got;
    const mod_revision = got.response.kvs[0]?.mod_revision ?? 0;
    return yield* this.etcd.txn({
      compare: [{ target: 'MOD', result: 'EQUAL', key, mod_revision }],
      success: [{ kind: 'put', put: { key, value: bytes(this.value()) } }],
      failure: [],
    });
  }
}
