/** Names the user's source files in a way that is the same on every host and from every working directory. */
import { readFileSync } from 'node:fs';
import { isAbsolute, join, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { setSourceFiles } from '../run/world/location.ts';
import type { SourceFile } from '../trace/violation.ts';
import { packageOf } from './mounts.ts';
import { recordIn } from './inputs.ts';
import { decodeText } from './text_file.ts';

const named = new Map<string, SourceFile>();

/** Makes the source locations of this thread relative to the nearest package.json above each file. */
export function useProjectPaths(): void {
  setSourceFiles(nameProjectFile, readProjectFile);
}

/** Names the file at a path or URL, so that `readProjectFile` finds it. */
export function nameProjectFile(path: string): SourceFile {
  const file = named.get(path) ?? nameFile(path.startsWith('file:') ? fileURLToPath(path) : path);
  named.delete(path);
  named.set(path, file);
  return file;
}

/** Returns the paths that this thread has named, oldest first, for another thread that reads the files. */
export const namedPaths = (): string[] => [...named.keys()];

/** Returns the path of a file that a source location of this thread has named, or undefined. */
export function pathOfProjectFile({ file, package: name }: SourceFile): string | undefined {
  const paths = [...named].filter(([, each]) => each.file === file && each.package === name);
  // Unnamed packages may have files of the same name. The newest is the one that is running.
  const [path] = paths.at(-1) ?? [];
  return path?.startsWith('file:') === true ? fileURLToPath(path) : path;
}

/** Returns the text of a file that a source location of this thread has named, or undefined. */
export function readProjectFile(file: SourceFile): string | undefined {
  const path = pathOfProjectFile(file);
  try {
    return path === undefined ? undefined : readFileSync(path, 'utf8');
  } catch {
    return undefined;
  }
}

function nameFile(path: string): SourceFile {
  // A name that is not an absolute path, such as that of a `vm` script, belongs to no package.
  if (!isAbsolute(path)) return { file: path.replace(/.*[\\/]/, '') };
  // Only the first run to name a file gets here, and equal runs must have equal inputs.
  const folder = recordIn(null, () => packageOf(path));
  const name = packageName(folder);
  return { file: relative(folder, path).replaceAll(sep, '/'), ...(name !== undefined && { package: name }) };
}

function packageName(folder: string): string | undefined {
  try {
    const path = join(folder, 'package.json');
    const { name } = JSON.parse(decodeText(readFileSync(path), path)) as { name?: unknown };
    return typeof name === 'string' && name !== '' ? name : undefined;
  } catch {
    // A missing or malformed manifest must not hide the failure that is being reported.
    return undefined;
  }
}
