/**
 * Compares each HTTP request that a program served with the fate of its SQL writes. These checks know nothing
 * about the application:
 *
 *     acknowledged     201, but [insert orders] failed, was never sent or was lost
 *     atomic           no success, [insert orders] committed, and [update stock] did not
 *
 * A write that was never sent is found by comparison with the route's undisturbed requests. The unit is the
 * transaction, so a route that has only one is never half done. Both findings can be intended, as for an
 * audit log or a saga. By default the first fails a run, and the second is a warning. To accept a route's
 * half-done requests does not accept its lost writes.
 */
import { literal } from '../../base/literal.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { hintDetail, type Property } from '../../trace/violation.ts';
import { dataAccessOf, type ServedRequest } from '../machines/data_access.ts';
import type { Scenario, WritePolicy } from '../scenario/scenario.ts';
import type { World } from '../world/world.ts';
import { matchesWildcards } from '../../base/wildcards.ts';
import { routeOf } from '../activity/operation_kinds.ts';
import { changedRowsOf, hasFailed, type Statement, type Transaction } from '../activity/sql_transactions.ts';

const acknowledged: Property = {
  id: 'request/acknowledged-writes',
  guarantee: 'A request that is answered with success has committed its writes, and they are not lost.',
};

const atomic: Property = {
  id: 'request/atomic-writes',
  guarantee: 'A request that is interrupted commits all of its writes or none.',
};

/** A request with the transactions that it began. */
interface Request extends ServedRequest {
  readonly transactions: readonly Transaction[];
  /** Those that write, and that the database committed. It may have lost them later. */
  readonly commits: readonly Transaction[];
  /** The writes that did not take effect, and that it did not retry with success. */
  readonly failedWrites: readonly Statement[];
  /** Whether any statement failed or was never sent. */
  readonly hadError: boolean;
}

interface Finding {
  readonly property: Property;
  readonly request: Request;
  readonly problem: StructuredMessage;
  readonly evidence: readonly Statement[];
}

/** A pattern of routes, with its policy. */
type PolicyEntry = readonly [string, WritePolicy];

function describeUntraced(world: World): StructuredMessage {
  return msg(
    'writes/untraced',
    'requests were not compared with their writes. `incompleteWrites` needs {limits}. Write a `check` of the data instead',
    { limits: ['HTTP/1', ...dataAccessOf(world).tracingLimits] },
  );
}

/** This status says that the work is yet to be done. */
const accepted = 202;
const quotedLengthMax = 90;

/** Reports at most one finding for each route and property. `hasRoutes`: the workload speaks HTTP. */
export function checkIncompleteWrites(
  world: World,
  transactions: readonly Transaction[],
  hasRoutes: boolean,
  policies: Scenario['incompleteWrites'] = {},
): void {
  const byRequest = Map.groupBy(transactions, ({ statements }) => statements[0].request);
  const requests = dataAccessOf(world).requests.map((each) => summarize(each, byRequest.get(each) ?? []));
  const entries = entriesOf(policies);
  const canFail = entries.some(([, policy]) => policy === 'fail');
  const writes = transactions.flatMap((each) => each.writes);
  const isBlind =
    writes.length > 0 && (requests.length === 0 || writes.every(({ request }) => request === undefined));
  if (canFail) declareProperties(world, isBlind);
  else if (isBlind && hasRoutes && !acceptsEverything(entries))
    world.warn(describeUntraced(world), { kind: 'unchecked' });
  noteUnverifiedCommits(world, requests, entries);
  for (const [route, own] of Map.groupBy(requests, routeNamer(requests))) {
    const complete = own.filter(isComplete).map(({ commits }) => commits);
    const variants = [...Map.groupBy(complete, (commits) => commits.map(shapeOf).join(';')).values()].map(
      ([commits]) => commits,
    );
    const findings = own.flatMap((request) => findProblem(request, variants) ?? []);
    for (const [policy, alike] of Map.groupBy(findings, (each) => decidingEntry(each, entries)[1]))
      for (const [first] of Map.groupBy(alike, ({ property }) => property).values())
        report(world, route, first, policy, entries);
  }
}

