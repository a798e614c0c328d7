/**
 * The part of `detcd view` that replays runs for the viewer's debugger, and repeats those of the results page
 * (sim/trace/queries/replay_requests.ts).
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
import { basename, join } from 'node:path';
import { text } from 'node:stream/consumers';
import * as z from 'zod';
import { arrayOf } from '../../sim/base/input.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { readRunFile, traceFileName } from '../../sim/files/run_files.ts';
import type {
  OpenRequest,
  ReplayOffer,
  ReplayRequest,
  RerunResult,
} from '../../sim/trace/queries/replay_requests.ts';
import { parseUntrustedJson } from '../../sim/trace/untrusted_input.ts';
import type { TraceFlags } from '../shared/flags.ts';
import { replayInProcess } from './replay_process.ts';
import { readRun, type SavedRun } from '../shared/saved_run.ts';
import { findListedRun, type SavedResults } from './listed_runs.ts';
import { forkContinuations } from '../../sim/trace/fork.ts';
import { storedVariables } from '../../sim/load/variables.ts';

const bodyBytesMax = 4_000_000;
/** One viewer needs at most one replay for each of its panels. */
const replaysMax = 8;
const errorLengthMax = 4000;

const count = z.int().nonnegative();
// cli/ask validates the rest of a question, and the scenario's own fault types the rest of a fault.
const question = z.looseObject({ kind: z.string() });
const faultSchedule = arrayOf(z.looseObject({ atNs: count, kind: z.string() }));
const forkSchema = z.object({ atNs: count, rest: z.enum(forkContinuations), faultSchedule });
const digest = z.string();
const requestSchema = z.discriminatedUnion('kind', [
  z.strictObject({ digest, kind: z.literal('ask'), question }),
  z.strictObject({ digest, kind: z.literal('rerun'), faultSchedule, fork: forkSchema.optional() }),
  z.strictObject({ digest, kind: z.enum(['sources', 'explain', 'cause']) }),
  z.strictObject({ digest, kind: z.literal('open'), subject: count, run: count }),
]);

type Posted<Request> = Request & { readonly digest: string };

class HttpError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** The flags of `detcd view` that concern replays. */
export interface ServerFlags extends TraceFlags {
  readonly host?: string | true;
}

interface ServedTrace {
  readonly path: string;
  /** They name the scenario's file, because the directory of a rerun does not. */
  readonly flags: TraceFlags;
  /** The version of the file that was read last. Absent for a rerun, which no other run replaces. */
  saved?: { readonly modifiedMs: number; readonly digest: string };
}

/** Replays saved runs and their reruns. */
export class ReplayServer {
  readonly token = randomBytes(24).toString('hex');
  /** The traces, by address. */
  readonly traces = new Map<string, ServedTrace>();
  /** The offer of each run, by the path of its page. */
  readonly offers = new Map<string, ReplayOffer>();
  /** The results whose runs the viewer may open. */
  results: SavedResults | undefined;
  private readonly flags: ServerFlags;
  private readonly running = new Set<AbortController>();
  private scratch: string | undefined;

  constructor(flags: ServerFlags) {
    this.flags = flags;
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
      process.once(signal, () => {
        this.cleanUp();
        process.kill(process.pid, signal);
      });
  }

  /** Serves a saved run on the page with this path. */
  offer(page: string, { path, file, scenario }: SavedRun): ReplayOffer {
    // The file's name is untrusted, and must not make a browser run the file as a page.
    const name = basename(path).replaceAll(/[^\w.-]|\.(?=html$|svg$)/g, '_');
    const address = `trace${this.offers.size || ''}/${name}`;
    const recorded = scenario === undefined ? {} : { scenario };
    // For results, `--scenario` names only the trusted file, and the record also has the test or parameters.
    const named = this.results ? { ...this.flags, ...recorded } : { ...recorded, ...this.flags };
    // A rerun is saved outside the project, where its own variables are not trusted.
    const stored = scenario === undefined ? [] : storedVariables(file.info.options.env);
    const env = [...stored, ...(named.env ?? [])];
    const flags = { ...named, ...(env.length > 0 && { env }) };
    const lacksFile = file.info.options.source !== undefined && flags.scenario === undefined;
    const refusal = this.flags.host === undefined ? lacksFile && 'scenario' : 'host';
    const offer: ReplayOffer = { path, address, ...(refusal && { refusal }) };
    this.traces.set(address, { path, flags, saved: { modifiedMs: NaN, digest: '' } });
    this.offers.set(page, offer);
    return offer;
  }

