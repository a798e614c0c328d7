/**
 * The traffic of the Kubernetes API server, as in etcd's robustness suite: paged lists, a watch from each
 * list's revision, and optimistic writes.
 */
import { bytes, prefixRange, text } from '../../core/client/keys.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { pickWeighted, Traffic, trafficDefaults, type TrafficOptions, type Weights } from './traffic.ts';
import { checkInput } from '../../sim/base/input.ts';
import { kubernetesSchema } from './options.ts';

/** A read that `kubernetesTraffic` can perform. */
export type KubernetesRead = 'get' | 'getStale' | 'getRev' | 'listStale' | 'listAndWatch';
/** A write that `kubernetesTraffic` can perform. */
export type KubernetesWrite = 'update' | 'delete' | 'create';

/** The operation weights of `kubernetesTraffic`. */
export interface KubernetesMix {
  /** The weight of each read, relative to the other reads. */
  readonly reads: Weights<KubernetesRead>;
  /** The weight of each write, relative to the other writes. */
  readonly writes: Weights<KubernetesWrite>;
}

/** The mixes of etcd's robustness suite, with its weights. */
export const kubernetesMixes = {
  Kubernetes: {
    reads: { get: 5, getStale: 2, getRev: 8, listStale: 5, listAndWatch: 80 },
    writes: { update: 90, delete: 5, create: 5 },
  },
  KubernetesCreateDelete: {
    reads: { get: 5, getStale: 2, getRev: 8, listStale: 5, listAndWatch: 80 },
    writes: { delete: 40, create: 60 },
  },
} as const satisfies Readonly<Record<string, KubernetesMix>>;

/** Options of `kubernetesTraffic`. Defaults: 10 objects, 60% writes, pages of 4 and watches of 400 ms. */
export interface KubernetesOptions extends TrafficOptions {
  /** The operation weights, such as `kubernetesMixes.Kubernetes`. */
  readonly mix: KubernetesMix;
  /**
   * The target number of objects. A client only creates objects while it knows of fewer than half this
   * number, and only deletes them while it knows of more than twice this number.
   */
  readonly objects: number;
  /** The percentage of operations that are writes. */
  readonly writesPercent: number;
  /** Key-value pairs per page of a list. */
  readonly pageSize: number;
  /** The mean duration of the watch that follows a list. */
  readonly watchMeanMs: number;
}

const kubernetesDefaults: Omit<KubernetesOptions, 'mix'> = {
  ...trafficDefaults,
  objects: 10,
  writesPercent: 60,
  pageSize: 4,
  watchMeanMs: 400,
};

const prefix = '/registry/pods/';

/** The range of all objects in this workload, for lists and watches. */
export const kubernetesRange = prefixRange(bytes(prefix));

/**
 * Returns a workload that uses etcd as the Kubernetes API server does: optimistic txns on the mod revision,
 * and paged lists followed by watches.
 *
 * @example
 * import { scenario } from 'detcd';
 * import { kubernetesMixes, kubernetesTraffic } from 'detcd/etcd';
 *
 * export default scenario({ workload: kubernetesTraffic({ mix: kubernetesMixes.Kubernetes }) });
 */
export function kubernetesTraffic(
  options: Partial<KubernetesOptions> & Pick<KubernetesOptions, 'mix'>,
): Workload {
  checkInput(kubernetesSchema, options, 'kubernetesTraffic()');
  return (client) => new KubernetesTraffic(client, { ...kubernetesDefaults, ...options }).run();
}

class KubernetesTraffic extends Traffic {
  private readonly options: KubernetesOptions;
  /** This client's cache of objects, from name to mod revision. */
  private readonly known = new Map<string, number>();

  constructor(client: WorkloadClient, options: KubernetesOptions) {
    super(client, options);
    this.options = options;
  }

  protected *next(): Script {
    const { random, options } = this;
    if (random.chance(options.writesPercent, 100)) yield* this.write();
    else yield* this.read(pickWeighted(random, options.mix.reads));
  }

  private anyObject(): string {
    const names = [...this.known.keys()];
    if (names.length === 0) return `${prefix}none`;
    return names[this.picker.pick(this.random, names.length)] as string;
  }

  // --- reads

