/** The HTTP health checks of etcd 3.6: /health, /livez and /readyz. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { errors } from '../../api/errors.ts';
import { fromText } from '../../base/bytes.ts';
import { noNode } from '../../base/ids.ts';
import type { ServedMember } from '../host/member_host.ts';
import { sendText } from './reply.ts';

/** One check of a member. Returns why it failed, or null. */
type Check = (host: ServedMember) => Promise<string | null> | string | null;

/** A member returns these errors only once it could serve the read, so they do not fail a check. */
const errorsAfterRead = [errors.userEmpty.message, errors.corrupt.message];

async function readFailure(host: ServedMember, serializable: boolean): Promise<string | null> {
  const range = { key: fromText('health'), count_only: true, serializable };
  const result = await host.request({ kind: 'range', range }, undefined);
  return result.kind === 'error' && !errorsAfterRead.includes(result.message) ? result.message : null;
}

function alarmsOf({ state }: ServedMember): string[] {
  return (state?.alarms.list('NONE') ?? []).map(({ alarm }) => `${alarm}`);
}

const livenessChecks: Readonly<Record<string, Check>> = {
  serializable_read: (host) => readFailure(host, true),
};

const readinessChecks: Readonly<Record<string, Check>> = {
  data_corruption: (host) => (alarmsOf(host).includes('CORRUPT') ? 'alarm activated: CORRUPT' : null),
  ...livenessChecks,
  linearizable_read: (host) => readFailure(host, false),
  non_learner: ({ state, config }) =>
    state?.membership.get(config.id)?.isLearner === true ? 'not supported for learner' : null,
};

type NamedCheck = readonly [name: string, check: Check];

/** The checks by path. `/readyz` runs all of its checks, and `/readyz/NAME` runs one. */
const checksByPath = new Map<string, readonly NamedCheck[]>();
for (const [path, checks] of Object.entries({ '/livez': livenessChecks, '/readyz': readinessChecks })) {
  checksByPath.set(path, Object.entries(checks));
  for (const [name, check] of Object.entries(checks)) checksByPath.set(`${path}/${name}`, [[name, check]]);
}

/** Serves the request and returns true if `path` is that of a health check. Otherwise returns false. */
export function serveHealth(
  host: ServedMember,
  request: IncomingMessage,
  response: ServerResponse,
  { path, query }: { readonly path: string; readonly query: string },
): boolean {
  const checks = checksByPath.get(path);
  if (checks === undefined && path !== '/health') return false;
  const parameters = new URLSearchParams(query);
  if (request.method !== 'GET') {
    response.setHeader('Allow', 'GET');
    sendText(response, 405, 'Method Not Allowed\n');
  } else if (checks === undefined) void sendHealth(host, response, parameters);
  else void sendChecks(host, response, checks, parameters);
  return true;
}

/** Responds with `ok`, or with status 503. On a failure or with `verbose`, it lists each result. */
async function sendChecks(
  host: ServedMember,
  response: ServerResponse,
  checks: readonly NamedCheck[],
  parameters: URLSearchParams,
): Promise<void> {
  const excluded = parameters.getAll('exclude');
  let [lines, hasFailed] = ['', false];
  for (const [name, check] of checks) {
    if (excluded.includes(name)) continue;
    const failure = await check(host);
    lines += failure === null ? `[+]${name} ok\n` : `[-]${name} failed: ${failure}\n`;
    hasFailed ||= failure !== null;
  }
  if (hasFailed) sendText(response, 503, `${lines}\n`);
  else sendText(response, 200, `${parameters.has('verbose') ? lines : ''}ok\n`);
}

async function sendHealth(
  host: ServedMember,
  response: ServerResponse,
  parameters: URLSearchParams,
): Promise<void> {
  const reason = await healthFailure(host, parameters);
  (reason === null ? host.metrics.healthy : host.metrics.unhealthy).inc();
  const body = JSON.stringify({ health: `${reason === null}`, reason: reason ?? '' });
  if (reason === null) sendText(response, 200, body);
  else sendText(response, 503, `${body}\n`);
}

/**
 * Returns why /health fails, or null. A healthy member has no alarm other than those in `exclude`, has a
 * leader and serves a linearizable read. With `serializable=true`, a local read suffices.
 */
async function healthFailure(host: ServedMember, parameters: URLSearchParams): Promise<string | null> {
  const alarm = alarmsOf(host).find((each) => !parameters.getAll('exclude').includes(each));
  if (alarm !== undefined) return `ALARM ${alarm === 'NOSPACE' || alarm === 'CORRUPT' ? alarm : 'UNKNOWN'}`;
  const serializable = parameters.get('serializable') === 'true';
  if (!serializable && host.member.leader === noNode) return 'RAFT NO LEADER';
  const failure = await readFailure(host, serializable);
  return failure === null ? null : `RANGE ERROR:${failure}`;
}
