/**
 * `detcd view`: serves the built page on this machine. Beside its files the server has one thing at most, which the command line names: a
 * trace, or a person's scenario as one module that the page's worker loads before it begins.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { basename, resolve } from 'node:path';
import { requireAllowedHost } from '../shared/allowed_hosts.ts';
import { type CliCommand, print } from '../shared/command.ts';
import { integer } from '../shared/flags.ts';
import { exitCodes, failureReason } from '../../sim/api/errors.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { traceAt } from '../../sim/api/run_files.ts';
import { loadScenario } from '../../sim/api/scenario_file.ts';
import { pageFile, headersOf } from '../shared/viewer_files.ts';
import { bundle } from '../../sim/runtimes/node/bundler.ts';

/** Defines `detcd view`. */
export function defineView(command: CliCommand): void {
  command
    .explain(
      `Serves the page on this machine, and opens it in your browser: lessons, a live cluster to break,
      every story.`,
    )
    .argument('[FILE]', "a trace, a run's folder, or a scenario to run live, such as ./my-store.ts")
    .option('--port <N>', 'the port to listen on (default: any free one)', integer(0, 65_535))
    .option('--no-open', 'only print the address')
    .runs(view);
}

async function view(
  path: string | undefined,
  { port = 0, open }: { port?: number; open: boolean },
): Promise<number> {
  if (path !== undefined && !existsSync(path)) throw new UsageError(`${path}: no such file or directory`);
  const shown =
    path === undefined ? startPage : await (/\.[cm]?[jt]s$/.test(path) ? live(path) : recorded(path));
  const handler = requireAllowedHost(
    { fix: 'Use localhost or 127.0.0.1.' },
    ({ method, url = '' }, response) => {
      if (method !== 'GET') return void response.writeHead(403).end();
      const asked = url.replace(/\?.*/, '').replace(/^\/$/, '/index.html');
      void shown
        .bodyOf(asked)
        .then((body) => response.writeHead(body === null ? 404 : 200, headersOf(asked)).end(body));
    },
  );
  const server = createServer(handler);
  await once(server.listen(port, '127.0.0.1'), 'listening').catch((error: unknown) => {
    throw new UsageError(`--port ${port}: ${failureReason(error)}. Leave it out for any free port.`);
  });
  const link = `http://127.0.0.1:${(server.address() as AddressInfo).port}/${shown.hash}`;
  print(`the page is at ${link}\nCtrl+C ends it`);
  if (process.stdout.isTTY && open) openInBrowser(link);
  await once(server, 'close');
  return exitCodes.passed;
}

interface Shown {
  /** What the link ends in. */
  readonly hash: string;
  /** Null: there is no such path. */
  bodyOf(path: string): Promise<Uint8Array | string | null>;
}

const startPage: Shown = { hash: '', bodyOf: pageFile };

function recorded(path: string): Shown {
  const trace = traceAt(path);
  const address = `trace/${basename(trace).replaceAll(/[^\w.-]/g, '_')}`;
  return {
    hash: `#trace=${encodeURIComponent(address)}`,
    bodyOf: (asked) => (asked === `/${address}` ? readFile(trace).catch(() => null) : pageFile(asked)),
  };
}

async function live(path: string): Promise<Shown> {
  const { scenario } = loadScenario(path);
  if (Object.values(scenario.machines).some(({ kind }) => kind === 'node' || kind === 'redis'))
    throw new UsageError(
      `${path}: Node programs can't run in a browser: \`detcd run ${path}\` writes their timeline.`,
    );
  const bundled = bundle({ file: resolve(path), target: 'browser' });
  if ('error' in bundled)
    throw new UsageError(
      `${path}: can't run in a browser, but \`detcd run ${path}\` writes its timeline.\n${bundled.error}`,
    );
  const load = `(require, module, exports) => {\n${bundled.code}\n}`;
  return {
    hash: `#live=on&scenario=${scenario.name}`,
    async bodyOf(asked) {
      if (asked === '/with_own.js')
        return `globalThis.ownModule = { name: '${scenario.name}', load: ${load} };`;
      const file = await pageFile(asked);
      return file !== null && /\/run_worker.*\.js$/.test(asked)
        ? `import '/with_own.js';${file.toString()}`
        : file;
    },
  };
}

/** Where there is no browser, the printed address is all. */
function openInBrowser(link: string): void {
  const openers: Partial<Record<string, string>> = { darwin: 'open', win32: 'explorer' };
  spawn(openers[process.platform] ?? 'xdg-open', [link], { stdio: 'ignore', detached: true })
    .on('error', () => undefined)
    .unref();
}
