/**
 * Keeps Go from writing to a user's workspace. Every Go command adds missing checksums to the go.work.sum
 * next to go.work, and fails if an overlay has replaced that file and it is incomplete. So packages are
 * listed in a copy of go.work, which completes the copy's checksums. The compiler gets those through the
 * overlay. It must use the real go.work, because the module records the paths of replacements relative to
 * that file.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { runGo } from './toolchain.ts';

interface ModuleVersion {
  readonly Path: string;
  readonly Version?: string;
}

/** The output of `go work edit -json`. */
interface WorkFile {
  readonly Go?: string;
  readonly Toolchain?: string;
  readonly Use?: readonly { readonly DiskPath: string }[] | null;
  readonly Replace?: readonly { readonly Old: ModuleVersion; readonly New: ModuleVersion }[] | null;
}

/** Returns the path of the go.work that applies in a directory, or null. */
export function findWorkspace(directory: string): string | null {
  const path = runGo(['env', 'GOWORK'], directory, {}).trim();
  return path === '' || path === 'off' ? null : path;
}

/**
 * Copies a go.work and its checksums to `scratch`, and returns the copy's path. Returns null for a vendored
 * workspace, which needs no checksums.
 */
export function copyWorkspace(path: string, scratch: string): string | null {
  const folder = dirname(path);
  if (textOf(join(folder, 'vendor/modules.txt')).startsWith('## workspace')) return null;
  const { Go, Toolchain, Use, Replace } = JSON.parse(
    runGo(['work', 'edit', '-json', path], folder),
  ) as WorkFile;
  const absolute = (directory: string): string => JSON.stringify(resolve(folder, directory));
  const lines = [
    ...(Go === undefined ? [] : [`go ${Go}`]),
    ...(Toolchain === undefined ? [] : [`toolchain ${Toolchain}`]),
    ...(Use ?? []).map(({ DiskPath }) => `use ${absolute(DiskPath)}`),
    ...(Replace ?? []).map(({ Old, New }) => {
      const target = New.Version === undefined ? absolute(New.Path) : `${New.Path} ${New.Version}`;
      return `replace ${Old.Path} ${Old.Version ?? ''} => ${target}`;
    }),
  ];
  const copy = join(scratch, 'go.work');
  writeFileSync(copy, `${lines.join('\n')}\n`);
  writeFileSync(`${copy}.sum`, textOf(`${path}.sum`));
  return copy;
}

const textOf = (path: string): string => (existsSync(path) ? readFileSync(path, 'utf8') : '');
