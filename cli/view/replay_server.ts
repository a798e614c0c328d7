/**
 * The part of `detcd view` that replays a run for the viewer's debugger (sim/trace/replay_requests.ts).
 *
 * A question can hold an expression, so a request runs code as the user. It must therefore come from the
 * viewer's own origin, with the token of the printed address, to a server that listens only on loopback.
 *
 * Each request gets a new process, which is killed when its connection closes. So a replay that hangs or
 * crashes harms no other, and a rerun always tests the current code. Reruns go to a temporary directory.
 */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import * as z from 'zod';
import { arrayOf } from '../../sim/base/input.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { readRunFile, traceFileName } from '../../sim/files/run_files.ts';
import type { ReplayOffer, ReplayRequest, RerunResult } from '../../sim/trace/replay_requests.ts';
import { parseUntrustedJson } from '../../sim/trace/untrusted_input.ts';
import type { TraceFlags } from '../shared/flags.ts';
import { replayInProcess } from './replay_process.ts';

const bodyBytesMax = 4_000_000;
/** One viewer needs at most one replay for each of its panels. */
const replaysMax = 8;
const errorLengthMax = 4000;

const count = z.int().nonnegative();
// cli/ask validates the rest of a question, and the scenario's own fault types the rest of a fault.
const question = z.looseObject({ kind: z.string() });
const faultSchedule = arrayOf(z.looseObject({ atNs: count, kind: z.string() }));
const forkSchema = z.object({ atNs: count, rest: z.enum(['recorded', 'nothing', 'nemesis']), faultSchedule });
const digest = z.string();
const requestSchema = z.discriminatedUnion('kind', [
  z.strictObject({ digest, kind: z.literal('ask'), question }),
  z.strictObject({ digest, kind: z.literal('rerun'), faultSchedule, fork: forkSchema.optional() }),
  z.strictObject({ digest, kind: z.enum(['sources', 'explain']) }),
]);

class HttpError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** Replays one saved run and its reruns. */
export class ReplayServer {
  readonly token = randomBytes(24).toString('hex');
  /** The paths of the traces, by address. */
  readonly traces: Map<string, string>;
  private readonly offer: ReplayOffer;
  private readonly flags: TraceFlags;
  private readonly running = new Set<AbortController>();
  private scratch: string | undefined;
  /** The version of the saved run's file that was read last. */
  private saved = { modifiedMs: NaN, digest: '' };

  /** `flags` must name the scenario's file, because the directory of a rerun does not. */
  constructor(offer: ReplayOffer, flags: TraceFlags) {
    this.offer = offer;
    this.flags = flags;
    this.traces = new Map([[offer.address, offer.path]]);
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
      process.once(signal, () => {
        this.cleanUp();
        process.kill(process.pid, signal);
      });
  }

  /** Responds to a POST request. The caller has checked its Host header. */
  async handle(message: IncomingMessage, response: ServerResponse): Promise<void> {
    const headers = { 'x-content-type-options': 'nosniff', 'cache-control': 'no-store' };
    const stop = new AbortController();
    response.on('close', () => stop.abort());
    try {
      this.authorize(message);
      const request = await readRequest(message);
      const path = this.pathOf((message.url ?? '').slice(1), request.digest);
      // The digest names the directory to write, and that of a saved run is untrusted.
      if (request.kind === 'explain' && path === this.offer.path)
        throw new HttpError(400, 'Only a rerun can be explained. Post this to its address.');
      if (this.running.size >= replaysMax)
        throw new HttpError(429, `${replaysMax} replays are already running. Stop one, or wait.`);
      this.running.add(stop);
      const json = JSON.stringify(await this.replay(path, request, stop.signal));
      response.writeHead(200, { ...headers, 'content-type': 'application/json' }).end(json);
    } catch (error) {
      response.writeHead(statusOf(error), { ...headers, 'content-type': 'text/plain; charset=utf-8' });
      response.end(error instanceof Error ? error.message : String(error));
    } finally {
      this.running.delete(stop);
    }
  }

  private authorize({ headers }: IncomingMessage): void {
    if (this.offer.refusal === 'host')
      throw new HttpError(403, 'With --host, `detcd view` replays nothing. Start it without that flag.');
    if (headers.origin !== `http://${headers.host}`)
      throw new HttpError(403, "The request's Origin must be the address that `detcd view` printed.");
    const given = Buffer.from(headers.authorization ?? '');
    const expected = Buffer.from(`Bearer ${this.token}`);
    if (given.length !== expected.length || !timingSafeEqual(given, expected))
      throw new HttpError(403, 'The token is wrong. Open the whole address that `detcd view` printed.');
  }

  /** Returns the trace at an address, if that is still the run which the viewer shows. */
  private pathOf(address: string, shownDigest: string): string {
    const path = this.traces.get(address);
    if (path === undefined) throw new HttpError(404, 'There is no run at this address.');
    if (address !== this.offer.address) return path;
    const modifiedMs = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? NaN;
    if (modifiedMs !== this.saved.modifiedMs)
      this.saved = { modifiedMs, digest: readRunFile(path).info.digest };
    if (shownDigest === this.saved.digest) return path;
    throw new HttpError(409, `Another run has replaced ${path}. Reload the viewer.`);
  }

  private async replay(path: string, request: ReplayRequest, signal: AbortSignal): Promise<unknown> {
    const { flags } = this;
    const scratch = (this.scratch ??= mkdtempSync(join(tmpdir(), 'detcd-view-')));
    const result = await replayInProcess({ path, flags, scratch, request }, signal);
    if (request.kind === 'rerun') {
      const { address } = result as RerunResult;
      this.traces.set(address, join(scratch, address, traceFileName));
    }
    return result;
  }

  private cleanUp(): void {
    // A replay in an endless loop would outlive the server.
    for (const replay of this.running) replay.abort();
    if (this.scratch !== undefined) rmSync(this.scratch, { recursive: true, force: true });
  }
}

function statusOf(error: unknown): number {
  if (error instanceof HttpError) return error.status;
  return error instanceof UsageError ? 422 : 500;
}

async function readRequest(message: IncomingMessage): Promise<ReplayRequest & { digest: string }> {
  // Node's parser reads no more than the declared length.
  if (Number(message.headers['content-length'] ?? Infinity) > bodyBytesMax)
    throw new HttpError(413, `Expected a Content-Length of at most ${bodyBytesMax} bytes.`);
  const body = await text(message);
  try {
    const request = parseUntrustedJson(body);
    // The schema only validates: its own result has empty arrays.
    requestSchema.parse(request);
    return request as ReplayRequest & { digest: string };
  } catch (error) {
    const problem = error instanceof z.ZodError ? z.prettifyError(error) : String(error);
    throw new HttpError(400, `The request is invalid: ${problem.slice(0, errorLengthMax)}`);
  }
}
