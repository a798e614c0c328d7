/**
 * An atomicity workload. The keys of a group are always written together with one value, so a read that
 * returns two values has seen a partial txn.
 */
import type { RequestOp } from '../../core/api/kv.ts';
import { bytes, prefixRange, text } from '../../core/client/keys.ts';
import type { KeyValue, LeaseId } from '../../core/store/mvcc/revision.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { pickWeighted, Traffic, trafficDefaults, type TrafficOptions, type Weights } from './traffic.ts';
import { msg } from '../../sim/base/message.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import { counted } from '../../sim/checkers/history/messages.ts';
import { checkInput } from '../../sim/base/input.ts';
import { multiKeySchema } from './options.ts';
import { clientLogs } from './client_logs.ts';

/** An operation that `multiKeyTxns` can perform on a group of keys. */
export type MultiKeyChoice = 'write' | 'read' | 'list' | 'exchange' | 'nested';

/** Options of `multiKeyTxns`. */
export interface MultiKeyOptions extends TrafficOptions {
  /** The weight of each operation. Default: `write` 35, `read` 20 and the others 15. */
  readonly mix: Weights<MultiKeyChoice>;
  /** The number of key groups. */
  readonly groups: number;
  /** The number of keys that one txn writes together. Default: 4. */
  readonly keysPerGroup: number;
}

const multiKeyDefaults: MultiKeyOptions = {
  ...trafficDefaults,
  mix: { write: 35, read: 20, list: 15, exchange: 15, nested: 15 },
  groups: 6,
  keysPerGroup: 4,
};

/** A lease id that is never granted. A txn that uses it must fail entirely. */
const missingLease: LeaseId = 404n;

/** To keep the log short, a client logs one `groups-read` record per this many reads of a key group. */
const readsPerLine = 25;

interface MixedGroup {
  readonly group: number;
  readonly values: readonly string[];
}

/**
 * Returns a workload of multi-key txns, some of them nested. Use `checkMultiKeyTxns` to check that no client
 * saw a partial write.
 *
 * @example
 * import { scenario } from 'detcd';
 * import { checkMultiKeyTxns, multiKeyTxns } from 'detcd/etcd';
 *
 * export default scenario({ workload: multiKeyTxns({ groups: 2 }), check: checkMultiKeyTxns });
 */
export function multiKeyTxns(options: Partial<MultiKeyOptions> = {}): Workload {
  checkInput(multiKeySchema, options, 'multiKeyTxns()');
  return (client) => new MultiKeyTxns(client, { ...multiKeyDefaults, ...options }).run();
}

class MultiKeyTxns extends Traffic {
  private readonly options: MultiKeyOptions;
  private reads = 0;

  constructor(client: WorkloadClient, options: MultiKeyOptions) {
    super(client, options);
    this.options = options;
  }

  protected *next(): Script {
    const { random, options, picker } = this;
    const choice = pickWeighted(random, options.mix);
    const [one = 0, other = 0] = picker.pickDistinct(random, options.groups, 2);
    if (choice === 'list') yield* this.list(one);
    else if (choice === 'exchange') yield* this.exchange(one, other);
    else {
      const success = choice === 'nested' ? this.nested(one, other) : this.plain(choice, one);
      const done = yield* this.etcd.txn({ compare: [], success, failure: [] });
      if (choice !== 'read' || done.status !== 'ok') return;
      const read = done.response.responses.map((each) =>
        each.kind === 'range' ? each.range.kvs[0] : undefined,
      );
      this.checkGroup(one, read);
    }
  }

  private keys(group: number): string[] {
    return Array.from({ length: this.options.keysPerGroup }, (_, i) => `group${group}/${i}`);
  }

  private plain(choice: 'write' | 'read', group: number): RequestOp[] {
    if (choice === 'read') return this.ranges(group);
    const puts = this.puts(group, this.value());
    if (!this.random.chance(1, 15)) return puts;
    const key = bytes(`group${group}/refused`);
    return [...puts, { kind: 'put', put: { key, value: bytes(''), lease: missingLease } }];
  }

