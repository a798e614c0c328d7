/**
 * Names the kinds of operation, and counts their successes. A store that refuses every write is linearizable,
 * and its reads make progress, so only these counts show that half of the test never happened.
 *
 *     input                               kind
 *     { method: 'PUT', url: '/kv/7' }     PUT /kv/*
 *     { op: 'add', amount: 5 }            add
 *     { key: 'a', value: 1 }              {key, value}
 *     ['SET', 'a', 1] or 'SET a 1'        SET
 *
 * A path segment is either a key, which is data and becomes `*`, or a fixed name such as `orders`.
 */
import { msg, type StructuredMessage } from '../../base/message.ts';
import { describeValue, UsageError } from '../../base/input.ts';
import { literal } from '../../base/literal.ts';
import type { Operation } from '../../checkers/history/operation.ts';
import { dataText } from '../../checkers/linearizability/model.ts';
import type { KindOutcomes } from '../../trace/activity.ts';
import { dispositionOf } from '../../trace/summary/served.ts';
import { parseHttpUrl } from '../machines/http_exchange.ts';
import type { Attempt } from '../workload/attempt.ts';
import type { HttpRequest } from '../workload/http_client.ts';
import type { Scenario } from '../scenario/scenario.ts';
import { tcpOf } from '../world/tcp_bridge.ts';
import type { Topology, World } from '../world/world.ts';

/** Returns the default kind of an operation's input. */
export type KindClassifier = (input: unknown) => string;

/** An operation of the history, with the client's details if its pool records those. */
export type DetailedOperation = Operation<unknown, unknown> & {
  readonly attempt?: Attempt | undefined;
  readonly error?: string | undefined;
};

type Hosts = Pick<Topology, 'dns' | 'lanes'>;

/** The fields that usually name an operation, in order of preference. */
const kindFields = ['op', 'operation', 'f', 'kind', 'type', 'command', 'cmd', 'action', 'method', 'verb'];
/** More kinds than this means that they contain data, such as keys. */
const kindsMax = 64;
const segmentsMax = 8;
/** More path segments than this under one parent are probably keys. */
const siblingsMax = 4;
/** A path segment that is used less often than this may be a key. */
const usesMin = 5;
const otherKind = 'request';
/** The one kind under which all requests from an OpenAPI document are counted. */
const generatedKind = 'openApi';
const responseCharsMax = 120;

/**
 * Learns the kinds of a sample of operations. It takes the first of these that gives at most `kindsMax`
 * kinds: route (`GET /orders/*`), name (`GET`), shape (`{key, value}`). Routes come first, so that a working
 * health check does not hide a failing route.
 */
export function createKindClassifier(
  sample: readonly { readonly input: unknown }[],
  { dns, lanes }: Hosts,
): KindClassifier {
  const inputs = sample.map(({ input }) => input);
  const hasFewKinds = (classify: KindClassifier): boolean => new Set(inputs.map(classify)).size <= kindsMax;
  // A baseline keeps the result, which therefore must not refer to a whole world.
  const byRoute = createRouteClassifier(inputs, { dns, lanes });
  if (hasFewKinds(byRoute)) return byRoute;
  return hasFewKinds(nameOf) ? nameOf : shapeOf;
}

/**
 * Returns an operation's kind, or null if it need not be served. Throws UsageError if the user's
 * `operationKind` returns neither a string nor null.
 */
export function kindOf(
  { input, route, isObserved }: Pick<Attempt, 'input'> & Partial<Attempt>,
  classify: KindClassifier,
  operationKind: Scenario['operationKind'],
): string | null {
  if (isObserved === true) return null;
  const kind = route?.name ?? classify(input);
  return operationKind === undefined ? kind : checkKind(operationKind(input, kind));
}

/** Returns the line of a scenario that exempts these kinds. */
export function exemptionOf(...kinds: string[]): string {
  const list = kinds.map((kind) => literal(kind)).join(', ');
  const test = kinds.length === 1 ? `kind === ${list}` : `[${list}].includes(kind)`;
  return `operationKind: (_, kind) => (${test} ? null : kind)`;
}

