/**
 * Counts the successes of each kind of operation. A store that refuses every write is linearizable, and its
 * reads make progress, so only these counts show that half of the test never happened.
 *
 *     input                               kind
 *     { method: 'PUT', url: '/kv/7' }     PUT, and PUT /kv/* if that route is used often
 *     { op: 'add', amount: 5 }            add
 *     { key: 'a', value: 1 }              {key, value}
 *     ['SET', 'a', 1] or 'SET a 1'        SET
 */
import { nsPerSecond } from '../../../core/limits.ts';
import { groupBy } from '../../base/group_by.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { describeValue, UsageError } from '../../base/input.ts';
import type { Operation } from '../../checkers/history/operation.ts';
import { dataText } from '../../checkers/linearizability/model.ts';
import type { KindOutcomes, QuietOutcomes } from '../../trace/activity.ts';
import { dispositionOf } from '../../trace/served.ts';
import { parseHttpUrl } from '../machines/http_exchange.ts';
import type { Attempt } from '../workload/attempt.ts';
import type { HttpRequest } from '../workload/http_client.ts';
import type { Scenario } from '../scenario/scenario.ts';
import { tcpOf } from '../world/tcp_bridge.ts';
import type { World } from '../world/world.ts';
import type { QuietPeriod } from './fault_counts.ts';

type AnyOperation = Operation<unknown, unknown> & { readonly attempt?: Attempt | undefined };

/** If at least this many attempts all fail, a fault or two cannot explain it. */
export const attemptsTelling = 10;

/** The fields that usually name an operation, in order of preference. */
const kindFields = ['op', 'operation', 'f', 'kind', 'type', 'command', 'cmd', 'action', 'method', 'verb'];
/** More kinds or routes than this means that they contain data, such as keys. */
const kindsMax = 16;
const segmentsMax = 8;
const siblingsMax = 4;
const otherKind = 'request';
const responseCharsMax = 120;
/** The time that a system may need for its first response, as for an election. */
const warmUpNsMax = 5 * nsPerSecond;

/** Groups a history by kind. Throws UsageError if `operationKind` returns neither a string nor null. */
export function countOperations(
  world: World,
  recorded: readonly AnyOperation[],
  operationKind: Scenario['operationKind'],
  periods: readonly QuietPeriod[],
  attempts: readonly Attempt[] = [],
): KindOutcomes[] {
  if (recorded.length === 0) return [];
  const byId = new Map(attempts.map((each) => [each.id, each]));
  const history = recorded.map((each) => ({ ...each, attempt: byId.get(each.id) }));
  const count = (kind: string, operations: readonly AnyOperation[], succeeded = isSuccess): KindOutcomes => {
    const successes = operations.filter(succeeded).length;
    const failure = successes === 0 && { failure: explainFailure(world, operations) };
    return { kind, attempts: operations.length, successes, ...failure };
  };
  const countKind = (kind: string, operations: readonly AnyOperation[]): KindOutcomes => {
    // By kind, because reads may work again well before writes do.
    const own = periods.flatMap((period) => operationsWithin(period, operations));
    return { ...count(kind, operations), ...(own.length > 0 && { quiet: countUnknown(own) }) };
  };
  if (operationKind !== undefined)
    return [...groupByInput(history, (input) => checkKind(operationKind(input)))].map((group) =>
      countKind(...group),
    );
  const byName = groupByInput(history, kindOf);
  const kinds = byName.size > kindsMax ? groupByInput(history, shapeOf) : byName;
  return [...kinds].flatMap(([kind, operations]) => {
    const routes = [...groupByInput(operations, routeOf)];
    const common =
      routes.length > kindsMax ? [] : routes.filter(([, { length }]) => length >= attemptsTelling);
    return [
      countKind(kind, operations),
      ...common.map(([route, own]) => ({ ...count(`${kind} ${route}`, own, isRouteServed), parent: kind })),
    ];
  });
}

/**
 * Returns a function that names the kind of an input, as finely as is possible without mistaking the data in
 * these inputs for kinds. A health check must not stand in for the route next to it.
 */
