/** The packed engines work in an empty project, on a machine that has only Node. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { loadEngine } from '../../../sim/runtimes/posix/engine.ts';
import { sources } from '../../../tools/engines/sources.ts';
import { canUseEngine } from '../../support/engines.ts';
import { root } from '../../tidy/sources.ts';

const names = ['postgres', 'valkey'] as const;

const main = `import { postgres, redis, run } from 'detcd';
const sql = \`select encode(digest('a', 'sha1'), 'hex') as sha, length(uuid_generate_v4()::text) as uuid,
  'A'::citext = 'a' as citext, similarity('word', 'word') as trgm, to_tsvector('english', 'running')::text as stem,
  (timestamptz '2020-01-01 00:00Z' at time zone 'Asia/Tokyo')::text as tokyo, convert_to('é', 'latin2')::text as latin\`;
const extensions = ['pgcrypto', 'uuid-ossp', 'citext', 'pg_trgm'];
run({
  machines: {
    db: postgres({ setup: { sql: extensions.map((name) => \`create extension "\${name}";\`).join('') } }),
    cache: redis(),
  },
  nemesis: { faults: [] },
  durationMs: 2000,
  check: ({ services }) =>
    console.log(JSON.stringify([services.db.query(sql), services.cache.command(['EVAL', 'return 6 * 7', 0])])),
});`;

it.runIf(names.every(canUseEngine))('the packed engines need only npm and Node', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'detcd-packed-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const npm = (...args: string[]) => execFileSync('npm', [...args, '--loglevel=error'], { cwd });
  writeFileSync(join(cwd, 'package.json'), '{}');
  writeFileSync(join(cwd, 'main.mjs'), main);
  npm('pack', root, ...names.map((name) => dirname(loadEngine(name).directory)));
  const tarballs = readdirSync(cwd).filter((name) => name.endsWith('.tgz'));
  npm('install', '--no-audit', '--no-fund', ...tarballs.map((name) => `./${name}`));
  for (const name of names) {
    const folder = join(cwd, 'node_modules/@detcd', name);
    expect(readdirSync(join(folder, 'licenses'))).toContain('musl.txt');
    expect(JSON.parse(readFileSync(join(folder, 'sbom.cdx.json'), 'utf8')).components[0]).toMatchObject({
      version: sources[name].version,
      hashes: [{ content: sources[name].sha256 }],
    });
  }

  const env = { PATH: '', HOME: cwd };
  const { stdout, stderr } = spawnSync(process.execPath, ['main.mjs'], { cwd, env, encoding: 'utf8' });
  expect(stderr).toMatch(/^(?:detcd: still preparing .*\n)*$/);
  expect(JSON.parse(stdout)).toEqual([
    [
      {
        sha: '86f7e437faa5a7fce15d1ddcb9eaeaea377667b8',
        uuid: 36,
        citext: true,
        trgm: 1,
        stem: "'run':1",
        tokyo: '2020-01-01 09:00:00',
        latin: String.raw`\xe9`,
      },
    ],
    42,
  ]);
});
