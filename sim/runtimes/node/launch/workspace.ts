/**
 * The place of a package on a machine. /app shows the package, or its whole workspace if it belongs to one of
 * npm, Yarn or pnpm:
 *
 *     shop/                /app                  the workspace
 *       packages/api/      /app/packages/api     the package, which is the working directory
 */
import { dirname, join, posix, relative, sep } from 'node:path';
import { BoundedMap } from '../../../base/bounded_map.ts';
import { cacheEntriesMax, hostFiles, recordIn } from '../../../host/inputs.ts';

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
    const last = memberPatternsOf(root).findLast((pattern) => matchesGlob(pattern.replace(/^!/, ''), path));
    if (last?.startsWith('!') === false) return { root, home: posix.join('/app', path) };
  }
  return { root: folder, home: '/app' };
}

function memberPatternsOf(root: string): string[] {
  const textOf = (name: string): string =>
    hostFiles.entry(join(root, name))?.isDirectory === false ? hostFiles.text(join(root, name)) : '';
  try {
    // The list ends at the next key. Its items are in block or in flow style.
    const [, list] = /^packages:([^]*?)(?=^\w|(?![^]))/m.exec(textOf('pnpm-workspace.yaml')) ?? [];
    if (list !== undefined) return list.replaceAll(/#.*/g, '').match(/(?:\{[^}]*\}|[^\s'",[\]{}])+/g) ?? [];
    const { workspaces } = JSON.parse(textOf('package.json') || '{}') as {
      workspaces?: { packages?: unknown };
    };
    return [workspaces?.packages ?? workspaces].flat().filter((each) => typeof each === 'string');
  } catch {
    // A manifest that cannot be read may belong to an unrelated project.
    return [];
  }
}

function matchesGlob(pattern: string, path: string): boolean {
  const sources: Record<string, string> = {
    '**/': '(?:.*/)?',
    '**': '.*',
    '*': '[^/]*',
    '{': '(?:',
    ',': '|',
    '}': ')',
  };
  const source = pattern
    .replaceAll(/^\.\/|\/$/g, '')
    .replaceAll(/\*\*\/?|[^\w/]/g, (token) => sources[token] ?? `\\${token}`);
  try {
    return new RegExp(`^(?:${source})$`).test(path);
  } catch {
    // An unbalanced brace, in a manifest that may belong to an unrelated project.
    return false;
  }
}
