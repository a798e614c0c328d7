/**
 * Sends requests to `detcd view`, which replays what a browser cannot (sim/trace/queries/replay_requests.ts).
 * Without that server, it describes how to get the same result from the command line.
 */
import {
  type OpenRequest,
  resultsAddress,
  type ReplayOffer,
  type ReplayRequest,
  type ReplayResponses,
  rerunPrefix,
} from '../../sim/trace/queries/replay_requests.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { t } from './text.ts';
import { readStored, writeStored } from './storage.ts';

const tokenKey = 'detcd-token';

/** Moves the server's token out of the address bar, which users copy. Returns false if it is not there. */
export function takeToken(): boolean {
  const params = new URLSearchParams(location.hash.slice(1));
  const token = params.get('token');
  if (token === null) return false;
  writeStored(tokenKey, token);
  params.delete('token');
  history.replaceState(null, '', `#${params.toString()}`);
  return true;
}

/** Returns the token that `detcd view` gave to this origin, or null. */
export function currentToken(): string | null {
  return readStored(tokenKey);
}

/** Returns the server's offer if the trace at `address` is one of its runs. */
function offerFor(address: string): ReplayOffer | null {
  const meta = document.querySelector<HTMLMetaElement>('meta[name="detcd-run"]');
  if (meta === null) return null;
  const offer = JSON.parse(decodeURIComponent(meta.content)) as ReplayOffer;
  return address === offer.address || address.startsWith(rerunPrefix) ? offer : null;
}

/** Returns the directory of a report that was opened from where detcd saved it, next to its trace. */
function directoryOfReport(): string | undefined {
  if (location.protocol !== 'file:' || !location.pathname.endsWith('/report.html')) return undefined;
  // On Windows, a slash comes before the drive letter.
  return decodeURIComponent(location.pathname).replace(/^\/(?=\w:)|\/report\.html$/g, '');
}

/** Quotes a word for a POSIX shell. It may come from an untrusted trace. */
function shellWord(word: string): string {
  return /^[\w@:./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/** The replays of one run. */
export class ReplayClient {
  /** The address from which the trace was fetched, or null if it is embedded, or '' for any other run. */
  readonly address: string | null;
  /** Null unless `detcd view` serves the run. */
  readonly offer: ReplayOffer | null;
  private readonly info: RunInfo;

  constructor(info: RunInfo, address: string | null = '') {
    this.info = info;
    this.address = address;
    this.offer = address ? offerFor(address) : null;
  }

  get canReplay(): boolean {
    return this.offer !== null && this.offer.refusal === undefined && currentToken() !== null;
  }

  /** The reason why `canReplay` is false, with the fix. */
  get whyNot(): string {
    const view = this.command('view');
    if (this.offer === null)
      return t`A saved run cannot be replayed in a browser. To debug it here, run: ${view}`;
    if (this.offer.refusal === 'host')
      return t`With --host, the server replays nothing, because other computers can reach it. To debug the run here, run: ${view}`;
    if (this.offer.refusal === 'scenario')
      return t`The server does not know the file of this run's scenario. To debug the run here, name it: ${view}`;
    return t`This address lacks the server's token. Open the whole address that \`detcd view\` printed.`;
  }

  /** Returns the shell command `detcd NAME RUN ARGS` for this run. */
  command(name: string, ...args: readonly string[]): string {
    const path = this.offer?.path ?? (this.address === null ? directoryOfReport() : undefined) ?? 'RUN';
    const scenario =
      this.offer?.refusal === 'scenario' ? ['--scenario', this.info.options.source?.file ?? ''] : [];
    const words = [path, ...args, ...scenario].map(shellWord);
    return `npx detcd ${name} ${words.join(' ')}`;
  }

  /** Aborting `signal` ends the replay. Throws an Error with a user-facing message. */
  async send<Request extends ReplayRequest>(
    request: Request,
    signal: AbortSignal,
  ): Promise<ReplayResponses[Request['kind']]> {
    return (await post(
      this.address ?? '',
      { ...request, digest: this.info.digest },
      signal,
    )) as ReplayResponses[Request['kind']];
  }
}

/** Makes the server add the explanation and the detail to the trace of the rerun at `address`. */
export async function explainRerun(address: string, signal: AbortSignal): Promise<void> {
  await post(address, { kind: 'explain', digest: address.slice(rerunPrefix.length) }, signal);
}

/** Makes the server load or repeat a run of its results. Returns the URL of that run's page. */
export async function openListedRun(
  request: OpenRequest,
  digest: string,
  signal: AbortSignal,
): Promise<string> {
  return (await post(resultsAddress, { ...request, digest }, signal)) as string;
}

async function post(address: string, request: object, signal: AbortSignal): Promise<unknown> {
  const headers = { authorization: `Bearer ${currentToken()}`, 'content-type': 'application/json' };
  const response = await fetch(`/${address}`, {
    method: 'POST',
    headers,
    body: JSON.stringify(request),
    signal,
  }).catch(() => {
    signal.throwIfAborted();
    throw new Error(t`\`detcd view\` does not respond. Start it again.`);
  });
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}