  /** Responds to a POST request. The caller has checked its Host header. */
  async handle(message: IncomingMessage, response: ServerResponse): Promise<void> {
    const headers = { 'x-content-type-options': 'nosniff', 'cache-control': 'no-store' };
    const stop = new AbortController();
    response.on('close', () => stop.abort());
    try {
      this.authorize(message);
      const request = await readRequest(message);
      if (this.running.size >= replaysMax)
        throw new HttpError(429, `${replaysMax} replays are already running. Stop one, or wait.`);
      this.running.add(stop);
      const address = (message.url ?? '').slice(1);
      const result =
        request.kind === 'open'
          ? this.open(request, stop.signal)
          : this.replay(address, request, stop.signal);
      const json = JSON.stringify(await result);
      response.writeHead(200, { ...headers, 'content-type': 'application/json' }).end(json);
    } catch (error) {
      response.writeHead(statusOf(error), { ...headers, 'content-type': 'text/plain; charset=utf-8' });
      response.end(error instanceof Error ? error.message : String(error));
    } finally {
      this.running.delete(stop);
    }
  }

  private authorize({ headers }: IncomingMessage): void {
    if (this.flags.host !== undefined)
      throw new HttpError(403, 'With --host, `detcd view` replays nothing. Start it without that flag.');
    if (headers.origin !== `http://${headers.host}`)
      throw new HttpError(403, "The request's Origin must be the address that `detcd view` printed.");
    const given = Buffer.from(headers.authorization ?? '');
    const expected = Buffer.from(`Bearer ${this.token}`);
    if (given.length !== expected.length || !timingSafeEqual(given, expected))
      throw new HttpError(403, 'The token is wrong. Open the whole address that `detcd view` printed.');
  }

  /** Returns the trace at an address, if that is still the run which the viewer shows. */
  private traceAt(address: string, shownDigest: string): ServedTrace {
    const trace = this.traces.get(address);
    if (trace === undefined) throw new HttpError(404, 'There is no run at this address.');
    if (trace.saved === undefined) return trace;
    const { path } = trace;
    const modifiedMs = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? NaN;
    if (modifiedMs !== trace.saved.modifiedMs)
      trace.saved = { modifiedMs, digest: readRunFile(path).info.digest };
    if (shownDigest === trace.saved.digest) return trace;
    throw new HttpError(409, `Another run has replaced ${path}. Reload the viewer.`);
  }

  private async replay(
    address: string,
    request: Posted<ReplayRequest>,
    signal: AbortSignal,
  ): Promise<unknown> {
    const { path, flags, saved } = this.traceAt(address, request.digest);
    // The digest names the directory to write, and that of a saved run is untrusted.
    if (request.kind === 'explain' && saved !== undefined)
      throw new HttpError(400, 'Only a rerun can be explained. Post this to its address.');
    const scratch = this.scratchDirectory();
    const result = await replayInProcess({ path, flags, scratch, request }, signal);
    if (request.kind === 'rerun') {
      const rerun = (result as RerunResult).address;
      this.traces.set(rerun, { path: join(scratch, rerun, traceFileName), flags });
    }
    return result;
  }

  private async open(request: Posted<OpenRequest>, signal: AbortSignal): Promise<string> {
    if (this.results === undefined) throw new HttpError(404, 'There are no results at this address.');
    const found = findListedRun(this.results, request, this.flags);
    const isSaved = typeof found === 'string';
    const directory = isSaved ? found : mkdtempSync(join(this.scratchDirectory(), 'run-'));
    if (!isSaved) await replayInProcess({ ...found, directory }, signal);
    const page = `/run-${this.offers.size}.html`;
    return `${page}#trace=${encodeURIComponent(this.offer(page, readRun(directory)).address)}`;
  }

  private scratchDirectory(): string {
    return (this.scratch ??= mkdtempSync(join(tmpdir(), 'detcd-view-')));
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

async function readRequest(message: IncomingMessage): Promise<Posted<ReplayRequest | OpenRequest>> {
  // Node's parser reads no more than the declared length.
  if (Number(message.headers['content-length'] ?? Infinity) > bodyBytesMax)
    throw new HttpError(413, `Expected a Content-Length of at most ${bodyBytesMax} bytes.`);
  const body = await text(message);
  try {
    const request = parseUntrustedJson(body);
    // The schema only validates: its own result has empty arrays.
    requestSchema.parse(request);
    return request as Posted<ReplayRequest | OpenRequest>;
  } catch (error) {
    const problem = error instanceof z.ZodError ? z.prettifyError(error) : String(error);
    throw new HttpError(400, `The request is invalid: ${problem.slice(0, errorLengthMax)}`);
  }
}