/** A user who relies on the checks must learn if they could not see the program's requests. */
function declareProperties(world: World, isBlind: boolean): void {
  const { connections, oracles } = dataAccessOf(world);
  const hasNoSql = connections.length + oracles.length === 0;
  for (const property of [acknowledged, atomic])
    if (isBlind || hasNoSql) world.leaveUndecided(property, describeUntraced(world));
    else world.declare(property);
}

/** If a database could not say which commits it has kept, a lost write would go unnoticed. */
function noteUnverifiedCommits(
  world: World,
  requests: readonly Request[],
  entries: readonly PolicyEntry[],
): void {
  const { oracleFailure } = dataAccessOf(world);
  const mustKeepWrites = (request: Request): boolean =>
    hasSucceeded(request) &&
    request.transactions.some(({ writes }) => writes.length > 0) &&
    decidingEntry({ request, property: acknowledged }, entries)[1] === 'fail';
  // An embedded database has no port, and no record of its commits.
  const mayHaveLostEmbedded = ({ host, transactions }: Request): boolean =>
    host.hasEnded &&
    transactions.some(({ connection, writes }) => connection.port === undefined && writes.length > 0);
  if (world.counts.crashes > 0 && requests.some((each) => mayHaveLostEmbedded(each) && mustKeepWrites(each)))
    world.warn(
      msg(
        'writes/embedded',
        'A power loss may have undone acknowledged commits of an embedded database. To find out, write a property that reads the data.',
      ),
      { kind: 'unchecked' },
    );
  if (oracleFailure === undefined) return;
  if (requests.some(mustKeepWrites)) world.leaveUndecided(acknowledged, oracleFailure);
  else world.warn(oracleFailure, { kind: 'unchecked' });
}

function summarize(request: ServedRequest, transactions: readonly Transaction[]): Request {
  const failed = transactions.filter(({ outcome }) => outcome === 'failed');
  const successes = transactions
    .filter((each) => !failed.includes(each))
    .flatMap(({ statements }) => statements.filter((each) => !hasFailed(each)));
  // A retry starts over, and may then write other values or find that it need not write.
  const isRetried = ({ template, order }: Statement): boolean =>
    successes.some((later) => later.order > order && later.template === template);
  const failedWritesOf = ({ outcome, statements, writes }: Transaction): readonly Statement[] => {
    // After a savepoint, or in SQLite, a transaction can commit without one of its statements.
    if (outcome === 'committed') return writes.filter((each) => hasFailed(each) && !isRetried(each));
    const first = statements.find(({ verb }) => !['begin', 'start', 'set', 'savepoint'].includes(verb));
    if (outcome !== 'failed' || first === undefined || isRetried(first)) return [];
    return writes.filter((each) => hasFailed(each) || changedRowsOf(each) !== 0);
  };
  return {
    ...request,
    transactions,
    commits: transactions.filter(
      ({ outcome, writes }) => writes.length > 0 && (outcome === 'committed' || outcome === 'lost'),
    ),
    failedWrites: transactions.flatMap(failedWritesOf),
    hadError: request.unsent > 0 || transactions.some(isDisturbed),
  };
}

/** Whether the program saw an error or no result, whatever the database did. */
function isDisturbed({ outcome, statements }: Transaction): boolean {
  return outcome === 'failed' || statements.some((each) => hasFailed(each) || !each.facts.result);
}

const hasSucceeded = ({ status, hasErrors }: Request): boolean =>
  status !== undefined && status < 400 && hasErrors !== true;

const isSettled = ({ transactions }: Request): boolean =>
  transactions.every(({ outcome, writes }) => outcome !== 'open' && (outcome !== 'inDoubt' || !writes[0]));

/** Whether a request shows what its route does if nothing goes wrong. */
const isComplete = (request: Request): boolean =>
  hasSucceeded(request) && !request.hadError && isSettled(request);

/** Names a transaction by what it writes, however many rows: `insert orders,insert items`. */
function shapeOf({ writes }: Transaction): string {
  return [...new Set(writes.map(({ verb, tablesWritten }) => `${verb} ${tablesWritten.join()}`))].join();
}

