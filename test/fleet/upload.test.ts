import { generateKeyPairSync } from 'node:crypto';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { createSync } from 'tar';
import { expect, it, onTestFinished } from 'vitest';
import { BuildWorkspace } from '../../fleet/builds.ts';
import { detcdIn } from '../cli/run_here.ts';
import { write } from '../e2e/package/installed.ts';
import { project } from '../sim/runtimes/node/project.ts';

const marker = 'must-not-be-uploaded';
const manifest = (fields = {}): string => JSON.stringify({ name: 'mine', version: '1.0.0', ...fields });
const withContent = (paths: string, content: string) =>
  Object.fromEntries(paths.split(/\s+/).map((path) => [path, content]));

function pack(ref: string, include: string[] = []) {
  const workspace = new BuildWorkspace();
  onTestFinished(() => workspace.close());
  return workspace.pack(ref, include);
}

/** On Windows, only privileged users can create symbolic links. */
const hasLinks = process.platform !== 'win32';

/**
 * Creates a package tarball with exactly these files, plus a symlink. Unlike `npm pack`, it filters out
 * nothing.
 */
function createTarball(files: Record<string, string>): string {
  const cwd = project({});
  write(join(cwd, 'package'), files);
  if (hasLinks) symlinkSync('/etc/passwd', join(cwd, 'package/link'));
  createSync({ cwd, file: join(cwd, 'build.tgz'), gzip: true }, ['package']);
  return join(cwd, 'build.tgz');
}

it(
  'removes secrets and run output at any depth, and keeps source code with similar names',
  { tags: 'slow' },
  async () => {
    const key = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' });
    const kept = {
      ...withContent('package.json src/env.ts src/secrets.ts src/runs/index.ts data/events.jsonl', '{}'),
      ...withContent('src/env.d.ts src/token.ts env/data.json environment.md tokens.json', 'ghp_'),
      'pem.js': `text.startsWith('-----BEGIN PRIVATE KEY-----')`,
    };
    const removed = {
      ...withContent(
        `.env .envrc a/b/.env.production a/PROD.ENV a/.npmrc .netrc a/id_ed25519 tls/server.key .aws/config
       a/.git/config gcp-credentials.json secrets/token terraform.tfstate node_modules/a/.env
       runs/a.js a/runs/log.txt out/trace.detcd out/report.html default.etcd/member/wal
       team/postgres/PG_VERSION team/postgres/base/1 prod.env.local prod.env.bak prod.env~ #.env#
       env.production server.key.old token.txt auth.json .mcp.json .sentryclirc .pg_service.conf
       local.settings.json`,
        marker,
      ),
      'project-1234.json': JSON.stringify({ key, marker }),
      'deploy.js': `const token = 'ghp_${'a1B'.repeat(12)}';`,
      'profile.ini': `aws_secret_access_key = ${'a'.repeat(40)}`,
      'out/results.jsonl': JSON.stringify({ kind: 'detcd swarm', marker }),
    };
    const { files, excluded, tarball } = await pack(createTarball({ ...kept, ...removed }));
    expect(files).toEqual(Object.keys(kept).sort());
    expect(excluded.map(({ path }) => path)).toEqual(
      [...Object.keys(removed), ...(hasLinks ? ['link'] : [])].sort(),
    );
    expect(gunzipSync(tarball).includes(marker)).toBe(false);
  },
);

it.runIf(hasLinks)('is not bypassed by "files" or symbolic links', { tags: 'slow' }, async () => {
  const files = ['.env', 'settings', 'cloud/config'];
  const folder = project({
    'package.json': manifest({ files, dependencies: { linked: '*' }, bundleDependencies: ['linked'] }),
  });
  write(folder, { ...withContent('.env .aws/config', marker), '.aws/package.json': manifest() });
  symlinkSync('.env', join(folder, 'settings'));
  symlinkSync('.aws', join(folder, 'cloud'));
  symlinkSync('../.aws', join(folder, 'node_modules/linked'));
  const upload = await pack(folder);
  expect(upload.files).toEqual(['package.json']);
  expect(upload.excluded).toContainEqual({ path: 'node_modules/linked/config', reason: 'secret' });
});

it('gives the same hash when only excluded files change', async () => {
  const [first, second] = await Promise.all(
    ['a', 'b'].map((content) => pack(createTarball({ 'package.json': manifest(), '.env': content }))),
  );
  expect(first?.sha256).toBe(second?.sha256);
});

it.for(['missing', '.', process.execPath])('rejects --include %s', async (path) => {
  await expect(pack(createTarball({ 'package.json': manifest() }), [path])).rejects.toThrow(
    `--include ${path}:`,
  );
});

it('submit lists the files, and --include adds excluded and ignored ones', { tags: 'slow' }, () => {
  const folder = project({
    ...withContent('.env .env.test fixture.txt', 'present'),
    'package.json': manifest(),
    '.gitignore': 'fixture.txt',
    // The scenario throws which files it can see. That ends the command during its trial run, before it
    // creates a database.
    'mine.cjs': `throw new Error(['.env', '.env.test', 'fixture.txt'].map(require('fs').existsSync).join());`,
  });
  const include = ['--include=.env.test', '--include=./fixture.txt'];
  const { out, err } = detcdIn(folder, 'fleet', 'submit', 'mine.cjs', '--seeds=1', ...include);
  expect(err).toContain('false,true,true');
  expect(out).toMatch(
    /uploading 4 files.*\s+\.env\.test\s+fixture\.txt[^]*excluded 1 file.*\s+\.env: secret/,
  );
});
