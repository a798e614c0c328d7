// `npm run suite -- release [-- OPTIONS]`: rehearses a release. It publishes the packages to a registry on loopback, and
// runs test/e2e/release against that. Other options go to vitest.
//
// If the tests pass, runs/release.tar has the packages. The release workflow gives it to publish.ts.
import { execSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { build } from '../build_targets.ts';
import { withPatternCheck } from '../name_pattern.ts';
import { install, root, run } from '../setup.ts';
import { preparePackages, publishPackages, rehearsedArchive } from './packages.ts';
import { startRegistry } from './registry.ts';

const options = process.argv.slice(2);
const { GITHUB_SERVER_URL: server, GITHUB_REPOSITORY: name } = process.env;

rmSync(rehearsedArchive, { force: true });
await build();
install(join(root, 'tools/release'));
const folder = realpathSync(mkdtempSync(join(tmpdir(), 'detcd-release-')));
process.once('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }));
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));
const packages = join(folder, 'packages');
mkdirSync(packages);
preparePackages(packages, name && `${server}/${name}`);

const registry = execSync('npm config get registry', { encoding: 'utf8' }).trim();
const local = await startRegistry(folder, registry);
const destination = { registry: local, token: 'rehearsal', hasProvenance: false };
publishPackages(packages, destination);
// A release that has failed halfway is published again.
publishPackages(packages, destination);
const vitest = [
  join(root, 'node_modules/vitest/vitest.mjs'),
  'run',
  '--config=test/e2e/release/vitest.config.ts',
];
run(process.execPath, [...vitest, ...withPatternCheck(options)], {
  env: { ...process.env, DETCD_INSTALLED: folder, npm_config_registry: local },
});

mkdirSync(dirname(rehearsedArchive), { recursive: true });
run('tar', ['-cf', rehearsedArchive, '.'], { cwd: packages });
process.stdout.write('The rehearsal has passed. Nothing was published.\n');
