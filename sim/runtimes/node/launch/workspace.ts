/**
 * The place of a package on a machine. /app shows the package, or its whole workspace if it belongs to one of
 * npm, Yarn or pnpm:
 *
 *     shop/                /app                  the workspace
 *       packages/api/      /app/packages/api     the package, which is the working directory
 */
import { dirname, join, posix, relative, sep } from 'node:path';
import { BoundedMap } from '../../../base/bounded_map.ts';
import { cacheEntriesMax, isFile, recordIn } from '../../../host/inputs.ts';
import { parsers } from '../../../host/parsers.ts';
import { readText } from '../../../host/text_file.ts';
import { readJson } from './project.ts';

/** The place of one package. */
export interface PackagePlace {
  /** The real directory that /app shows. */
  readonly root: string;
  /** The package's simulated directory. */
  readonly home: string;
}

const places = new BoundedMap<string, PackagePlace>(cacheEntriesMax);

/** Returns the place of the package in a real directory. */
export function placeOfPackage(folder: string): PackagePlace {
  let place = places.get(folder);
  // The directories above a project differ between computers, so they must not become inputs of a run.
  if (place === undefined) places.set(folder, (place = recordIn(null, () => findPlace(folder))));
  return place;
}

function findPlace(folder: string): PackagePlace {
  for (let root = dirname(folder); root !== dirname(root); root = dirname(root)) {
    const path = relative(root, folder).replaceAll(sep, '/');
    const last = memberPatternsOf(root).findLast((pattern) => namesMember(pattern, path));
    if (last?.startsWith('!') === false) return { root, home: posix.join('/app', path) };
  }
  return { root: folder, home: '/app' };
}

/** The field `workspaces` in Yarn's long form, or pnpm's file. */
type Members = { readonly packages?: unknown } | null | undefined;

function memberPatternsOf(root: string): string[] {
  const pnpmFile = join(root, 'pnpm-workspace.yaml');
  try {
    const pnpm = isFile(pnpmFile)
      ? (parsers().parseYaml(readText(pnpmFile), { logLevel: 'error' }) as Members)
      : null;
    const members = pnpm?.packages ?? readJson(join(root, 'package.json'))?.['workspaces'];
    return [(members as Members)?.packages ?? members].flat().filter((each) => typeof each === 'string');
  } catch {
    // A manifest that cannot be read may belong to an unrelated project.
    return [];
  }
}

/** Whether a pattern names the directory, to include it or to exclude it. */
function namesMember(pattern: string, path: string): boolean {
  const glob = posix.normalize(pattern.replace(/^!/, '').replaceAll('\\', '/')).replaceAll(/^\/|\/$/g, '');
  return glob !== '' && parsers().matchesGlob(path, glob);
}
