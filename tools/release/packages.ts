// Packs and publishes the four packages: detcd, its fleet and the two engines.
import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { root, run, shell } from '../setup.ts';

/** The archive of the packages whose rehearsal has passed. */
export const rehearsedArchive = join(root, 'runs/release.tar');

/**
 * Builds the packages, and unpacks each into a directory below `folder`. `repository` is the URL that each
 * package.json gets, if there is one: the registry rejects a provenance statement without it.
 */
export function preparePackages(folder: string, repository: string | undefined) {
  const pack = ['pack', '--loglevel=error', '--pack-destination', folder];
  run('npm', [...pack, '--workspaces', '--include-workspace-root'], { shell });
  run(process.execPath, ['tools/engines/main.ts', '--pack', folder]);
  for (const tarball of readdirSync(folder)) {
    const cwd = join(folder, tarball.replace('.tgz', ''));
    mkdirSync(cwd);
    run('tar', ['-xzf', join(folder, tarball), '--strip-components=1'], { cwd });
    rmSync(join(folder, tarball));
    const links = [
      'repository.type=git',
      `repository.url=git+${repository}.git`,
      `bugs=${repository}/issues`,
    ];
    if (repository !== undefined) run('npm', ['pkg', 'set', ...links], { cwd, shell });
  }
}

interface Destination {
  /** The registry's URL. */
  registry: string;
  token: string;
  hasProvenance: boolean;
}

/**
 * Publishes the packages below `folder`, except those that the registry already has with the same contents.
 * Exits at the first failure.
 */
export function publishPackages(folder: string, { registry, token, hasProvenance }: Destination) {
  const host = registry.replace(/^https?:/, '').replace(/\/?$/, '/');
  // A scope's registry in the user's configuration would take precedence over --registry.
  const flags = [`--registry=${registry}`, `--@detcd:registry=${registry}`];
  // The optional packages have longer names. They go first, so that no detcd is published without them.
  for (const name of readdirSync(folder).sort((a, b) => b.length - a.length)) {
    const cwd = join(folder, name);
    const npm = (...args: string[]) => spawnSync('npm', args, { cwd, shell, encoding: 'utf8' }).stdout.trim();
    const [{ id, integrity }] = JSON.parse(npm('pack', '--dry-run', '--json', '--ignore-scripts'));
    if (npm('view', id, 'dist.integrity', '--prefer-online', ...flags) === integrity) {
      process.stdout.write(`${id} is already published.\n`);
      continue;
    }
    // npm never packs this file, and the token itself stays off the disk.
    writeFileSync(join(cwd, '.npmrc'), `${host}:_authToken=\${NPM_TOKEN}\n`);
    const options = [
      '--ignore-scripts',
      '--access=public',
      '--loglevel=warn',
      `--provenance=${hasProvenance}`,
    ];
    run('npm', ['publish', ...options, ...flags], {
      cwd,
      shell,
      env: { ...process.env, NPM_TOKEN: token },
    });
  }
}