  private puts(group: number, value: string): RequestOp[] {
    return this.keys(group).map((key) => ({ kind: 'put', put: { key: bytes(key), value: bytes(value) } }));
  }

  private ranges(group: number): RequestOp[] {
    return this.keys(group).map((key) => ({ kind: 'range', range: { key: bytes(key) } }));
  }

  /** Reads the group with one range request, sometimes serializable or at a past revision. */
  private *list(group: number): Script {
    const { random, lastRevision } = this;
    const got = yield* this.etcd.range({
      ...prefixRange(bytes(`group${group}/`)),
      serializable: random.chance(1, 3),
      ...(random.chance(1, 3) ? { revision: lastRevision } : {}),
    });
    if (got.status !== 'ok') return;
    this.observeRevision(got.response.header.revision);
    const { kvs } = got.response;
    this.checkGroup(
      group,
      this.keys(group).map((key) => kvs.find((kv) => text(kv.key) === key)),
    );
  }

  /** Swaps the values of two groups if neither has changed since it was read. */
  private *exchange(one: number, other: number): Script {
    const [first = '', second = ''] = [one, other].map((group) => `group${group}/0`);
    const read = yield* this.etcd.txn({
      compare: [],
      success: [first, second].map((key) => ({ kind: 'range', range: { key: bytes(key) } })),
      failure: [],
    });
    if (read.status !== 'ok') return;
    const [was, wasOther] = read.response.responses.map((each) =>
      each.kind === 'range' ? each.range.kvs[0] : undefined,
    );
    if (was === undefined || wasOther === undefined) return;
    yield* this.etcd.txn({
      compare: [was, wasOther].map(({ key, mod_revision }) => ({
        target: 'MOD',
        result: 'EQUAL',
        key,
        mod_revision,
      })),
      success: [...this.puts(one, text(wasOther.value)), ...this.puts(other, text(was.value))],
      failure: [...this.ranges(one), ...this.ranges(other)],
    });
  }

  /**
   * Writes one group. A nested txn then writes or reads a second group, depending on the version of a third.
   */
  private nested(one: number, other: number): RequestOp[] {
    const compared = this.picker.pick(this.random, this.options.groups);
    return [
      ...this.puts(one, this.value()),
      {
        kind: 'txn',
        txn: {
          compare: [
            {
              target: 'VERSION',
              result: 'GREATER',
              key: bytes(`group${compared}/0`),
              version: this.random.below(8),
            },
          ],
          success: this.puts(other, this.value()),
          failure: this.ranges(other),
        },
      },
    ];
  }

  private checkGroup(group: number, found: readonly (KeyValue | undefined)[]): void {
    const { client } = this;
    const values = found.map((kv) => (kv === undefined ? '' : text(kv.value)));
    const mixed: MixedGroup = { group, values };
    if (new Set(values).size > 1) client.log('mixed-group', mixed);
    if (++this.reads % readsPerLine === 0) client.log('groups-read', { count: readsPerLine });
  }
}

/** Checks that no client of `multiKeyTxns` saw a partial write. Use it as a scenario's `check`. */
export function checkMultiKeyTxns(observed: WorkloadRecord): readonly PropertyReport[] {
  const reads = clientLogs(observed, 'groups-read').length * readsPerLine;
  const mixed = clientLogs(observed, 'mixed-group');
  return [
    {
      id: 'etcd/txn-atomicity',
      guarantee:
        'Clients see all of a txn’s changes or none, including those of nested txns (etcd, API guarantees: atomicity).',
      detail: msg('workload/group-reads', 'more than {reads} of whole groups', {
        reads: counted(reads, 'read'),
      }),
      violations: mixed.map(({ client, ns, data }) => {
        const { group, values } = data as MixedGroup;
        const formatted = values.map((value) => (value === '' ? 'nothing' : value)).join(', ');
        return {
          ...msg(
            'workload/torn-group-read',
            'c{client} read values from different writes in group {group}: {values}',
            { client, group, values: formatted },
          ),
          atNs: ns,
        };
      }),
    },
  ];
}
