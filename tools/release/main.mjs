// `npm run release [-- OPTIONS]`: rehearses a release. It publishes the packages to a registry on loopback, and
// runs test/release against that. Other options go to vitest.
//
// With `--publish`, which only the release workflow can use, it then publishes the same packages to npm's
// configured registry, with provenance.
import { execSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from '../build_targets.mjs';
import { fail, install, root, run } from '../setup.mjs';
import { preparePackages, publishPackages } from './packages.mjs';
import { startRegistry } from './registry.mjs';

const options = process.argv.slice(2);
const publishes = options.includes('--publish');
const { GITHUB_SERVER_URL: server, GITHUB_REPOSITORY: name, GITHUB_REF_NAME: tag } = process.env;
const { NPM_TOKEN: token = '' } = process.env;
// The build and the rehearsal run other people's code.
delete process.env.NPM_TOKEN;
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
if (publishes) {
  if (server === undefined || name === undefined)
    fail(
      '--publish: a release is published by .github/workflows/release.yml. Push its tag (CONTRIBUTING.md).',
    );
  if (options.length > 1) fail('--publish: takes no other options, because the whole rehearsal must pass.');
  if (tag !== `v${version}`) fail(`--publish: expected the tag v${version} from package.json, found ${tag}.`);
  if (token === '') fail('--publish: the secret NPM_TOKEN is not set.');
}

await build();
install(join(root, 'tools/release'));
const folder = realpathSync(mkdtempSync(join(tmpdir(), 'detcd-release-')));
process.once('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }));
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));
mkdirSync(join(folder, 'packages'));
const packages = preparePackages(join(folder, 'packages'), name && `${server}/${name}`);

const registry = execSync('npm config get registry', { encoding: 'utf8' }).trim();
const local = await startRegistry(folder, registry);
publishPackages(packages, { registry: local, token: 'rehearsal', hasProvenance: false });
const vitest = [
  join(root, 'node_modules/vitest/vitest.mjs'),
  'run',
  '--config=test/release/vitest.config.ts',
];
run(process.execPath, [...vitest, ...(publishes ? [] : options)], {
  env: { ...process.env, DETCD_INSTALLED: folder, npm_config_registry: local },
});

if (publishes) publishPackages(packages, { registry, token, hasProvenance: true });
else process.stdout.write('The rehearsal has passed. Nothing was published.\n');
