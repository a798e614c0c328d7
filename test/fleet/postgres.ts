/** Starts a throwaway Postgres server for a test or a benchmark. */
import { execFileSync } from 'node:child_process';
import { chmodSync, existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { freePort } from '../support/free_port.ts';
import { hasOracle } from '../support/oracle.ts';

const debian = '/usr/lib/postgresql';
const places = [
  ...(existsSync(debian) ? readdirSync(debian).map((version) => join(debian, version, 'bin')) : []),
  ...(process.env['PATH'] ?? '').split(delimiter),
];
const programs = places.find((place) => existsSync(join(place, 'initdb')));

export const hasPostgres = hasOracle('Postgres', programs !== undefined, 'install the package postgresql');
export const password = 'very-secret';

export async function startPostgres() {
  const port = await freePort();
  const cwd = mkdtempSync(join(tmpdir(), 'detcd-postgres-'));
  chmodSync(cwd, 0o777);
  writeFileSync(join(cwd, 'password'), password);
  // Postgres refuses to run as root.
  const user = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : {};
  const run = (name: string, ...args: string[]) =>
    execFileSync(join(programs ?? '', name), ['-D', 'data', ...args], { cwd, ...user, timeout: 90_000 });
  run(
    'initdb',
    '--no-sync',
    '--no-locale',
    '--encoding=UTF8',
    '--username=fleet',
    '--pwfile=password',
    '--auth=scram-sha-256',
  );
  const start = () => run('pg_ctl', 'start', '-l', 'log', '-o', `-p ${port} -k ${cwd}`);
  const kill = () => run('pg_ctl', 'stop', '-m', 'immediate');
  start();
  return {
    url: `postgres://fleet:${password}@127.0.0.1:${port}/postgres`,
    start,
    kill,
    end: () => (kill(), rmSync(cwd, { recursive: true })),
  };
}
