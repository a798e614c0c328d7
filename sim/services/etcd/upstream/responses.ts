/**
 * Compares what the clients of one seed received from two builds of etcd. Two runs stay in step until the
 * builds first take different times, and after that any response may differ for no fault of either:
 *
 *     release    put ok   status quota=2G   txn "no space"    put ok ...
 *     checkout   put ok   status quota=0    txn ok               put ok ...
 *                equal    a difference      a difference      not compared
 *
 * A difference in a read ends nothing, so that an intended one does not hide the others.
 */
import { errorFromMessage, errors, grpcCodes } from '../../../../core/api/errors.ts';
import { formatRecord } from '../../../base/format_values.ts';
import type { ResponseComparison, ResponseDifference } from '../../../search/patch_results.ts';
import { type ApiResponse, isLogged } from '../checkers/api/exchanges.ts';
import type { Observations } from './observations.ts';

/** A request with its response, or a message on a watch stream. It is plain data. */
export interface Received {
  /** Identifies it in both runs. */
  readonly key: string;
  readonly kind: string;
  readonly member: number;
  readonly request: string;
  /** Whether the request can change the member's state. */
  readonly isWrite: boolean;
  readonly callNs: number;
  /** Infinity without a response. */
  readonly returnNs: number;
  readonly response: ApiResponse | null | undefined;
}

/** Lists the responses of a run. */
export function receivedIn({ exchanges, watchMessages }: Observations): Received[] {
  const counts = new Map<string, number>();
  const numbered = (key: string): string => `${counts.set(key, (counts.get(key) ?? 0) + 1).get(key)} ${key}`;
  // The confirmation of a watch is among the messages.
  const calls = exchanges.filter(({ request }) => request.kind !== 'watch');
  return [
    ...calls.map(({ route: { member }, request, response, callNs, returnNs }) => {
      const { kind } = request;
      const text = kind + formatRecord(Reflect.get(request, kind));
      const key = numbered(`${member} ${callNs} ${text}`);
      return { key, kind, member, request: text, isWrite: isLogged(request), callNs, returnNs, response };
    }),
    ...watchMessages.map(({ stream, member, atNs, watch }) => ({
      // A member serves a stream's watches in the order of a map, which any allocation can change.
      key: numbered(`stream ${stream} ${member} ${watch.created ? 'created' : watch.watch_id}`),
      kind: 'watch',
      member,
      request: `watch ${watch.watch_id}`,
      isWrite: false,
      callNs: atNs,
      returnNs: atNs,
      response: { kind: 'watch', watch } as const,
    })),
  ];
}

type FieldChange = Pick<ResponseDifference, 'field' | 'expected' | 'found'>;

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null;

/** Returns the fields in which two values differ. The elements of a list share a name. */
function changedFields(expected: unknown, found: unknown, field = ''): FieldChange[] {
  if (expected === found) return [];
  if (!isObject(expected) || !isObject(found))
    return [{ field, expected: formatRecord(expected), found: formatRecord(found) }];
  const inside = (name: string): string => (field === '' ? name : `${field}.${name}`);
  if (Array.isArray(expected) && expected.length !== found['length'])
    return changedFields(expected.length, found['length'], inside('length'));
  return Object.keys({ ...expected, ...found }).flatMap((name) =>
    changedFields(expected[name], found[name], Array.isArray(expected) ? field : inside(name)),
  );
}

const outcomeOf = ({ response }: Received): string =>
  response?.kind === 'error' ? JSON.stringify(response.message) : response ? 'success' : 'no response';

function changesOf(expected: Received, found: Received): FieldChange[] {
  const [was, is] = [outcomeOf(expected), outcomeOf(found)];
  if (was !== is) return [{ field: 'error', expected: was, found: is }];
  const bodyOf = ({ response }: Received): unknown => response && Reflect.get(response, response.kind);
  return changedFields(bodyOf(expected), bodyOf(found));
}

const timingErrors = new Set([errors.tooManyRequests, errors.proposalDropped, errors.timeoutLeaderTransfer]);

/** Whether a member has decided a request. Any other outcome can come from a fault at another instant. */
function isDecided({ response }: Received): boolean {
  if (response?.kind !== 'error') return Boolean(response);
  const known = errorFromMessage(response.message);
  return known !== null && known.code !== grpcCodes.UNAVAILABLE && !timingErrors.has(known);
}

type Pair = readonly [expected: Received | undefined, found: Received | undefined];

const firstNs = (pair: Pair): number => Math.min(...pair.map((each) => each?.returnNs ?? Infinity));

const isEqual = ([expected, found]: Pair): boolean =>
  expected !== undefined && expected.returnNs === found?.returnNs && changesOf(expected, found).length === 0;

/**
 * Compares the responses before `untilNs`, from when on the runs have different faults. `expected` are the
 * release's.
 */
export function compareResponses(
  expected: readonly Received[],
  found: readonly Received[],
  untilNs: number,
): ResponseComparison {
  const [ofRelease, ofCheckout] = [expected, found].map(
    (all) => new Map(all.map((each) => [each.key, each])),
  );
  const pairs = [...new Set([...expected, ...found].map(({ key }) => key))]
    .map((key): Pair => [ofRelease?.get(key), ofCheckout?.get(key)])
    .sort((a, b) => firstNs(a) - firstNs(b) || 0);
  const differences = new Map<string, ResponseDifference>();
  let compared = 0;
  for (const [at, pair] of pairs.entries()) {
    const [was, is] = pair;
    if (was === undefined || is === undefined) break;
    const lastNs = Math.max(was.returnNs, is.returnNs);
    if (lastNs >= untilNs) break;
    const isInStep = was.returnNs === is.returnNs;
    const changes = changesOf(was, is);
    // A later response may show later state. But a request takes another time if only one build rejects it.
    if (!isInStep && !(changes[0]?.field === 'error' && isDecided(was) && isDecided(is))) break;
    // The builds may have served this request and a concurrent write in different orders.
    const isRacing = (other: Pair): boolean =>
      other.some((each) => each?.isWrite === true && each.callNs < lastNs) && !isEqual(other);
    if (changes.length > 0 && pairs.slice(at + 1).some(isRacing)) break;
    compared++;
    const { kind, member, request, returnNs: atNs } = is;
    for (const change of changes)
      differences.getOrInsert(`${kind} ${change.field}`, { kind, ...change, member, request, atNs });
    if (!isInStep || (changes.length > 0 && is.isWrite)) break;
  }
  const responses = found.filter(({ returnNs }) => returnNs < Infinity).length;
  return { responses, compared, differences: [...differences.values()] };
}
