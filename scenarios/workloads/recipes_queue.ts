/**
 * Producers and consumers on a FIFO or priority queue. If a consumer crashes between taking an item and
 * acknowledging it, the item is redelivered.
 */
import type { EtcdClient } from '../../core/client/api.ts';
import { bytes, text } from '../../core/client/keys.ts';
import { PriorityQueue, Queue } from '../../core/client/recipes/queue.ts';
import { checkPriorities, checkQueue, type PriorityOperation } from '../../sim/checkers/objects/queues.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { checkOf } from './recipes.ts';
import { msg } from '../../sim/base/message.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import { counted } from '../../sim/checkers/history/messages.ts';
import { typedLogs } from './client_logs.ts';

/** The interface that both queue types offer to the workload. */
interface AnyQueue extends Pick<Queue, 'dequeue' | 'acknowledge'> {
  enqueue(value: ReturnType<typeof bytes>, priority: number): ReturnType<Queue['enqueue']>;
}

/** Creates the queue. Tests replace it with a broken version. */
type MakeQueue = (etcd: EtcdClient) => AnyQueue;

export const fifoQueue: MakeQueue = (etcd) => new Queue(etcd, bytes('queue'));
export const priorityQueue: MakeQueue = (etcd) => new PriorityQueue(etcd, bytes('queue'));

const { log, logged } = typedLogs<{
  'queue-putting': { readonly value: string; readonly priority: number };
  'queue-put': { readonly value: string; readonly status: string };
  'queue-taking': undefined;
  'queue-took': { readonly value: string; readonly revision: number };
}>();

/** How long a consumer waits for an item. After the load ends, a timeout means that the queue is drained. */
const dequeueTimeoutMs = 4000;

/**
 * Odd-numbered clients enqueue unique values and even-numbered clients dequeue them. A consumer may crash
 * before it acknowledges an item.
 */
export function queueWorkload(make: MakeQueue): Workload {
  return (client) => (client.number % 2 === 1 ? producer(client, make) : consumer(client, make));
}

function* producer(client: WorkloadClient, make: MakeQueue): Script {
  const queue = make(client.etcd);
  const { random } = client;
  for (let number = 1; !client.over; number++) {
    yield* client.sleep(random.below(250));
    const value = `c${client.number}.${number}`;
    const priority = random.below(3);
    log(client, 'queue-putting', { value, priority });
    const { status } = yield* queue.enqueue(bytes(value), priority);
    log(client, 'queue-put', { value, status });
  }
}

function* consumer(client: WorkloadClient, make: MakeQueue): Script {
  const queue = make(client.etcd);
  const name = bytes(`c${client.number}`);
  for (;;) {
    const isLast = client.over;
    log(client, 'queue-taking');
    const claim = yield* queue.dequeue(name, dequeueTimeoutMs);
    if (claim.status === 'timeout' && isLast) return;
    if (claim.status !== 'ok') continue;
    const { value, revision } = claim.value;
    log(client, 'queue-took', { value: text(value), revision });
    yield* client.sleep(client.random.below(100));
    if (!client.random.chance(1, 5)) yield* queue.acknowledge(claim.value, 3000);
  }
}

/** Rebuilds the history: all enqueues, followed by all dequeues. */
function queueOperations(observed: WorkloadRecord): PriorityOperation[] {
  const priorities = new Map(
    logged(observed, 'queue-putting').map(({ data }) => [data.value, data.priority]),
  );
  const ends = new Map(logged(observed, 'queue-put').map((line) => [line.data.value, line]));
  const enqueues = logged(observed, 'queue-putting').flatMap(({ ns, data }): PriorityOperation[] => {
    const end = ends.get(data.value);
    if (end?.data.status === 'fail') return [];
    return [{ kind: 'enqueue', ...data, callNs: ns, returnNs: end?.data.status === 'ok' ? end.ns : null }];
  });
  return [...enqueues, ...dequeues(observed, priorities)];
}

/**
 * Rebuilds the dequeue operations from the consumers' logs. A dequeue starts with its first attempt, because
 * an attempt that timed out may already have claimed the item that a retry returns.
 */
function dequeues(observed: WorkloadRecord, priorities: ReadonlyMap<string, number>): PriorityOperation[] {
  const operations: PriorityOperation[] = [];
  const began = new Map<number, number>();
  const claims = new Set<number>();
  const lines = [
    ...logged(observed, 'queue-taking').map((each) => ({ ...each, data: null })),
    ...logged(observed, 'queue-took'),
  ];
  // A consumer logs `taking` before each attempt and `took` after it receives an item. At equal times, sort
  // `taking` first.
  lines.sort(
    (a, b) => a.ns - b.ns || Number(a.data !== null) - Number(b.data !== null) || a.client - b.client,
  );
  for (const { client, ns, data } of lines) {
    const callNs = began.get(client) ?? ns;
    if (data === null) {
      began.set(client, callNs);
      continue;
    }
    began.delete(client);
    // Skip an item that was delivered again because its consumer crashed. Only the first delivery counts as a
    // dequeue.
    if (claims.has(data.revision)) continue;
    claims.add(data.revision);
    const { value } = data;
    operations.push({ kind: 'dequeue', value, priority: priorities.get(value) ?? -1, callNs, returnNs: ns });
  }
  // An unfinished dequeue may have claimed an item that no client received.
  for (const callNs of began.values()) {
    operations.push({ kind: 'dequeue', value: null, priority: -1, callNs, returnNs: null });
  }
  return operations;
}

export function queueFacts(observed: WorkloadRecord): {
  readonly redeliveries: number;
  readonly taken: number;
} {
  const all = logged(observed, 'queue-took');
  const claims = new Set(all.map(({ data }) => data.revision));
  return { redeliveries: all.length - claims.size, taken: claims.size };
}

const onceGuarantee = 'every enqueued item is dequeued exactly once (etcd: recipe.Queue, with claims)';

function checkDelivery(observed: WorkloadRecord, isFifo: boolean): PropertyReport {
  const operations = queueOperations(observed);
  const { redeliveries, taken } = queueFacts(observed);
  // Expect the queue to be empty only if the clients finished and there was a consumer. With a single client
  // there is only a producer.
  const isDrained = observed.woundDown && observed.clients > 1;
  const found = checkQueue(operations, isDrained).filter(
    ({ rule }) => isFifo || rule !== 'first in, first out',
  );
  return checkOf(
    isFifo
      ? { id: 'queue/fifo', guarantee: `${onceGuarantee}, first in, first out` }
      : { id: 'queue/exactly-once', guarantee: onceGuarantee },
    msg(
      'workload/queue-items',
      '{items} enqueued, {taken} dequeued, {redelivered} redelivered after a crash',
      {
        items: counted(operations.length - taken, 'item'),
        taken,
        redelivered: redeliveries,
      },
    ),
    found,
    (position) => operations[position]?.returnNs ?? operations[position]?.callNs ?? 0,
  );
}

export function checkQueueRecipe(observed: WorkloadRecord): PropertyReport[] {
  return [checkDelivery(observed, true)];
}

export function checkPriorityQueueRecipe(observed: WorkloadRecord): PropertyReport[] {
  const operations = queueOperations(observed);
  return [
    checkDelivery(observed, false),
    checkOf(
      {
        id: 'queue/priority-order',
        guarantee:
          'no item is dequeued while a more urgent one is in the queue throughout (etcd: recipe.PriorityQueue)',
      },
      counted(queueFacts(observed).taken, 'item'),
      checkPriorities(operations),
      (position) => operations[position]?.returnNs ?? 0,
    ),
  ];
}
