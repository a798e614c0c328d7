/** `detcd view`: its addresses, and the docs that it serves. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { readViewerFile } from '../../cli/shared/viewer_files.ts';
import { root } from '../tidy/sources.ts';
import { folderWith } from '../sim/runtimes/go/support.ts';
import { installIn } from '../sim/search/swarm/my_scenario.ts';
import { bin } from './run_here.ts';

async function serve(...flags: string[]): Promise<URL> {
  const server = spawn(process.execPath, [bin, 'view', '--home', '--no-open', ...flags]);
  onTestFinished(() => void server.kill());
  return new URL(/http\S+/.exec(String(await once(server.stdout, 'data')))?.[0] ?? '');
}

const external = Object.values(networkInterfaces())
  .flatMap((all = []) => all.filter(({ family, internal }) => family === 'IPv4' && !internal))
  .map(({ address }) => address);

it.runIf(external.length > 0)(
  'is reachable from the network only with --host',
  { tags: 'slow' },
  async () => {
    const [local, shared] = await Promise.all([serve(), serve('--host')]);
    expect(external).toContain(shared.hostname);
    expect((await fetch(shared)).status).toBe(200);
    await expect(fetch(`http://${shared.hostname}:${local.port}/`)).rejects.toThrow('fetch failed');
  },
);

it('rejects an address of another computer', { tags: 'long' }, () => {
  const { status, stderr } = spawnSync(process.execPath, [bin, 'view', '--host', '203.0.113.7'], {
    encoding: 'utf8',
  });
  expect(status).toBe(2);
  expect(stderr).toContain('--host 203.0.113.7: not an address of this computer');
});

it('takes a file after --host for the file, not for the address', { tags: 'long' }, () => {
  const file = join(root, 'docs');
  const { stderr } = spawnSync(process.execPath, [bin, 'view', '--host', file], { encoding: 'utf8' });
  expect(stderr).not.toContain('not an address');
});

it('refuses to run a Go program live', { tags: 'long' }, () => {
  const cwd = folderWith({
    'app.mjs':
      "import { go } from 'detcd';\nexport default { machines: { app: go('example.com/app@v1.0.0') } };",
  });
  installIn(cwd);
  const { status, stderr } = spawnSync(process.execPath, [bin, 'view', './app.mjs'], {
    cwd,
    encoding: 'utf8',
    timeout: 20_000,
  });
  expect(status).toBe(2);
  expect(stderr).toContain("can't run in a browser");
});

it(
  'serves the pages of the docs with their pictures, style sheet, script and search index',
  { tags: 'slow' },
  async () => {
    const home = await serve();
    const types = {
      'docs/': 'text/html',
      'overview.html': 'text/html',
      'examples/retries/index.html': 'text/html',
      'docs/pictures/double-charge.png': 'image/png',
      'docs.css': 'text/css',
      'docs.js': 'text/javascript',
      'docs/search.json': 'application/json',
    };
    for (const [path, type] of Object.entries(types)) {
      const { status, headers } = await fetch(new URL(path, home));
      expect([status, headers.get('content-type')?.split(';')[0]], path).toEqual([200, type]);
    }
  },
);

it.each([
  '/docs/../package.json',
  '/docs/%2e%2e/package.json',
  '/examples/node_modules/.package-lock.json',
  '/package.json',
])('does not serve %s', { tags: 'slow' }, async (path) => expect(await readViewerFile(path)).toBeNull());