/** Counts the successes of each kind. For a kind without any, it adds the reason. */
export function countOperations(
  world: World,
  operations: readonly DetailedOperation[],
  classify: KindClassifier,
  operationKind: Scenario['operationKind'],
): KindOutcomes[] {
  const countedKindOf = ({ input, attempt }: DetailedOperation): string | null =>
    attempt?.route?.isGenerated === true
      ? kindOf({ input }, () => generatedKind, operationKind)
      : kindOf(attempt ?? { input }, classify, operationKind);
  return [...Map.groupBy(operations, countedKindOf)].flatMap(([kind, own]) => {
    if (kind === null) return [];
    const counts = { kind, successes: own.filter(isSuccess).length };
    return counts.successes > 0 ? counts : { ...counts, failure: explainFailure(world, own) };
  });
}

/**
 * Returns the kinds by which a filter selects an operation, its own first: `POST /orders`, `POST` and
 * `write`. `known` are those that its service gives it.
 */
export type OperationNamer = (input: unknown, known?: readonly string[]) => readonly string[];

/** Learns the names of a sample of operations. */
export function createNamer(
  sample: readonly { readonly input: unknown }[],
  { operationKind, model }: Pick<Scenario, 'operationKind' | 'model'>,
  world: World,
): OperationNamer {
  let classify: KindClassifier | undefined;
  return (input, known) => {
    const name = known?.[0] ?? nameOf(input);
    if (known !== undefined) return [kindOf({ input }, () => name, operationKind) ?? name, ...known];
    classify ??= createKindClassifier(sample, world);
    // An operation that need not succeed keeps its default kind.
    const own = kindOf({ input }, classify, operationKind) ?? classify(input);
    if (own === 'read' || own === 'write') return [own, name];
    const isWrite = routeOf(input) === null ? model?.writes?.(input, undefined) : httpWrites.get(name);
    return isWrite === undefined ? [own, name] : [own, name, isWrite ? 'write' : 'read'];
  };
}

const httpWrites = new Map(
  Object.entries({ GET: false, HEAD: false, POST: true, PUT: true, PATCH: true, DELETE: true }),
);

/**
 * Returns a function that names a request by its route: `GET /orders/*`, or `GET shop/orders/*` if the inputs
 * go to several services. `inputs` is the sample from which it learns which segments are keys. An input
 * without a route keeps its name.
 */
function createRouteClassifier(inputs: readonly unknown[], hosts: Hosts): KindClassifier {
  const hasSeveralServices = new Set(inputs.map((input) => serviceOf(hosts, input))).size > 1;
  // Joined by slashes, ['GET shop', 'orders'] gives `GET shop/orders`, and ['GET ', 'orders'] `GET /orders`.
  const segmentsOf = (input: unknown): string[] => {
    const route = routeOf(input);
    if (route === null) return [nameOf(input)];
    const service = hasSeveralServices ? serviceOf(hosts, input) : '';
    const prefix = `${nameOf(input)} ${service}`;
    const afterLeadingSlash = route.split('/').slice(1, segmentsMax);
    return [prefix, ...afterLeadingSlash];
  };
  const fixedNames = findFixedNames(inputs.map(segmentsOf));
  return (input) => joinWithoutKeys(segmentsOf(input), fixedNames);
}

/** Returns the name of the service that an HTTP request goes to, or '' if there is none. */
function serviceOf({ dns, lanes }: Hosts, input: unknown): string {
  if (!isHttp(input)) return '';
  const [machine] = dns.resolve(parseHttpUrl(input.url)?.name ?? '');
  // A machine's lane in the trace has the name of its service as its `group`.
  return machine === undefined ? '' : (lanes[machine]?.group ?? '');
}

/** For each path that has keys below it, the segments there that are not keys: `posts` to `latest`. */
type FixedNames = Map<string, Set<string | undefined>>;

/**
 * Joins a path with `*` for each key. `fixedNames` maps each parent that has keys to its other children. With
 * `posts` mapped to { latest }, `posts/my-cat` becomes `posts/*`, and `posts/latest` stays.
 */
function joinWithoutKeys(path: readonly string[], fixedNames: FixedNames): string {
  return path.reduce((maskedParent, segment) => {
    const names = fixedNames.get(maskedParent);
    const isKey = names !== undefined && !names.has(segment);
    return `${maskedParent}/${isKey ? '*' : segment}`;
  });
}

