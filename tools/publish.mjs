// `node tools/publish.mjs [--dry-run]`: publishes the tagged version of detcd, its fleet and its engines with
// npm provenance. The repository and the tag come from the release workflow's environment variables. The script adds
// the repository to each package.json, because the registry rejects a provenance statement otherwise.
import { execSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fail, root, run, shell } from './setup.mjs';

const { GITHUB_SERVER_URL: server, GITHUB_REPOSITORY: repository, GITHUB_REF_NAME: tag } = process.env;
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
if (server === undefined || repository === undefined)
  fail('A release is published by .github/workflows/release.yml: push its tag (CONTRIBUTING.md).');
if (tag !== `v${version}`) fail(`expected the tag v${version} from package.json, found ${tag}`);

// Publishes a copy, so that editing package.json does not change the tagged clone.
const folder = mkdtempSync(join(tmpdir(), 'detcd-publish-'));
process.once('exit', () => rmSync(folder, { recursive: true }));
run(
  'npm',
  ['pack', '--loglevel=error', '--pack-destination', folder, '--workspaces', '--include-workspace-root'],
  { shell },
);
run(process.execPath, ['tools/engines/main.mjs', '--pack', folder]);
const home = `${server}/${repository}`;
const registry = execSync('npm config get registry', { encoding: 'utf8' })
  .trim()
  .replace(/^https?:/, '');
// The optional packages go first, so that no version of detcd is published without them.
const tarballs = readdirSync(folder).sort((a, b) => b.length - a.length);
for (const tarball of tarballs) {
  const options = { cwd: join(folder, tarball.replace('.tgz', '')), shell };
  mkdirSync(options.cwd);
  run('tar', ['-xzf', join(folder, tarball), '--strip-components=1'], options);
  run(
    'npm',
    ['pkg', 'set', 'repository.type=git', `repository.url=git+${home}.git`, `bugs=${home}/issues`],
    options,
  );
  writeFileSync(join(options.cwd, '.npmrc'), `${registry.replace(/\/?$/, '/')}:_authToken=\${NPM_TOKEN}\n`);
  run(
    'npm',
    ['publish', '--ignore-scripts', '--provenance', '--access', 'public', ...process.argv.slice(2)],
    options,
  );
}
