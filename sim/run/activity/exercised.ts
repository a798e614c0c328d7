/**
 * Finds the routes, tables and keys that a run exercised. A test of an HTTP service is inconclusive if its
 * workload never got as far as the service's data, as one that only requests `/health`.
 */
import { msg } from '../../base/message.ts';
import { type Activity, type Exercised, sumExercised } from '../../trace/activity.ts';
import { tablesUsedBy } from '../../trace/sql.ts';
import type { Property } from '../../trace/violation.ts';
import { type AccessKind, dataAccessOf } from '../machines/data_access.ts';
import type { Attempt } from '../workload/attempt.ts';
import type { World } from '../world/world.ts';
import { createKindClassifier, routeOf } from './operation_kinds.ts';
import { changedRowsOf, hasFailed, type Transaction } from './sql_transactions.ts';

/** The property that a test leaves undecided if it never uses the service's data. */
export const usesData: Property = {
  id: 'workload/uses-data',
  guarantee: 'The workload reaches the database. If it tries to write, it succeeds at least once.',
};

/** An access to a table or to a pattern of keys. */
interface Access {
  readonly name: string;
  readonly kind: AccessKind;
}

const writingRoute = /^(?:POST|PUT|PATCH|DELETE) /;
const namesShown = 3;

/** Returns what a run has exercised after its boot and its setup, while its programs were in service. */
export function findExercised(
  world: World,
  attempts: readonly Attempt[],
  transactions: readonly Transaction[],
): Exercised | undefined {
  const startNs = world.measured.fromNs;
  const { databases, connections, requests: served } = dataAccessOf(world);
  const servers = new Set(served.map(({ host }) => host.machine));
  const requests = attempts.filter(({ isScripted, input }) => isScripted && routeOf(input) !== null);
  const classify = createKindClassifier(requests, world);
  const routesOf = (some: readonly Attempt[]): string[] =>
    some.map(({ route, input }) => route?.name ?? classify(input));
  const accesses = [
    ...transactions
      .filter(({ statements: [first] }) => first.atNs >= startNs && first.wasInService)
      .flatMap((each) => tableAccessesOf(each, servers.has(each.connection.host.machine))),
    ...keyAccessesOf(world, startNs),
  ];
  const namesOf = (wanted: AccessKind): string[] =>
    accesses.filter(({ kind }) => kind === wanted).map(({ name }) => name);
  if (requests.length + accesses.length === 0) return undefined;
  const embedded = connections.filter(({ port }) => port === undefined).map(({ engine }) => engine.name);
  return sumExercised([
    {
      routes: routesOf(requests.filter(({ disposition }) => disposition === 'succeeded')),
      failedRoutes: routesOf(requests),
      read: namesOf('read'),
      written: namesOf('write'),
      failedWrites: namesOf('failedWrite'),
      databases: [...databases, ...new Set(embedded)],
    },
  ]);
}

function tableAccessesOf({ statements, outcome }: Transaction, isOfServer: boolean): Access[] {
  return statements.flatMap((statement): Access[] => {
    const { tablesWritten, template, request } = statement;
    const hasChanged = (outcome === 'committed' || outcome === 'lost') && changedRowsOf(statement) !== 0;
    if (tablesWritten.length > 0 && (hasChanged || hasFailed(statement)))
      return tablesWritten.map((name) => ({ name, kind: hasChanged ? 'write' : 'failedWrite' }));
    if (hasFailed(statement)) return [];
    // A server may poll a table, or read its schema at each start, whatever the workload does.
    if (isOfServer && request === null) return [];
    const routine = /^(?:select|call) ([\w.]+)\((?!\))/i.exec(template)?.slice(1) ?? [];
    return [...tablesUsedBy(template), ...routine].map((name) => ({ name, kind: 'read' }));
  });
}

function keyAccessesOf(world: World, startNs: number): Access[] {
  return [...dataAccessOf(world).keys].flatMap(([name, lastTimes]) =>
    Object.entries(lastTimes)
      .filter(([, atNs]) => atNs >= startNs)
      .map(([kind]) => ({ name, kind: kind as AccessKind })),
  );
}

/** Returns a reason if the runs of a workload of HTTP requests never reached the data, or never wrote any. */
export function findUnusedData(runs: readonly Activity[]) {
  const { routes, failedRoutes, read, written, failedWrites, databases } = sumExercised(
    runs.flatMap(({ exercised }) => exercised ?? []),
  );
  // A route that only returns 404 is served, so no other rule notices that it has missed the database.
  const requested = databases.length === 0 ? routes : [...routes, ...failedRoutes];
  if (requested.length === 0 || written.length > 0) return [];
  const refused = failedRoutes.filter((route) => writingRoute.test(route));
  // With a database, a POST that succeeds and writes nothing, such as a login, does not count as a write.
  const mayHaveWrittenElsewhere = databases.length === 0 && routes.some((route) => writingRoute.test(route));
  if (refused.length + failedWrites.length > 0 && !mayHaveWrittenElsewhere) {
    const reason = msg(
      'earned/no-write',
      'the workload tried to write ({attempts}), but never succeeded. Add what a write needs: a login or `headers` with credentials, a valid body, or the tables and rows in the `setup` of the database',
      { attempts: [...refused, ...failedWrites].slice(0, namesShown) },
    );
    return [{ id: usesData.id, ...reason }];
  }
  if (databases.length === 0 || read.length > 0) return [];
  const reason = msg(
    'earned/no-data',
    'the workload ({routes}) never reached a table or a key in {databases}. Add requests that use data: your own tests with tests(), an `openApi` document, or a workload that logs in and writes',
    { routes: requested.slice(0, namesShown), databases },
  );
  return [{ id: usesData.id, ...reason }];
}