/**
 * Tells fixed names from keys in the requested paths, which are in order of time. A parent with at most
 * `siblingsMax` children has no keys, and gets no entry. Under any other, a child is a fixed name if it is
 * used often, and its first and last use are far apart:
 *
 *     posts/hello, posts/my-cat, ... each used briefly     keys
 *     posts/latest, used throughout                        a fixed name: `posts` maps to { latest }
 */
function findFixedNames(paths: readonly string[][]): FixedNames {
  const fixedNames: FixedNames = new Map();
  const requests = paths.map((path, position) => ({ path, position }));
  const farApart = requests.length / 4;
  const recurs = (uses: typeof requests): boolean => {
    const firstToLastUse = (uses.at(-1)?.position ?? 0) - (uses[0]?.position ?? 0);
    return uses.length >= usesMin && firstToLastUse > farApart;
  };
  // The first segment is always fixed. Each pass uses the entries of the earlier passes to mask its parents,
  // so that `posts/hello` and `posts/my-cat` are one parent.
  for (let depth = 1; depth < segmentsMax; depth++) {
    const deeper = requests.filter(({ path }) => path.length > depth);
    const byParent = Map.groupBy(deeper, ({ path }) => joinWithoutKeys(path.slice(0, depth), fixedNames));
    for (const [parent, below] of byParent) {
      const byChild = Map.groupBy(below, ({ path }) => path[depth]);
      if (byChild.size <= siblingsMax) continue;
      const recurring = [...byChild].filter(([, uses]) => recurs(uses)).map(([name]) => name);
      fixedNames.set(parent, new Set(recurring));
    }
  }
  return fixedNames;
}

/** Returns the result of the user's `operationKind`. Throws UsageError if it has the wrong type. */
function checkKind(kind: unknown): string | null {
  if (typeof kind === 'string' || kind === null) return kind;
  throw new UsageError(
    `expected \`operationKind\` to return a string, or null to exempt the operation, found ${describeValue(kind)}.`,
    ['operationKind'],
  );
}

// --- Deriving an operation's kind from its input

function isHttp(input: unknown): input is HttpRequest {
  const { method, url } = Object(input) as Partial<HttpRequest>;
  return typeof method === 'string' && typeof url === 'string';
}

/** Matches a first word such as `SET`. A word with a digit, such as `c1-17`, is a value instead. */
const leadingName = /^[a-z][a-z_.-]*(?=\s|$)/i;

/** Returns the first word of a string, if it has no digit and so can be the name of an operation. */
function leadingNameOf(value: unknown): string | undefined {
  return typeof value === 'string' ? leadingName.exec(value)?.[0] : undefined;
}

/** Names an input by its HTTP method, its first word or a field such as `op`, or else by its shape. */
function nameOf(input: unknown): string {
  if (isHttp(input)) return input.method.toUpperCase();
  if (typeof input === 'string') return leadingNameOf(input) ?? otherKind;
  if (Array.isArray(input)) return leadingNameOf(input[0]) ?? otherKind;
  const names = kindFields.map((field) => leadingNameOf(Reflect.get(Object(input), field)));
  return names.find((name) => name !== undefined) ?? shapeOf(input);
}

/**
 * Names an input by its field names, as in `{key, value}`. A name with a digit is data, and becomes `*`. HTTP
 * requests all have similar fields, so they keep their method. Inputs without fields share one kind.
 */
function shapeOf(input: unknown): string {
  if (isHttp(input)) return input.method.toUpperCase();
  if (typeof input !== 'object' || input === null || Array.isArray(input)) return otherKind;
  const keys = Object.entries(input)
    .filter(([, value]) => value !== undefined)
    .map(([key]) => (/\d/.test(key) ? '*' : key));
  return `{${[...new Set(keys)].sort((a, b) => (a < b ? -1 : 1)).join(', ')}}`;
}

