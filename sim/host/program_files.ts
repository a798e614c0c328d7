import { posix } from 'node:path';
import { UsageError } from '../base/usage_error.ts';
import type { ProcessHost } from '../run/machines/process.ts';
import { FileError } from '../world/disk/inodes.ts';

/** Puts the `files` of `api` on a machine's disk, relative to `home`. Throws UsageError on a conflict. */
export function writeFiles(
  api: string,
  { files }: ProcessHost,
  contents: Readonly<Record<string, string>>,
  home = '/app',
): void {
  for (const [name, text] of Object.entries(contents)) {
    try {
      files.install(posix.resolve(home, name), new TextEncoder().encode(text));
    } catch (error) {
      if (!(error instanceof FileError)) throw error;
      throw new UsageError(
        `${api}(): \`files\` has "${name}", but one path cannot be both a file and a directory.`,
      );
    }
  }
}
