/** `httpWorkload()`: a workload for an HTTP service that needs no knowledge of the application. */
import * as z from 'zod';
import { checkInput, typeBy, UsageError } from '../../base/input.ts';
import { hintFor } from '../../base/near_name.ts';
import { findProgram } from '../../host/host_paths.ts';
import { type HttpTarget, parseHttpUrl } from '../../run/machines/http_exchange.ts';
import type { WorkloadProgram } from '../../run/workload/workload_program.ts';
import { hostFiles, inputsOf, recordIn } from '../../host/inputs.ts';
import { HttpClients } from './http_clients.ts';
import { libraries } from './libraries.ts';
import { type Route, routeOfPath, routesOfDocument } from './routes.ts';

/** Options of `httpWorkload`. */
export interface HttpWorkloadOptions {
  /**
   * The paths to get, such as `/users?limit=5`, after the path of the base URL (default `/`, or none with
   * `openApi`).
   */
  readonly paths?: readonly string[];
  /**
   * An OpenAPI 3 or Swagger 2 document in JSON or YAML: a path relative to the calling file, or the URL at
   * which the service serves it (default: none). Requests are generated from its operations, after a
   * registration and a login if it has those. Its base path applies, unless the base URL has one.
   */
  readonly openApi?: string;
  /** The headers of every request, such as `authorization` (default: none). Reports redact credentials. */
  readonly headers?: Readonly<Record<string, string>>;
}

const baseUrlSchema = z.object({
  baseUrl: typeBy(
    (url) => typeof url === 'string' && parseHttpUrl(url) !== null && !/[?#]/.test(url),
    'a URL such as http://api:3000, whose host is a name in `machines`',
  ),
});
const optionsSchema = z
  .strictObject({
    paths: z.array(z.string().regex(/^\/[!-~]*$/, 'a percent-encoded path that starts with /')),
    openApi: z.string().min(1),
    headers: z.record(
      z.string().regex(/^[\w-]+$/, 'a header name'),
      z.string().regex(/^[^\r\n]*$/, 'one line'),
    ),
  })
  .partial();

/**
 * A workload for any HTTP service. Its clients send requests while faults are injected, and it checks that:
 *
 * - `http/no-hang`: after the faults, the server ends every request that it has read.
 * - `workload/serves-again`: after the faults, every route does as well as without faults.
 *
 * No status is wrong while faults are active. Give the service `ready`, so that the workload waits for it.
 * Throws UsageError if the URL, an option or the OpenAPI document is invalid.
 *
 * @example
 * import { httpWorkload, node, scenario } from 'detcd';
 *
 * export default scenario({
 *   machines: { api: node('./server.ts', { ready: { port: 3000 } }) },
 *   workload: httpWorkload('http://api:3000', { paths: ['/users', '/health'] }),
 * });
 */
export function httpWorkload(baseUrl: string, options: HttpWorkloadOptions = {}): WorkloadProgram {
  checkInput(baseUrlSchema, { baseUrl }, 'httpWorkload()');
  const subject = `httpWorkload('${baseUrl}')`;
  const { openApi, paths = [], headers = {} } = checkInput(optionsSchema, options, subject);
  const { name, port, path } = parseHttpUrl(baseUrl) as HttpTarget;
  const isServed = openApi?.includes('://') === true;
  const served = isServed ? parseHttpUrl(openApi) : null;
  if (isServed && (served?.name !== name || served.port !== port))
    throw new UsageError(
      `${subject}: \`openApi\` is ${openApi}, but a URL must start with http://${name}:${port}/. Save any other document as a file.`,
    );
  // The libraries read the real clock as they load, which a run forbids.
  if (isServed) libraries();
  const file = isServed ? undefined : openApi && findProgram('httpWorkload', openApi, new Error().stack);
  if (file !== undefined && hostFiles.entry(file)?.isDirectory === true)
    throw new UsageError(`${subject}: \`openApi\` is the directory ${openApi}: name the document's file.`);
  const readRoutes = (): Route[] => [
    ...paths.map(routeOfPath),
    ...(file === undefined ? [] : routesOfDocument(file, `httpWorkload(): ${openApi}`)),
  ];
  // An invalid document is reported now, and not in the first run.
  const isDefault = recordIn(null, readRoutes).length === 0 && !isServed;
  return {
    runtime: 'http',
    env: headers,
    options: { ...options, baseUrl, openApi: file ?? openApi },
    create(context) {
      const { world } = context;
      if (world.dns.resolve(name).length === 0) {
        const names = [...new Set(world.lanes.flatMap(({ group }) => group ?? []))];
        const hint = hintFor(name, names, `Use one of ${names.join(', ')}.`);
        throw new UsageError(`${subject}: "${name}" is not a name in \`machines\`. ${hint}`);
      }
      return new HttpClients(context, {
        target: { name, port, path: isDefault ? '' : path.replace(/\/$/, '') },
        headers: Object.fromEntries(
          Object.entries(headers).map(([key, value]) => [key.toLowerCase(), value]),
        ),
        documentPath: served?.path,
        routes: isDefault ? [routeOfPath(path)] : recordIn(inputsOf(world), readRoutes),
      });
    },
  };
}
