// A temporary npm registry on loopback, for the rehearsal of a release.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { openSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fail, root } from '../setup.ts';

/**
 * Starts Verdaccio with its storage in `folder`, and returns its URL. It fetches other packages from
 * `upstream`, but never detcd's own. It stops when this process exits.
 */
export async function startRegistry(folder: string, upstream: string) {
  const own = { access: '$all', publish: '$all' };
  const config = {
    storage: join(folder, 'storage'),
    max_body_size: '200mb',
    web: { enable: false },
    log: { type: 'stdout', level: 'error' },
    uplinks: { upstream: { url: upstream, cache: false, timeout: '120s' } },
    packages: { detcd: own, '@detcd/*': own, '**': { access: '$all', proxy: 'upstream' } },
  };
  const [configPath, logPath] = [join(folder, 'verdaccio.yaml'), join(folder, 'verdaccio.log')];
  writeFileSync(configPath, JSON.stringify(config));
  const url = `http://127.0.0.1:${await freePort()}/`;
  const log = openSync(logPath, 'w');
  const program = join(root, 'tools/release/node_modules/verdaccio/bin/verdaccio');
  const server = spawn(process.execPath, [program, '--config', configPath, '--listen', url], {
    stdio: ['ignore', log, log],
  });
  server.unref();
  process.prependOnceListener('exit', () => server.kill('SIGKILL'));
  while (
    !(await fetch(`${url}-/ping`).then(
      ({ ok }) => ok,
      () => false,
    ))
  ) {
    if (server.exitCode !== null) fail(`The local registry did not start:\n${readFileSync(logPath, 'utf8')}`);
    await sleep(100);
  }
  return url;
}

async function freePort() {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}
