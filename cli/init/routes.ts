/** Guesses the paths that the workload gets. The boot tries them, and the test keeps the best. */

/** The responses in one boot. */
export interface Responses {
  /** The status of the last response for each path. Undefined if its requests got none. */
  readonly statuses: ReadonlyMap<string, number | undefined>;
  /** The other paths that returned the page of `/`, as every unknown path of a single-page app does. */
  readonly fallbacks: readonly string[];
  /** The paths whose requests stayed open until the deadline. */
  readonly hungPaths: readonly string[];
}

const triedMax = 16;
const keptMax = 6;

const handler = /(?<=(?:\.(?:get|Get|GET|HandleFunc|use)\(\s{0,20}["'`]|"GET ))\/[\w/-]+(?=["'`])/g;
/** A GET of such a path changes the service's state, takes much CPU time, or never ends. */
const harmful =
  /shutdown|restart|crash|(?:log|sign)[_-]?(?:out|off)|heap|snapshot|dump|pprof|stream|(?<![a-z])(?:exit|quit|stop|kill|reload|reset|refresh|clear|flush|purge|delete|remove|revoke|migrate|seed|sync|backup|export|import|debug|profiler?|gc|events|sse)(?![a-z])/;
const healthCheck = /\/_?(?:health|read(?:y|iness)|status|ping)[^/]*$/;

/** Returns `/`, and some paths without parameters that the source has a handler or a router for. */
export function findRoutes(sources: ReadonlyMap<string, string>, healthPath: string | undefined): string[] {
  const found = [...sources.values()]
    .flatMap((text) => text.match(handler) ?? [])
    .filter((path) => !harmful.test(path.replaceAll(/(?=[A-Z][a-z])/g, '-').toLowerCase()));
  // A health check needs no login, and often uses the database.
  const checks = found.filter((path) => healthCheck.test(path));
  return [...new Set(['/', healthPath ?? '/', ...checks, ...found])].slice(0, triedMax);
}

/** The routes in the source that the workload cannot request without an OpenAPI document. */
export interface SkippedRoutes {
  readonly withParameters: readonly string[];
  readonly withBody: readonly string[];
}

export function findSkippedRoutes(sources: ReadonlyMap<string, string>): SkippedRoutes {
  const anyHandler =
    /(?:\.(get|post|put|patch|delete)\(\s{0,20}["'`]|"(GET|POST|PUT|PATCH|DELETE) )(\/[\w/:{}.*-]*)["'`]/gi;
  const routes = [...sources.values()].flatMap((text) =>
    [...text.matchAll(anyHandler)].map(
      ([, call, pattern, path]) => `${(call ?? pattern)?.toUpperCase()} ${path}`,
    ),
  );
  const distinct = [...new Set(routes)];
  return {
    withParameters: distinct.filter((route) => /^(?:GET|DELETE) .*[:{]/.test(route)),
    withBody: distinct.filter((route) => route.startsWith('P')),
  };
}

/**
 * Returns the paths that succeeded in the boot, or else those that the service at least rejected. Those that
 * hang stay too, because that is a finding.
 */
export function bestRoutes(
  paths: readonly string[],
  { statuses, fallbacks, hungPaths }: Responses,
): string[] {
  const served = [400, 404, 500]
    .map((limit) =>
      paths.filter((path) => (statuses.get(path) ?? limit) < limit && !fallbacks.includes(path)),
    )
    .find(({ length }) => length > 0);
  const known = served?.filter((path, at) => at === 0 || statuses.get(path) !== 404);
  const kept = (known ?? paths).slice(0, keptMax);
  return [...new Set([...kept, ...paths.filter((path) => hungPaths.includes(path))])];
}
