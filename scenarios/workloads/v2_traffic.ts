/**
 * Clients on the members' machines that write, compare and read a few nodes through the v2 API. The history
 * must be linearizable.
 */
import type { Budget } from '../../sim/checkers/linearizability/model.ts';
import type { LinearizabilityReport } from '../../sim/checkers/linearizability/check.ts';
import type { V2Operation, V2Request } from '../../sim/services/etcd/checkers/v2/operation.ts';
import { checkV2, v2Guarantee } from '../../sim/services/etcd/checkers/v2/store.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { pickWeighted, type Weights } from './traffic.ts';
import { msg } from '../../sim/base/message.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import { counted } from '../../sim/checkers/history/messages.ts';
import { checkInput } from '../../sim/base/input.ts';
import { v2TrafficSchema } from './options.ts';
import { clientLogs, type RunLogs } from './client_logs.ts';
import { violationMessageOf } from '../../sim/trace/subject.ts';

/** Options of `v2Traffic`. */
export interface V2TrafficOptions {
  /** The number of members. Each client rotates through them. */
  readonly members: number;
  /** The mean time between a client's operations. */
  readonly pauseMeanMs: number;
  /** The percentage of writes with a TTL of 1 or 2 seconds. */
  readonly ttlPer100: number;
  /** The operation weights. The default omits `refresh` and `createInOrder`. */
  readonly mix?: Weights<V2Choice>;
  /** The paths of the nodes. Default: `/a`, `/b`, `/d/x` and `/d/y`. */
  readonly keys?: readonly string[];
}

/** An operation that `v2Traffic` can perform. */
export type V2Choice = Exclude<V2Request['kind'], 'expire'>;

const usualMix: Weights<V2Choice> = {
  get: 30,
  set: 25,
  create: 10,
  update: 10,
  compareAndSwap: 12,
  compareAndDelete: 5,
  delete: 8,
};

const usualKeys = ['/a', '/b', '/d/x', '/d/y'] as const;
const directory = '/d';
/** The directory in which `createInOrder` creates nodes. */
const queue = '/q';
/** A client switches to the next member after this many operations. */
const operationsPerMember = 10;
/** The step limit of the linearizability search. Beyond it, the run is inconclusive. */
const stepsMax = 1_000_000;

/**
 * Returns a workload that reads, writes and compares a few v2 nodes. Two of them are in a directory that is
 * repeatedly deleted and recreated.
 *
 * @example
 * import { scenario } from 'detcd';
 * import { checkV2Traffic, v2Traffic } from 'detcd/etcd';
 *
 * export default scenario({
 *   workload: v2Traffic({ members: 3, pauseMeanMs: 50, ttlPer100: 10 }),
 *   check: checkV2Traffic,
 * });
 */
export function v2Traffic(options: V2TrafficOptions): Workload {
  checkInput(v2TrafficSchema, options, 'v2Traffic()');
  const { members, pauseMeanMs } = options;
  return function* (client): Script {
    const { random } = client;
    let seen = { value: '', index: 1 };
    for (let count = 0; !client.isWindingDown(); count++) {
      const member = 1 + ((client.number + Math.floor(count / operationsPerMember)) % members);
      const request = requestOf(client, `c${client.number}.${count}`, seen, options);
      const outcome = yield* client.v2(member, request);
      const node = outcome.status === 'ok' && outcome.output.error === null ? outcome.output.node : null;
      if (node?.value !== undefined) seen = { value: node.value, index: node.modifiedIndex ?? 1 };
      yield* client.sleep(random.between(1, 2 * pauseMeanMs));
    }
  };
}

function requestOf(
  { random }: WorkloadClient,
  value: string,
  seen: { readonly value: string; readonly index: number },
  { ttlPer100, mix = usualMix, keys = usualKeys }: V2TrafficOptions,
): V2Request {
  const kind = pickWeighted(random, mix);
  const key = random.pick(keys);
  const ttl = random.chance(ttlPer100, 100) ? { ttl: random.between(1, 2) } : {};
  const [prevValue, prevIndex] = [seen.value, seen.index];
  // Sometimes compare both the value and the index, with an index that may be wrong, so that one condition
  // holds while the other fails.
  const both = { prevValue, prevIndex: prevIndex + random.below(2) };
  const compared = random.pick([{ prevValue }, { prevIndex }, both]);
  const comparison = seen.value === '' ? { prevIndex: seen.index } : compared;
  switch (kind) {
    case 'get':
      return random.chance(1, 3) ? { kind, key: directory, recursive: true } : { kind, key };
    case 'compareAndSwap':
      return { kind, key, value, ...comparison };
    case 'compareAndDelete':
      return { kind, key, ...comparison };
    case 'delete':
      return random.chance(1, 3) ? { kind, key: directory, dir: true, recursive: true } : { kind, key };
    case 'createInOrder':
      return { kind, key: queue, value, ...ttl };
    case 'refresh':
      return { kind, key, ttl: random.between(1, 2) };
    default:
      return { kind, key, value, ...ttl };
  }
}

interface Invocation extends Pick<V2Operation, 'id' | 'input' | 'callNs' | 'callSequence'> {}
interface Returned extends Pick<V2Operation, 'id' | 'outcome' | 'returnNs' | 'returnSequence'> {}

/**
 * Checks that the v2 history is linearizable. An operation without a response may take effect at any time
 * after its call.
 */
export function checkV2Traffic(observed: RunLogs): readonly PropertyReport[] {
  return [checkV2Store(observed, checkV2)];
}

/**
 * Runs a linearizability check, first with the lost responses filled in from what the members applied. That
 * is one of the possible outcomes, so it can prove the history valid. Only the clients' own view can refute
 * it.
 */
export function checkV2Store(
  observed: RunLogs,
  check: (operations: readonly V2Operation[], budget: Budget) => LinearizabilityReport,
): PropertyReport {
  const history = historyOf(observed);
  const applied = resultsOf(observed, 'v2-applied');
  const completed = history.flatMap((each) => {
    const result = each.outcome.status === 'unknown' ? applied.get(each.id) : each;
    return result === undefined ? [] : { ...each, ...result };
  });
  const hinted = check(completed, { stepsMax });
  const { verdict, violations } = hinted.verdict === 'linearizable' ? hinted : check(history, { stepsMax });
  return {
    ...v2Guarantee,
    detail: counted(history.length, 'operation'),
    violations: violations.map((each) => ({ ...violationMessageOf(each), atNs: each.atNs })),
    ...(verdict === 'unknown' && {
      undecided: msg('store/too-many-unknown', 'too many operations without a response'),
    }),
  };
}

/** Returns the v2 operations in call order. */
export function historyOf(observed: RunLogs): readonly V2Operation[] {
  const returned = resultsOf(observed, 'v2-response');
  return clientLogs<Invocation>(observed, 'v2-request').map(({ client, data: invocation }) => {
    const completion = returned.get(invocation.id) ?? noResponse;
    return { process: invocation.id, client: `c${client}`, ...invocation, ...completion };
  });
}

function resultsOf(observed: RunLogs, topic: string): ReadonlyMap<number, Returned> {
  return new Map(clientLogs<Returned>(observed, topic).map(({ data }) => [data.id, data]));
}

const noResponse = { outcome: { status: 'unknown' }, returnNs: null, returnSequence: null } as const;
