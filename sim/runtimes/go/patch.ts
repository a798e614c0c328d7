/** Lets a service add hooks to the source of the program that it builds. Only the overlay has the changes. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { GoPackage, PackageChanges } from './linux_files.ts';

/** A named place in a program, such as a failpoint. Its patch defines the kinds. */
export interface Hook {
  readonly kind: string;
  readonly name: string;
}

/** Changes to the packages of a program. Its owner defines the builds of the kind `patched`. */
export interface GoPatch {
  /** JSON data that changes whenever the patch does. It is part of the key of a cached build. */
  readonly recipe: unknown;
  /** Whether to call `edit` for the package with this import path. */
  appliesTo(path: string): boolean;
  /** Receives a package's sources by file name. Returns the new and the changed files, and their hooks. */
  edit(
    name: string,
    sources: ReadonlyMap<string, string>,
    listed: GoPackage,
  ): { readonly files: ReadonlyMap<string, string>; readonly hooks: readonly Hook[] };
}

/** Returns the changes together with those of the patch, and the hooks that the program then has. */
export function applyPatch(
  all: readonly PackageChanges[],
  patch: GoPatch | undefined,
): { readonly changes: readonly PackageChanges[]; readonly hooks: readonly Hook[] } {
  const hooks: Hook[] = [];
  const changes = all.map((each): PackageChanges => {
    const { ImportPath, Name = '', Dir = '' } = each.package;
    if (patch?.appliesTo(ImportPath) !== true) return each;
    const kept = each.kept
      .filter((name) => name.endsWith('.go'))
      .map((name) => [name, readFileSync(join(Dir, name), 'utf8')] as const);
    const edited = patch.edit(Name, new Map([...kept, ...each.added]), each.package);
    hooks.push(...edited.hooks);
    return {
      ...each,
      kept: each.kept.filter((name) => !edited.files.has(name)),
      added: new Map([...each.added, ...edited.files]),
    };
  });
  return { changes, hooks };
}
