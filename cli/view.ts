/**
 * `detcd view`: serves the built page on this machine. Beside its files the server has one thing at most, which the command line names: a
 * trace, or a person's scenario as one module that the page's worker loads before it begins.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createServer, type OutgoingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { basename, extname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../core/serve/config/package_root.ts';
import { bundle } from '../sim/runtimes/node/bundler.ts';
import { requireAllowedHost } from './allowed_hosts.ts';
import { type Command, flagInteger, onePositional, parseFlags, print } from './command.ts';
import { exitCodes, failureReason, UsageError } from '../sim/api/errors.ts';
import { traceAt } from '../sim/api/run_files.ts';
import { loadScenario } from '../sim/api/scenario_file.ts';

export const view: Command = {
  help: `usage: detcd view [FILE] [options]

Serves the page on this machine, and opens it in your browser: lessons, a live cluster to break, every story.

  FILE        a trace or the folder of a run; or a scenario or system of your own to run live, such as ./my-store.ts
  --port N    the port to listen on (default: any free one)
  --no-open   only print the address`,
  async run(args) {
    const parsed = parseFlags('view', args, { port: { type: 'string' }, 'no-open': { type: 'boolean' } });
    const port = flagInteger(parsed, 'port', 0, 65_535) ?? 0;
    const path = parsed.positionals.length === 0 ? null : onePositional('view', parsed, 'one file');
    if (path !== null && !existsSync(path)) throw new UsageError(`${path}: no such file or directory`);
    const shown =
      path === null ? startPage : await (/\.[cm]?[jt]s$/.test(path) ? live(path) : recorded(path));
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
    if (process.stdout.isTTY && parsed.values['no-open'] !== true) openInBrowser(link);
    await once(server, 'close');
    return exitCodes.passed;
  },
};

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
  if ('machines' in scenario)
    throw new UsageError(
      `${path}: Node programs can't run in a browser: \`detcd run ${path}\` writes their timeline.`,
    );
  const bundled = bundle({ file: resolve(path), target: 'browser' });
  if ('error' in bundled) throw new UsageError(`${path}: can't bundle it for a browser:\n${bundled.error}`);
  return {
    hash: `#live=on&scenario=${scenario.name}`,
    async bodyOf(asked) {
      if (asked === '/own.js') return bundled.code;
      if (asked === '/with_own.js') return "import own from '/own.js'; globalThis.ownScenarios = [own];";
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

// --- the page's files, for whoever serves them

export const pageFolder = fileURLToPath(new URL('dist/viz', packageRoot));

/** Null for a path that is none of them. */
export async function pageFile(path: string): Promise<Buffer | null> {
  return /^\/(?:assets\/)?[\w-]+\.\w+(?:\.map)?$/.test(path)
    ? readFile(join(pageFolder, path)).catch(() => null)
    : null;
}

const contentTypes: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.json': 'application/json',
};

export function headersOf(path: string): OutgoingHttpHeaders {
  return {
    'content-type': contentTypes[extname(path)] ?? 'application/octet-stream',
    'x-content-type-options': 'nosniff',
    'cache-control': 'no-cache',
  };
}
