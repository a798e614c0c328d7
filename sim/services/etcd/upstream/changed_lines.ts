/**
 * Puts a failpoint at each statement in which a checkout of etcd differs from its base. A run then records
 * which of them it has passed, and faults can land there. A site is named `server/storage/quota.go:152`.
 *
 * The base depends only on the checkout, so every command builds the same program:
 *
 *     a released version    that release, from Go's module proxy
 *     a prerelease          the commit at which it left a remote's `main` or `release-*` branch, or else HEAD
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { scratchFolder } from '../../../host/disk_cache.ts';
import type { GoPackage } from '../../../runtimes/go/linux_files.ts';
import type { GoPatch, Hook } from '../../../runtimes/go/patch.ts';
import { changedPlaces, withHooks } from '../../../runtimes/go/statements.ts';
import { GoCommandError, runGo } from '../../../runtimes/go/toolchain.ts';
import { etcdHooks, type HookKind, pass, supportFile } from './hooks.ts';

/** The code with which a checkout is compared. */
interface Base {
  /** A release such as `v3.6.18`, or a commit. */
  readonly name: string;
  /** Returns a package's file, which is empty if it is new. Returns null if the base is not available. */
  read(pkg: GoPackage, file: string): string | null;
}

function git(root: string, ...args: string[]): string | null {
  const { status, stdout } = spawnSync('git', args, { cwd: root, encoding: 'utf8', maxBuffer: Infinity });
  return status === 0 ? stdout : null;
}

const pathIn = (root: string, { Dir = '' }: GoPackage, file: string): string =>
  relative(root, join(Dir, file)).replaceAll('\\', '/');

function findCommit(root: string): Base | undefined {
  if (!existsSync(join(root, '.git'))) return undefined;
  const patterns = ['refs/remotes/*/main', 'refs/remotes/*/release-*'];
  const branches = git(root, 'for-each-ref', '--format=%(refname)', ...patterns)?.match(/.+/g) ?? ['HEAD'];
  const commit = git(root, 'merge-base', 'HEAD', ...branches)?.trim();
  if (commit === undefined) return undefined;
  return {
    name: commit.slice(0, 12),
    read: (pkg, file) => git(root, 'cat-file', 'blob', `${commit}:${pathIn(root, pkg, file)}`) ?? '',
  };
}

function releaseOf(version: string): Base {
  const folders = new Map<string, string | null>();
  const download = (module: string): string | null => {
    try {
      const args = ['mod', 'download', '-json', `${module}@v${version}`];
      return (JSON.parse(runGo(args, scratchFolder(), { GOWORK: 'off' })) as { Dir: string }).Dir;
    } catch (error) {
      if (error instanceof GoCommandError) return null;
      throw error;
    }
  };
  return {
    name: `v${version}`,
    read(pkg, file) {
      const { Path = '', Dir = '' } = pkg.Module ?? {};
      const folder = folders.getOrInsertComputed(Path, download);
      if (folder === null) return null;
      const path = join(folder, pathIn(Dir, pkg, file));
      return existsSync(path) ? readFileSync(path, 'utf8') : '';
    },
  };
}

/** The first line of a file that the build has renamed. It has the real name. */
const renamed = /^\/\/line (.+):1:1\n/;

/** Returns the patch for the checkout at `root`, whose api/version/version.go states `version`. */
export function checkoutHooks(root: string, version: string): GoPatch {
  const base = (version.includes('-') ? findCommit(root) : undefined) ?? releaseOf(version);
  return {
    // Increase the number when a change here or in statements.ts changes the module.
    recipe: [1, etcdHooks.recipe, base.name],
    appliesTo: (path) => etcdHooks.appliesTo(path) || path.startsWith('go.etcd.io/etcd/'),
    edit(packageName, sources, pkg) {
      const withUsualHooks = (given: ReadonlyMap<string, string>): ReturnType<GoPatch['edit']> =>
        etcdHooks.appliesTo(pkg.ImportPath)
          ? etcdHooks.edit(packageName, given)
          : { files: new Map(), hooks: [] };
      const usual = withUsualHooks(sources);
      // The v2 client of 3.5 has version numbers of its own.
      if (!/^go\.etcd\.io\/etcd\/.+\/v3$/.test(pkg.Module?.Path ?? '')) return usual;
      const [files, hooks] = [new Map(usual.files), [...usual.hooks] as Hook[]];
      const add = (kind: HookKind, name: string): number => hooks.push({ kind, name });
      for (const [file, original] of sources) {
        const [header = '', name = file] = renamed.exec(original) ?? [];
        const before = base.read(pkg, name);
        if (before === null) add('uncompared', pkg.Module?.Path ?? '');
        if (before === null) continue;
        const source = (files.get(file) ?? original).slice(header.length);
        const places = changedPlaces(
          withUsualHooks(new Map([[file, before]])).files.get(file) ?? before,
          source,
        );
        const siteAt = (line: number): string => `${pathIn(root, pkg, name)}:${line}`;
        for (const { line, offset } of places)
          add(offset === undefined ? 'declaration' : 'line', siteAt(line));
        const hooked = withHooks(source, places, (line) => pass(siteAt(line)));
        if (hooked !== source) files.set(file, header + hooked).set(...supportFile(packageName));
      }
      add('base', base.name);
      return { files, hooks };
    },
  };
}
