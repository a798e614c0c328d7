// Publishes the rehearsed packages to npm's configured registry, with provenance. Only the release workflow runs
// it. It runs in a job of its own and uses no dependency, so that no other people's code can read the token.
import { execSync } from 'node:child_process';
import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fail, root, run } from '../setup.ts';
import { publishPackages, rehearsedArchive } from './packages.ts';

const read = (path: string) => readFileSync(join(root, path), 'utf8');
const { GITHUB_REF_NAME: tag, NPM_TOKEN: token = '' } = process.env;
const { version } = JSON.parse(read('package.json'));
if (tag === undefined)
  fail('A release is published by .github/workflows/release.yml. Push its tag (CONTRIBUTING.md).');
if (tag !== `v${version}`) fail(`expected the tag v${version} from package.json, found ${tag}.`);
if (token === '') fail('the secret NPM_TOKEN is not set.');
if (read('docs/how-to/install.md').includes('No package is on the npm registry'))
  fail('docs/how-to/install.md still says that no package is on the registry. Update it, and tag again.');

const cwd = mkdtempSync(join(tmpdir(), 'detcd-release-'));
run('tar', ['-xf', rehearsedArchive], { cwd });
const registry = execSync('npm config get registry', { encoding: 'utf8' }).trim();
publishPackages(cwd, { registry, token, hasProvenance: true });