/** `variants` has the commits of the route's complete requests. */
function findProblem(request: Request, variants: readonly Request['commits'][]): Finding | undefined {
  const { status, host } = request;
  // A rejection is the program's decision, but some handlers respond with 400 to any error.
  const hasLostConnection = request.failedWrites.some(({ facts }) => facts.result === undefined);
  const hasReportedError = request.hasErrors === true && request.hadError;
  // A request without a status may still be running.
  const isInterrupted =
    status === undefined
      ? host.hasEnded || request.hadError
      : status >= 500 || hasLostConnection || hasReportedError;
  if (!isSettled(request)) return undefined;
  if (hasSucceeded(request)) return findUnkeptAcknowledgement(request, variants);
  return isInterrupted ? findHalfDone(request, variants) : undefined;
}

function findUnkeptAcknowledgement(
  request: Request,
  variants: readonly Request['commits'][],
): Finding | undefined {
  const { status = 0, commits, failedWrites, hadError } = request;
  const finding = { property: acknowledged, request };
  const lost = commits.find(({ outcome }) => outcome === 'lost')?.writes[0];
  if (lost !== undefined) {
    const problem = msg(
      'writes/lost',
      'responded with {status}, but the database later lost its committed `{missing}`',
      { status: String(status), missing: quote(lost) },
    );
    return { ...finding, problem, evidence: [lost] };
  }
  if (status === accepted || !hadError) return undefined;
  const missing = failedWrites.find(hasFailed) ?? failedWrites[0] ?? findUnsentWrite(request, variants);
  if (missing === undefined) return undefined;
  const problem = msg('writes/failed', 'responded with {status}, but did not commit `{missing}`', {
    status: String(status),
    missing: quote(missing),
  });
  return { ...finding, problem, evidence: failedWrites.includes(missing) ? [missing] : [] };
}

function findHalfDone(request: Request, variants: readonly Request['commits'][]): Finding | undefined {
  const committed = request.commits
    .flatMap(({ outcome, writes }) => (outcome === 'committed' ? writes : []))
    .findLast((write) => changedRowsOf(write) !== 0);
  if (committed === undefined) return undefined;
  // A write after the failed one may have undone the earlier ones.
  const failed = request.failedWrites.find(({ order }) => order > committed.order);
  const missing = failed ?? findUnsentWrite(request, variants);
  if (missing === undefined) return undefined;
  const problem = msg(
    'writes/half-done',
    'was left half done: it committed `{committed}`, but not `{missing}`',
    {
      committed: quote(committed),
      missing: quote(missing),
    },
  );
  return { property: atomic, request, problem, evidence: failed ? [committed, failed] : [committed] };
}

/**
 * Returns a write that the request lacks, if each complete request that made its commits also made more. If
 * one made no more, this request may be of that variant.
 */
function findUnsentWrite(request: Request, variants: readonly Request['commits'][]): Statement | undefined {
  // A transaction that the program has withdrawn is not missing.
  const withdrawn = request.transactions.filter(
    ({ outcome, writes }) => outcome === 'withdrawn' && writes[0],
  );
  const done = [...request.commits, ...withdrawn];
  const remainders = variants.map((variant) => subtract(variant, done)).filter((rest) => rest !== undefined);
  return remainders.every((rest) => rest.length > 0) ? remainders[0]?.[0]?.writes[0] : undefined;
}

/** Removes one transaction of each shape in `part`. Returns undefined if one has no counterpart. */
function subtract(whole: readonly Transaction[], part: readonly Transaction[]): Transaction[] | undefined {
  const rest = [...whole];
  for (const shape of part.map(shapeOf)) {
    const at = rest.findIndex((each) => shapeOf(each) === shape);
    if (at < 0) return undefined;
    rest.splice(at, 1);
  }
  return rest;
}

function quote({ template }: Statement): string {
  return template.length > quotedLengthMax ? `${template.slice(0, quotedLengthMax)}...` : template;
}

// --- Routes and policies

/**
 * Returns a function that names a request's route, such as `PUT /users/*`. Besides ids, it masks the segments
 * under any parent that has had two different ones as values in SQL.
 */
