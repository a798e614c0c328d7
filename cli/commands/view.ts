/**
 * `detcd view`: serves the built viewer, the docs and detcd's tarball, by default on localhost. Besides
 * those, it serves only one subject: a run's trace, the results of many runs, or a user's scenario. A
 * scenario is bundled so that the viewer's web worker can simulate it, and bundled again whenever it is
 * saved. A run is also replayed for the viewer's debugger (view/replay_server.ts).
 */
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { type AddressInfo, isIPv6 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { requireAllowedHost } from '../shared/allowed_hosts.ts';
import { openInBrowser } from '../shared/browser.ts';
import { type CliCommand, print } from '../shared/command.ts';
import { integer, sharedOption, replayOptions, writeOutput } from '../shared/flags.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { failureReason } from '../../sim/files/errors.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { runPage } from '../../sim/files/run_files.ts';
import { headersOf, readViewerFile, viewerFolder, withMeta } from '../shared/viewer_files.ts';
import { readTarball, tarballName } from '../view/tarball.ts';
import { ReplayServer, type ServerFlags } from '../view/replay_server.ts';
import { resultsAddress } from '../../sim/trace/queries/replay_requests.ts';
import { WatchedScenario } from '../view/watched_scenario.ts';
import { namesSwarm, readRun, runHelp, type SavedRun } from '../shared/saved_run.ts';
import { readLastFailure } from '../../sim/files/run_records.ts';
import { resultsPage } from '../../sim/report/results_page.ts';
import { readSavedResults } from '../view/listed_runs.ts';
import { buildIfMissing } from '../../sim/files/build_on_demand.ts';
import { printError } from '../../core/host/printing.ts';

interface ViewFlags extends ServerFlags {
  readonly home?: true;
  readonly html?: string;
  readonly port?: number;
  readonly open: boolean;
}

/** Defines `detcd view`. */
export function defineView(command: CliCommand): void {
  command
    .explain(
      'Serves the viewer on localhost and opens it in your browser. For a run, it is a debugger that replays the run to answer your questions. If there is no failure to show, it opens the start page, which has lessons, a live cluster to inject faults into, and all built-in scenarios.',
    )
    .argument(
      '[RUN|SWARM|FILE]',
      `${runHelp}, the folder of tests (runs), a swarm or a comparison, or a scenario to run live and reload on save, such as ./my-store.ts`,
    )
    .option('--home', 'open the start page with the lessons, even if there is a failure')
    .addOption(
      sharedOption('html', 'instead of serving it').conflicts([
        'home',
        'port',
        'host',
        'open',
        'scenario',
        'import',
        'etcd',
      ]),
    )
    .option('--port <N>', 'the port to listen on (default: any free one)', integer(0, 65_535))
    .option(
      '--host [ADDRESS]',
      'also serve other computers, such as phones in a classroom (default address: all)',
    )
    .option('--no-open', 'only print the address')
    .addOptions(replayOptions())
    .runs((path: string | undefined, flags: ViewFlags) =>
      flags.html === undefined ? view(path, flags) : writePage(path, flags.html),
    );
}

const namesScenario = (path: string): boolean => /\.[cm]?[jt]s$/.test(path);

function writePage(path: string | undefined, page: string): number {
  if (path !== undefined && namesScenario(path))
    throw new UsageError(
      `--html needs a run or a swarm, but ${path} is a scenario. Use \`detcd run\` first.`,
    );
  const isSwarm = path !== undefined && namesSwarm(path);
  writeOutput('--html', page, isSwarm ? pageOfResults(path) : runPage(readRun(path).file));
  print(`wrote ${page}`);
  return exitCodes.passed;
}

function pageOfResults(path: string): string {
  // The page is passed on without the reports that were saved next to the results.
  const json = JSON.stringify(readSavedResults(path).results, (key, value: unknown) =>
    key === 'saved' ? undefined : value,
  );
  buildIfMissing('report');
  const page = resultsPage(json);
  if (page === null) throw new UsageError('the viewer has not been built: run `npm run build` first.');
  return Buffer.concat(page).toString();
}

async function view(path: string | undefined, flags: ViewFlags): Promise<number> {
  const { port = 0, open, host } = flags;
  // In `view --host FILE`, the parser takes the file for the address.
  if (path === undefined && typeof host === 'string' && existsSync(host))
    return view(host, { ...flags, host: true });
  const content = path === undefined ? defaultContent(flags) : await namedContent(path, flags);
  const runFlag = ['scenario', 'import', 'etcd', 'env'].find((flag) => flag in flags);
  if (runFlag !== undefined && content.replays === undefined)
    throw new UsageError(`--${runFlag} applies only to a saved run. Name one, or remove the flag.`);
  const handler = requireAllowedHost(
    { allowed: typeof host === 'string' ? [host] : [], fix: 'Use the address that `detcd view` printed.' },
    (request, response) => {
      const { method, url = '' } = request;
      if (content.replays !== undefined) {
        if (method === 'POST') return void content.replays.handle(request, response);
        // Another site must not be able to trick the user into operating the debugger.
        response.setHeader('x-frame-options', 'SAMEORIGIN');
      }
      if (method !== 'GET') return void response.writeHead(403).end();
      const requestPath = url.replace(/\?.*/, '').replace(/^\/$/, '/index.html');
      void content
        .bodyOf(requestPath)
        .then((body) => response.writeHead(body === null ? 404 : 200, headersOf(requestPath)).end(body))
        .catch((error: unknown) => {
          print(`Could not serve ${requestPath}: ${error instanceof Error ? error.message : String(error)}`);
          response.writeHead(500).end();
        });
    },
  );
  // In a clone, build the viewer before printing its address.
  viewerFolder();
  const server = createServer(handler);
  const address = host === true ? '0.0.0.0' : (host ?? '127.0.0.1');
  await once(server.listen(port, address), 'listening').catch((error: NodeJS.ErrnoException) => {
    throw new UsageError(
      error.code === 'EADDRINUSE' || error.code === 'EACCES'
        ? `--port ${port}: ${failureReason(error)}. Omit the flag to use any free port.`
        : `--host ${address}: not an address of this computer. Use --host without an address to listen on all of them.`,
    );
  });
  // The browser opens a network address too, because the viewer's links and QR codes repeat its own address.
  const [link = '', ...others] = hostsOf(address).map(
    (name) =>
      `http://${isIPv6(name) ? `[${name}]` : name}:${(server.address() as AddressInfo).port}/${content.hash}`,
  );
  const notes = others.map((other) => `It is also at ${other}\n`);
  if (path === undefined && content !== startPage)
    notes.push(`The lessons are at ${new URL('/', link).href}, which --home opens.\n`);
  if (host !== undefined)
    notes.push(
      `Anyone who can reach this computer can open it${path === undefined ? '' : `, and read ${path}`}.\n`,
    );
  print(`The viewer is at ${link}\n${notes.join('')}Press Ctrl+C to stop.`);
  if (process.stdout.isTTY && open) openInBrowser(link);
  await once(server, 'close');
  return exitCodes.passed;
}

/** Returns the names under which a listening address can be reached, the most useful first. */
function hostsOf(address: string): string[] {
  if (address !== '0.0.0.0' && address !== '::') return [address];
  const external = Object.entries(networkInterfaces()).flatMap(([name, all = []]) =>
    all.filter(({ family, internal }) => family === 'IPv4' && !internal).map((each) => ({ name, ...each })),
  );
  // Phones cannot reach the bridges of containers and virtual machines, or a VPN.
  const isVirtual = ({ name }: { name: string }): number =>
    Number(/^(?:docker|br-|bridge|v[eim]|u?tun|wg)/i.test(name));
  return [
    ...external.toSorted((a, b) => isVirtual(a) - isVirtual(b)).map((each) => each.address),
    '127.0.0.1',
  ];
}

interface ViewerContent {
  /** The fragment of the URL to open. */
  readonly hash: string;
  /** Set if the subject is a run or has runs. */
  readonly replays?: ReplayServer;
  /** Returns the response body for a path, or null for 404. */
  bodyOf(path: string): Promise<Uint8Array | string | null>;
}

/** Reads a file of the viewer or the docs, or the tarball that the start page offers. */
async function readSiteFile(path: string): Promise<Buffer | string | null> {
  if (path === `/${tarballName}`) return readTarball();
  const file = await readViewerFile(path);
  return file !== null && path === '/index.html'
    ? withMeta(file, `name="detcd-tarball" content="${tarballName}" data-temporary`)
    : file;
}

const startPage: ViewerContent = { hash: '', bodyOf: readSiteFile };

/** Returns the last failure, or else the start page. Other computers get only a run that the user named. */
function defaultContent(flags: ViewFlags): ViewerContent {
  const { home, host } = flags;
  try {
    if (home || host !== undefined || readLastFailure() === undefined) return startPage;
    return runContent(readRun(undefined), flags);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    printError(`${error.message} Opening the start page instead.\n`);
    return startPage;
  }
}

function namedContent(path: string, flags: ViewFlags): ViewerContent | Promise<ViewerContent> {
  if (flags.home) throw new UsageError(`--home opens the start page instead of ${path}. Remove one of them.`);
  if (!existsSync(path)) throw new UsageError(`${path}: no such file or directory`);
  if (namesScenario(path)) return liveContent(path);
  if (namesSwarm(path)) return resultsContent(path, flags);
  return runContent(readRun(path), flags);
}

/** Serves a run and its reruns. The token is in the fragment of the URL, and in no response. */
function runContent(saved: SavedRun, flags: ViewFlags): ViewerContent {
  const replays = new ReplayServer(flags);
  const { address, refusal } = replays.offer('/index.html', saved);
  return {
    hash: `#trace=${encodeURIComponent(address)}${refusal ? '' : `&token=${replays.token}`}`,
    replays,
    bodyOf: (requestPath) => readServedFile(requestPath, replays),
  };
}

/** Serves the results of many runs, and each run that the user opens from them. */
function resultsContent(path: string, flags: ViewFlags): ViewerContent {
  const replays = new ReplayServer(flags);
  replays.results = readSavedResults(path);
  return {
    hash: `#results=${resultsAddress}${flags.host === undefined ? `&token=${replays.token}` : ''}`,
    replays,
    async bodyOf(requestPath) {
      if (requestPath !== `/${resultsAddress}`) return readServedFile(requestPath, replays);
      // Tests run again while the page is open. A campaign may be too large to read for every request.
      if (replays.results?.results.campaign === undefined) replays.results = readSavedResults(path);
      return JSON.stringify(replays.results.results);
    },
  };
}

async function readServedFile(
  path: string,
  { traces, offers }: ReplayServer,
): Promise<Buffer | string | null> {
  const trace = traces.get(path.slice(1));
  if (trace !== undefined) return readFile(trace.path).catch(() => null);
  const offer = offers.get(path);
  if (offer === undefined) return readSiteFile(path);
  const page = await readSiteFile('/index.html');
  return page && withMeta(page, `name="detcd-run" content="${encodeURIComponent(JSON.stringify(offer))}"`);
}

async function liveContent(path: string): Promise<ViewerContent> {
  const watched = await WatchedScenario.open(path);
  return {
    hash: `#live=on&scenario=${watched.current.name}`,
    async bodyOf(requestPath) {
      if (requestPath === '/with_own.js') return watched.current.script;
      if (requestPath === '/file_status.json') return watched.status;
      const file = await readSiteFile(requestPath);
      if (file === null) return null;
      if (requestPath === '/index.html')
        return withMeta(file, `name="detcd-file" content="${encodeURIComponent(watched.status)}"`);
      return /\/run_worker.*\.js$/.test(requestPath) ? `import '/with_own.js';${file.toString()}` : file;
    },
  };
}
