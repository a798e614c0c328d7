import type { ByteString } from '../../core/base/bytes.ts';
import type { EtcdClient } from '../../core/client/api.ts';
import { bytes, endOfKeys, text } from '../../core/client/keys.ts';
import { withNamespace } from '../../core/client/recipes/namespace.ts';
import type { KeyValue } from '../../core/store/mvcc/revision.ts';
import type { WatchEvent } from '../../core/store/watch/messages.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { nameOf, recipeNemesis, faultsDescription } from '../workloads/recipes.ts';
import { msg } from '../../sim/base/message.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import { atEnd } from '../workloads/goals.ts';
import { typedLogs } from '../workloads/client_logs.ts';

/**
 * The key prefixes of the two tenants. They are adjacent, so one tenant's key range ends exactly where the
 * other's begins.
 */
const tenants = ['a', 'b'] as const;
const keyNames = ['0', 'k', 'k1', 'l', '\u00ff'];
const everything = { key: endOfKeys, range_end: endOfKeys } as const;

/** Creates a tenant's client. Tests replace it with a broken version. */
type MakeNamespace = (client: EtcdClient, prefix: ByteString) => EtcdClient;

const { log, logged } = typedLogs<{
  'tenant-foreign': { readonly tenant: string; readonly what: string };
  'tenant-looked': { readonly operations: number; readonly pairs: number; readonly removed: number };
}>();

/**
 * Clients of two tenants use the same key names, and ranges that cover their whole namespace. Each value
 * starts with its tenant's name, so a leak is detectable.
 */
export function namespaceWorkload(make: MakeNamespace = withNamespace): Workload {
  return (client) => new Tenant(client, make).run();
}

class Tenant {
  private readonly client: WorkloadClient;
  private readonly tenant: string;
  private readonly etcd: EtcdClient;
  private readonly counts = { operations: 0, pairs: 0, removed: 0 };

  constructor(client: WorkloadClient, make: MakeNamespace) {
    this.client = client;
    this.tenant = tenants[client.number % 2] as string;
    this.etcd = make(client.etcd, bytes(this.tenant));
  }

  *run(): Script {
    const { client, etcd, counts } = this;
    const { random } = client;
    const watch = yield* etcd.watch({ ...everything, prev_kv: true });
    while (!client.over) {
      yield* client.sleep(random.below(200));
      const response = yield* watch.next(random.below(50));
      if (response?.kind === 'events') this.checkEvents(response.events);
      yield* this.act(bytes(random.pick(keyNames)), bytes(random.pick(keyNames)));
      if (++counts.operations % 20 === 0) this.report();
    }
    this.report();
  }

  private *act(key: ByteString, other: ByteString): Script {
    const { etcd, client } = this;
    const value = bytes(`${this.tenant}${client.random.below(1000)}`);
    const draw = client.random.below(10);
    if (draw < 3) {
      const put = yield* etcd.put(key, value, { prev_kv: true });
      if (put.status === 'ok')
        this.checkPairs(put.response.prev_kv === undefined ? [] : [put.response.prev_kv], 'put');
    } else if (draw < 6) {
      const range = draw === 3 ? everything : draw === 4 ? { key, range_end: endOfKeys } : { key };
      const got = yield* etcd.range(range);
      if (got.status === 'ok') this.checkPairs(got.response.kvs, 'range');
    } else if (draw < 8) {
      yield* this.txn(key, other, value);
    } else {
      const end = draw === 8 ? { range_end: endOfKeys } : {};
      const gone = yield* etcd.delete(key, { ...end, prev_kv: true });
      if (gone.status !== 'ok') return;
      this.counts.removed += gone.response.deleted;
      this.checkPairs(gone.response.prev_kvs, 'delete');
    }
  }

  private *txn(key: ByteString, other: ByteString, value: ByteString): Script {
    const done = yield* this.etcd.txn({
      // This comparison is always true. Its purpose is to exercise a comparison over the tenant's whole key
      // range.
      compare: [{ target: 'VERSION', result: 'LESS', ...everything, version: 1_000_000 }],
      success: [
        { kind: 'put', put: { key, value, prev_kv: true } },
        { kind: 'range', range: { key: other, range_end: endOfKeys } },
      ],
      failure: [],
    });
    if (done.status !== 'ok') return;
    for (const response of done.response.responses) {
      if (response.kind === 'range') this.checkPairs(response.range.kvs, 'txn');
      if (response.kind === 'put' && response.put.prev_kv !== undefined)
        this.checkPairs([response.put.prev_kv], 'txn');
    }
  }

  private checkEvents(events: readonly WatchEvent[]): void {
    for (const { type, kv, prev_kv } of events) {
      this.checkPairs(type === 'PUT' ? [kv] : [], 'watch');
      this.checkPairs(prev_kv === undefined ? [] : [prev_kv], 'watch');
      this.checkKey(kv.key, 'watch');
    }
  }

  private checkPairs(pairs: readonly KeyValue[], how: string): void {
    for (const { key, value } of pairs) {
      this.counts.pairs++;
      this.checkKey(key, how);
      if (!text(value).startsWith(this.tenant)) {
        log(this.client, 'tenant-foreign', {
          tenant: this.tenant,
          what: `${how}: ${text(key)} = ${text(value)}`,
        });
      }
    }
  }

  private checkKey(key: ByteString, how: string): void {
    if (keyNames.includes(text(key))) return;
    log(this.client, 'tenant-foreign', { tenant: this.tenant, what: `${how}: a key ${text(key)}` });
  }

  private report(): void {
    log(this.client, 'tenant-looked', { ...this.counts });
  }
}

function namespaceFacts(observed: WorkloadRecord): { readonly pairs: number; readonly removed: number } {
  const last = new Map(logged(observed, 'tenant-looked').map(({ client, data }) => [client, data]));
  const all = [...last.values()];
  return {
    pairs: all.reduce((sum, { pairs }) => sum + pairs, 0),
    removed: all.reduce((sum, { removed }) => sum + removed, 0),
  };
}

function checkNamespaceRecipe(observed: WorkloadRecord): PropertyReport[] {
  const { pairs, removed } = namespaceFacts(observed);
  return [
    {
      id: 'namespace/isolation',
      guarantee:
        'a namespaced client never sees a key outside its prefix, or the prefix itself (etcd: namespace)',
      detail: msg('namespace/checked', '{pairs} pairs read, {removed} removed', { pairs, removed }),
      violations: logged(observed, 'tenant-foreign').map((line) => ({
        ...msg(
          'namespace/foreign-key',
          '{client} of tenant {tenant} saw data from outside its namespace: {access}',
          {
            client: nameOf(line),
            tenant: line.data.tenant,
            access: line.data.what,
          },
        ),
        atNs: line.ns,
      })),
    },
  ];
}

export const recipeNamespace: EtcdScenario = {
  name: 'recipe-namespace',
  subject: subjects.recipes,
  description: `Two tenants with adjacent prefixes read, write and delete across their whole namespace, ${faultsDescription}. Neither may see the other’s keys.`,
  machines: { etcd: etcd({ members: 3 }) },
  clients: 4,
  durationMs: 15_000,
  workload: namespaceWorkload(),
  nemesis: recipeNemesis,
  sometimes: {
    'a tenant deleted open-ended ranges': atEnd((observed) => namespaceFacts(observed).removed > 20),
    'five hundred pairs were read': atEnd((observed) => namespaceFacts(observed).pairs > 500),
  },
  check: checkNamespaceRecipe,
};