export function finestKindOf(
  inputs: readonly unknown[],
  operationKind: Scenario['operationKind'],
  { dns, lanes }: World,
): (input: unknown) => string | null {
  if (operationKind !== undefined) return (input) => checkKind(operationKind(input));
  const serviceOf = (input: unknown): string =>
    (isHttp(input) && lanes[dns.resolve(parseHttpUrl(input.url)?.name ?? '')[0] ?? 0]?.group) || '';
  const namesService = new Set(inputs.map(serviceOf)).size > 1;
  const segmentsOf = (input: unknown): string[] => {
    const segments = routeOf(input)?.split('/').slice(1, segmentsMax) ?? [];
    return [
      segments.length === 0 ? kindOf(input) : `${kindOf(input)} ${namesService ? serviceOf(input) : ''}`,
      ...segments,
    ];
  };
  // Among many siblings, a segment is a key such as a slug, unless the workload keeps coming back to it.
  const routesAmongKeys = new Map<string, Set<string | undefined>>();
  const nameOf = (segments: readonly string[]): string =>
    segments.reduce(
      (parent, each) => `${parent}/${routesAmongKeys.get(parent)?.has(each) === false ? '*' : each}`,
    );
  const all = inputs.map((input, at) => ({ segments: segmentsOf(input), at }));
  const recurs = (uses: typeof all): boolean =>
    uses.length > siblingsMax && 4 * ((uses.at(-1)?.at ?? 0) - (uses[0]?.at ?? 0)) > all.length;
  for (let depth = 1; depth < segmentsMax; depth++)
    for (const [parent, own] of groupBy(all, ({ segments }) =>
      segments.length > depth ? nameOf(segments.slice(0, depth)) : null,
    )) {
      const children = [...groupBy(own, ({ segments }) => segments[depth])];
      if (children.length > siblingsMax)
        routesAmongKeys.set(parent, new Set(children.flatMap(([name, uses]) => (recurs(uses) ? name : []))));
    }
  const candidates = [(input: unknown) => nameOf(segmentsOf(input)), kindOf];
  return candidates.find((each) => new Set(inputs.map(each)).size <= 4 * kindsMax) ?? shapeOf;
}

/**
 * Returns the operations that began and ended in a period. Each client's count from its first response on,
 * because the system may be starting or recovering until then. At the start of a run that time is limited.
 */
function operationsWithin({ fromNs, toNs }: QuietPeriod, history: readonly AnyOperation[]): AnyOperation[] {
  const warmNs = fromNs === 0 ? (history[0]?.callNs ?? 0) + warmUpNsMax : Infinity;
  const served = new Set<string | undefined>();
  const within: AnyOperation[] = [];
  for (const operation of history) {
    const { callNs, returnNs, client, outcome } = operation;
    if (callNs < fromNs || returnNs === null || returnNs >= toNs) continue;
    if (outcome.status === 'ok') served.add(client);
    if (served.has(client) || callNs >= warmNs) within.push(operation);
  }
  return within;
}

function countUnknown(operations: readonly AnyOperation[]): QuietOutcomes {
  const unknown = operations.filter(({ outcome }) => outcome.status === 'unknown');
  const counts = { attempts: operations.length, unknown: unknown.length };
  const last = unknown.at(-1);
  if (last === undefined || 2 * unknown.length <= operations.length) return counts;
  const [request, error] = [requestText(last.input), last.attempt?.outcome];
  const afterNs = (last.returnNs ?? 0) - last.callNs;
  const cause =
    error === undefined
      ? msg(
          'operations/no-response-in-time',
          '{request} ended without a response after {afterNs}. Fix the program, or raise `timeoutMs`',
          { request, afterNs },
        )
      : msg(
          'operations/threw',
          '{request} threw {error}. Fix that error. To reject a response, use node:assert or return it to a `model`, because any other error only makes the outcome unknown',
          { request, error },
        );
  return { ...counts, cause };
}

function checkKind(kind: unknown): string | null {
  if (typeof kind === 'string' || kind === null) return kind;
  throw new UsageError(
    `expected \`operationKind\` to return a string, or null to exempt the operation, found ${describeValue(kind)}.`,
    ['operationKind'],
  );
}

function groupByInput(operations: readonly AnyOperation[], keyOf: (input: unknown) => string | null) {
  return groupBy(operations, ({ input }) => keyOf(input));
}

// --- Deriving an operation's kind from its input

function isHttp(input: unknown): input is HttpRequest {
  const { method, url } = Object(input) as Partial<HttpRequest>;
  return typeof method === 'string' && typeof url === 'string';
}

function kindOf(input: unknown): string {
  if (isHttp(input)) return input.method.toUpperCase();
  const candidates: unknown[] =
    typeof input === 'string' || Array.isArray(input)
      ? [[input].flat()[0]]
      : kindFields.map((field) => Reflect.get(Object(input), field));
  // A word with a digit is a value, such as `c1-17`.
  const names = candidates.map((each) =>
    typeof each === 'string' ? /^[a-z][a-z_.-]*(?=\s|$)/i.exec(each)?.[0] : undefined,
  );
  return names.find((name) => name !== undefined) ?? shapeOf(input);
}

