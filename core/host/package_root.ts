import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import thread from 'node:process';
import { fileURLToPath } from 'node:url';

/**
 * The directory that contains detcd's package.json, with a trailing slash. Use it to locate shipped files,
 * whether the code runs from its sources or bundled.
 */
export const packageRoot: URL = findPackageRoot(new URL('.', import.meta.url));

function findPackageRoot(folder: URL): URL {
  if (existsSync(new URL('package.json', folder))) return folder;
  const parent = new URL('..', folder);
  if (parent.href === folder.href) throw new Error(`no package.json above ${fileURLToPath(import.meta.url)}`);
  return findPackageRoot(parent);
}

/**
 * Returns the path of a file in one of detcd's optional packages, such as `@detcd/postgres/engine.json`. The
 * package may be installed in the current project or next to detcd. Returns undefined if it is in neither
 * place.
 */
export function resolveOptional(specifier: string): string | undefined {
  for (const from of [join(thread.cwd(), 'package.json'), import.meta.url]) {
    try {
      return createRequire(from).resolve(specifier);
    } catch {
      // It is not installed there.
    }
  }
  return undefined;
}