/** Captures the path of `/orders?page=2`, `GET /orders` or `http://shop/orders`. */
const requestPath = /^(?:[A-Z]+ )?(?:\w+:\/\/[^/?#]*|(?=\/))([^?#\s]*)/;

/**
 * Returns the path of a request with `*` for its ids, as in `/v1/orders/*`, or null for any other input. A
 * segment with a digit is an id, unless it is a version.
 */
export function routeOf(input: unknown): string | null {
  const target = requestTargetOf(input);
  const found = typeof target === 'string' ? requestPath.exec(target) : null;
  if (found === null) return null;
  const isId = (segment: string): boolean => /\d/.test(segment) && !/^v\d+$/.test(segment);
  // A URL such as `http://shop` has an empty path, which means the root.
  const segments = (found[1] || '/').split('/');
  return segments.map((segment) => (isId(segment) ? '*' : segment)).join('/');
}

/** Returns the part of an input that may hold a request's path, or undefined if it is no request. */
function requestTargetOf(input: unknown): unknown {
  const { url, path } = Object(input) as Record<string, unknown>;
  // Only a request has a URL. An explicit path takes precedence over it.
  if (url !== undefined) return path === undefined ? url : path;
  // The path is a store's key in `{ op: 'set', path: '/a' }`, but a route in `{ method: 'GET', path: '/a' }`.
  const isStoreOperation = kindFields.some((field) => field !== 'method' && field in Object(input));
  if (isStoreOperation) return undefined;
  // The input itself may be a string such as `GET /orders`.
  return path === undefined ? input : path;
}

// --- Deciding whether an operation succeeded, and explaining failures

/** Whether a response is no error, by the client's verdict (as from an HTTP status) or its content. */
function isSuccess({ outcome, attempt }: DetailedOperation): boolean {
  return outcome.status === 'ok' && (attempt?.disposition ?? dispositionOf(outcome.output)) === 'succeeded';
}

/**
 * Explains why none of the operations succeeded. Any response was then an error, and it quotes the last one.
 * Else it looks for a wrong address. Refusals and timeouts come last, because faults may have caused them.
 */
function explainFailure(world: World, operations: readonly DetailedOperation[]): StructuredMessage {
  for (const { input, outcome, attempt } of operations.toReversed()) {
    // `outcomeOf` keeps a response out of the history.
    const wasAnswered = attempt?.status !== undefined && attempt.disposition !== 'unanswered';
    const response =
      outcome.status === 'ok' ? dataText(outcome.output) : wasAnswered ? attempt.outcome : undefined;
    if (response !== undefined)
      return msg('operations/error-response', '{request} got {response}', {
        request: requestText(input),
        response: response.slice(0, responseCharsMax),
      });
  }
  const noListener = explainNoListener(world, operations.at(-1)?.input);
  if (noListener !== undefined) return noListener;
  const refusals = operations.filter(({ outcome }) => outcome.status === 'fail').length;
  const counts = { refusals, timeouts: operations.length - refusals };
  const error = operations
    .map((each) => each.error ?? each.attempt?.outcome)
    .findLast((text) => text !== undefined);
  if (error === undefined)
    return msg('operations/no-response', '{refusals} got refused, and {timeouts} timed out or threw', counts);
  return msg(
    'operations/last-error',
    '{refusals} got refused, and {timeouts} timed out or threw. The last error: {error}',
    { ...counts, error },
  );
}

function requestText(input: unknown): string {
  return isHttp(input) ? `${input.method} ${input.url}` : dataText(input).slice(0, responseCharsMax);
}

const hostAndPort = /^http:\/\/(?<name>[^/:]+)(?::(?<port>\d+))?/;

/**
 * Explains the failure of an HTTP request to an address that no client could ever reach: nothing listened on
 * its port, or only on localhost. Returns undefined for any other input.
 */
export function explainNoListener(world: World, input: unknown): StructuredMessage | undefined {
  if (!isHttp(input)) return undefined;
  const { name, port = '80' } = hostAndPort.exec(input.url)?.groups ?? {};
  if (name === undefined) return undefined;
  const machines = world.dns.resolve(name);
  const bound = [...tcpOf(world).everBound.values()].filter(({ machine }) => machines.includes(machine));
  const wasReachable = bound.some((each) => each.port === Number(port) && !each.isLocal);
  if (wasReachable) return undefined;
  const address = `${name}:${port}`;
  if (bound.length === 0)
    return msg('operations/no-listener', 'nothing ever listened on {address}', { address });
  const listening = bound.map((each) => `${each.isLocal ? 'localhost' : name}:${each.port}`);
  return msg('operations/wrong-port', 'nothing ever listened on {address}, only on {listening}', {
    address,
    listening: [...new Set(listening)],
  });
}