function routeNamer(requests: readonly Request[]): (request: Request) => string {
  const values = new Map<string, Set<string>>();
  const segmentsOf = ({ path }: Request): string[] => (routeOf(path) ?? path).split('/');
  const mask = (segments: readonly string[]): string =>
    segments.reduce((parent, segment) => {
      const known = values.get(parent);
      return `${parent}/${known !== undefined && known.size > 1 && known.has(segment) ? '*' : segment}`;
    });
  for (const request of requests) {
    const segments = segmentsOf(request);
    const texts = request.transactions.flatMap(({ statements }) => statements.map(({ facts }) => facts.text));
    for (const [at, segment] of segments.entries()) {
      // The first segment names a collection, which an audit log may also store.
      if (at < 2 || !texts.some((text) => text.includes(`'${segment}'`))) continue;
      const parent = mask(segments.slice(0, at));
      values.set(parent, (values.get(parent) ?? new Set<string>()).add(segment));
    }
  }
  return (request) => `${request.method} ${mask(segmentsOf(request))}`;
}

/** A policy without a route is about both findings. */
function entriesOf(policies: NonNullable<Scenario['incompleteWrites']>): PolicyEntry[] {
  if (typeof policies !== 'string') return Object.entries(policies);
  return [['*', policies === 'accept' ? 'acceptLost' : policies]];
}

const acceptsEverything = (entries: readonly PolicyEntry[]): boolean =>
  entries.some(([pattern]) => pattern === '*') && entries.every(([, policy]) => policy === 'acceptLost');

/** In a pattern, `:id` and `{id}` stand for text within one segment of the path, and `*` for any text. */
const parameter = /(?<=\/):\w+|\{\w+\}/g;

function matchesRoute(pattern: string, { method, path }: Request): boolean {
  const spansSegments = pattern.slice(pattern.indexOf(' ') + 1).includes('*');
  if (!spansSegments && pattern.split('/').length !== path.split('/').length) return false;
  return matchesWildcards(pattern.replaceAll(parameter, '*'), `${method} ${path}`);
}

/** Returns the longest entry that matches, or else the default. `accept` says nothing about a lost write. */
function decidingEntry(
  { request, property }: Pick<Finding, 'request' | 'property'>,
  entries: readonly PolicyEntry[],
): PolicyEntry {
  const lengthOf = (pattern: string): number => pattern.replaceAll(parameter, '*').length;
  const [best] = entries
    .filter(
      ([pattern, policy]) => (property === atomic || policy !== 'accept') && matchesRoute(pattern, request),
    )
    .sort(([a], [b]) => lengthOf(b) - lengthOf(a) || b.length - a.length);
  return best ?? ['*', property === acknowledged ? 'fail' : 'warn'];
}

/** Returns the scenario's line with the least change that excuses this finding on its route. */
function adviseLine(route: string, finding: Finding, entries: readonly PolicyEntry[]): string {
  const policy: WritePolicy = finding.property === atomic ? 'accept' : 'acceptLost';
  const withPolicy = (pattern: string) => ({ ...Object.fromEntries(entries), [pattern]: policy });
  const advised = withPolicy(route.replaceAll('*', ':id'));
  // One of the user's patterns may be longer than the route's, and then has to change.
  const [deciding] = decidingEntry(finding, Object.entries(advised));
  return `incompleteWrites: ${literal(withPolicy(deciding))}`;
}

function report(
  world: World,
  route: string,
  finding: Finding,
  policy: WritePolicy,
  entries: readonly PolicyEntry[],
): void {
  const { property, request, problem } = finding;
  const evidence = [...finding.evidence, request].map(({ event }) => event).filter((event) => event >= 0);
  const fields = { route, problem };
  const message = msg('writes/problem', '{route} {problem}', fields);
  const topic = `${property.id} ${route}`;
  if (policy !== 'fail')
    return world.warn(message, { kind: policy === 'warn' ? 'incompleteWrite' : 'excused', topic, evidence });
  const intended = msg('writes/intended', 'If that is intended, set {line}', {
    line: adviseLine(route, finding, entries),
  });
  const details = [...world.describeWorkload(request.origin), hintDetail(intended)];
  world.report(property, message, { cause: { route }, details, evidence });
}