  private *read(choice: KubernetesRead): Script {
    const key = bytes(this.anyObject());
    const { lastRevision: revision } = this;
    if (choice === 'listAndWatch') yield* this.listAndWatch();
    else if (choice === 'listStale') yield* this.etcd.range({ ...kubernetesRange, revision, limit: 4 });
    else if (choice === 'getStale') yield* this.etcd.get(key, { serializable: true });
    else {
      const got = yield* this.etcd.get(key, choice === 'getRev' ? { revision } : {});
      if (got.status === 'ok') this.observeRevision(got.response.header.revision);
    }
  }

  /**
   * Acts like a Kubernetes informer: lists all objects, page by page, at one revision, and then watches from
   * the next revision.
   */
  private *listAndWatch(): Script {
    const revision = yield* this.list();
    if (revision === 0) return;
    const { etcd, client, random, options } = this;
    const watch = yield* etcd.watch({ ...kubernetesRange, start_revision: revision + 1, prev_kv: true });
    const untilNs = (yield* etcd.now()) + random.exponential(options.watchMeanMs) * 1_000_000;
    for (;;) {
      const leftMs = (untilNs - (yield* etcd.now())) / 1_000_000;
      const response = leftMs <= 0 ? null : yield* watch.next(leftMs);
      if (response === null || response.kind === 'compacted' || response.kind === 'canceled') break;
      if (response.kind !== 'events') continue;
      for (const { type, kv } of response.events) {
        if (type === 'PUT') this.known.set(text(kv.key), kv.mod_revision);
        else this.known.delete(text(kv.key));
      }
      this.observeRevision(response.revision);
      if (random.chance(1, 4)) yield* this.write();
      else yield* client.sleep(1);
    }
    yield* watch.cancel();
  }

  /**
   * Lists all objects page by page, and replaces this client's cache with them. Returns the revision of the
   * list, or 0 if a request failed.
   */
  private *list(): Script<number> {
    const found = new Map<string, number>();
    let key = kubernetesRange.key;
    let revision = 0;
    for (;;) {
      const page = yield* this.etcd.range({
        key,
        range_end: kubernetesRange.range_end,
        limit: this.options.pageSize,
        ...(revision > 0 ? { revision } : {}),
      });
      if (page.status !== 'ok') return 0;
      const { kvs, more, header } = page.response;
      if (revision === 0) revision = header.revision;
      for (const kv of kvs) found.set(text(kv.key), kv.mod_revision);
      const last = kvs.at(-1);
      if (!more || last === undefined) break;
      key = bytes(`${text(last.key)}\0`);
    }
    this.known.clear();
    for (const [name, modRevision] of found) this.known.set(name, modRevision);
    this.observeRevision(revision);
    return revision;
  }

  // --- writes

  private *write(): Script {
    const { known, options, random } = this;
    let choice = pickWeighted(random, options.mix.writes);
    if (known.size < options.objects / 2) choice = 'create';
    else if (known.size > options.objects * 2) choice = 'delete';
    if (choice === 'create') {
      // Reuse object names, so that the same key is created and deleted many times.
      yield* this.commit(
        `${prefix}c${this.client.number}-${this.picker.pick(random, options.objects)}`,
        0,
        true,
      );
    } else {
      const name = this.anyObject();
      yield* this.commit(name, known.get(name) ?? 0, choice === 'update');
    }
  }

  /** Puts or deletes the object if its mod revision matches. Otherwise reads its current state. */
  private *commit(name: string, modRevision: number, puts: boolean): Script {
    const key = bytes(name);
    const value = bytes(this.value());
    const done = yield* this.etcd.txn({
      compare: [{ target: 'MOD', result: 'EQUAL', key, mod_revision: modRevision }],
      success: [
        puts ? { kind: 'put', put: { key, value } } : { kind: 'delete_range', delete_range: { key } },
      ],
      failure: [{ kind: 'range', range: { key } }],
    });
    if (done.status !== 'ok') return;
    const { succeeded, responses, header } = done.response;
    this.observeRevision(header.revision);
    const [read] = responses;
    const found = read?.kind === 'range' ? read.range.kvs[0]?.mod_revision : undefined;
    const now = succeeded ? (puts ? header.revision : undefined) : found;
    if (now === undefined) this.known.delete(name);
    else this.known.set(name, now);
  }
}
