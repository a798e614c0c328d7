// Packs and publishes the four packages: detcd, its fleet and the two engines.
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { run, shell } from '../setup.mjs';

/**
 * Builds the packages, and unpacks each into a directory below `folder`. Returns those directories in the order
 * in which they are published. `repository` is the URL that each package.json gets, if there is one: the
 * registry rejects a provenance statement without it.
 * @param {string} folder
 * @param {string | undefined} repository
 */
export function preparePackages(folder, repository) {
  const pack = ['pack', '--loglevel=error', '--pack-destination', folder];
  run('npm', [...pack, '--workspaces', '--include-workspace-root'], { shell });
  run(process.execPath, ['tools/engines/main.mjs', '--pack', folder]);
  // The optional packages go first, so that no version of detcd is published without them.
  const tarballs = readdirSync(folder).sort((a, b) => b.length - a.length);
  return tarballs.map((tarball) => {
    const cwd = join(folder, tarball.replace('.tgz', ''));
    mkdirSync(cwd);
    run('tar', ['-xzf', join(folder, tarball), '--strip-components=1'], { cwd });
    const links = [
      'repository.type=git',
      `repository.url=git+${repository}.git`,
      `bugs=${repository}/issues`,
    ];
    if (repository !== undefined) run('npm', ['pkg', 'set', ...links], { cwd, shell });
    return cwd;
  });
}

/**
 * Publishes the prepared packages. Exits at the first failure.
 * @param {string[]} directories
 * @param {{ registry: string, token: string, hasProvenance: boolean }} destination
 */
export function publishPackages(directories, { registry, token, hasProvenance }) {
  const host = registry.replace(/^https?:/, '').replace(/\/?$/, '/');
  // A scope's registry in the user's configuration would take precedence over --registry.
  const flags = [`--registry=${registry}`, `--@detcd:registry=${registry}`, `--provenance=${hasProvenance}`];
  for (const cwd of directories) {
    // npm never packs this file, and the token itself stays off the disk.
    writeFileSync(join(cwd, '.npmrc'), `${host}:_authToken=\${NPM_TOKEN}\n`);
    run('npm', ['publish', '--ignore-scripts', '--access=public', '--loglevel=warn', ...flags], {
      cwd,
      shell,
      env: { ...process.env, NPM_TOKEN: token },
    });
  }
}