function shapeOf(input: unknown): string {
  if (isHttp(input)) return input.method.toUpperCase();
  if (typeof input !== 'object' || input === null || Array.isArray(input)) return otherKind;
  const keys = Object.entries(input).flatMap(([key, value]) =>
    value === undefined ? [] : [/\d/.test(key) ? '*' : key],
  );
  return `{${[...new Set(keys)].sort((a, b) => (a < b ? -1 : 1)).join(', ')}}`;
}

/** The path without its query. A segment with a digit is an id, unless it is a version such as `v1`. */
function routeOf(input: unknown): string | null {
  // An async workload may describe a request as `GET /orders` or `{ path: '/orders' }`.
  const { url, path: given = url ?? input } = Object(input) as Record<string, unknown>;
  const found = typeof given === 'string' && /^(?:[A-Z]+ )?(?:\w+:\/\/[^/?#]*|(?=\/))([^?#\s]*)/.exec(given);
  // Next to a name such as `op: 'set'`, a path is a key.
  if (!found || kindFields.some((field) => field !== 'method' && url === undefined && field in Object(input)))
    return null;
  const path = found[1] || '/';
  return path.replaceAll(/[^/]+/g, (segment) =>
    /\d/.test(segment) && !/^v\d+$/.test(segment) ? '*' : segment,
  );
}

// --- Deciding whether an operation succeeded, and explaining failures

/** A response that reports an error is `ok` in the history, but it is not a success. */
function isSuccess({ outcome, attempt }: AnyOperation): boolean {
  return outcome.status === 'ok' && (attempt?.disposition ?? dispositionOf(outcome.output)) === 'succeeded';
}

/**
 * Whether a request counts as a success of its route. A 404 for a lookup does, because the path may name a
 * key that is never written. It does not count as a success of the HTTP method.
 */
function isRouteServed(operation: AnyOperation): boolean {
  const isLookup = !/^(?:POST|PUT|PATCH)$/i.test(kindOf(operation.input));
  return isSuccess(operation) || (isLookup && operation.attempt?.status === 404);
}

/**
 * Explains why none of the operations succeeded. It prefers to quote an error response, because refusals and
 * timeouts may only be due to faults.
 */
function explainFailure(world: World, operations: readonly AnyOperation[]): StructuredMessage {
  const response = operations.findLast(({ outcome }) => outcome.status === 'ok');
  if (response?.outcome.status === 'ok')
    return msg('operations/error-response', '{request} got {response}', {
      request: requestText(response.input),
      response: dataText(response.outcome.output).slice(0, responseCharsMax),
    });
  const refusals = operations.filter(({ outcome }) => outcome.status === 'fail').length;
  const counts = { refusals, timeouts: operations.length - refusals };
  const error = operations.flatMap(({ attempt }) => attempt?.outcome ?? []).at(-1);
  return (
    explainNoListener(world, operations.at(-1)?.input) ??
    (error === undefined
      ? msg('operations/no-response', '{refusals} were refused, and {timeouts} timed out or threw', counts)
      : msg(
          'operations/last-error',
          '{refusals} were refused, and {timeouts} timed out or threw. The last error: {error}',
          { ...counts, error },
        ))
  );
}

function requestText(input: unknown): string {
  return isHttp(input) ? `${input.method} ${input.url}` : dataText(input).slice(0, responseCharsMax);
}

/** Explains the failure of an HTTP request to an address that no client could ever reach. */
export function explainNoListener(world: World, input: unknown): StructuredMessage | undefined {
  const [, name, port = '80'] = (isHttp(input) && /^http:\/\/([^/:]+)(?::(\d+))?/.exec(input.url)) || [];
  if (name === undefined) return undefined;
  const machines = world.dns.resolve(name);
  const bound = [...tcpOf(world).everBound.values()].filter(({ machine }) => machines.includes(machine));
  if (bound.some((each) => each.port === Number(port) && !each.isLocal)) return undefined;
  const address = `${name}:${port}`;
  if (bound.length === 0)
    return msg('operations/no-listener', 'nothing ever listened on {address}', { address });
  const listening = bound.map((each) => `${each.isLocal ? 'localhost' : name}:${each.port}`);
  return msg('operations/wrong-port', 'nothing ever listened on {address}, only on {listening}', {
    address,
    listening: [...new Set(listening)],
  });
}
