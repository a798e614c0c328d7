import { execFileSync } from 'node:child_process';
import { cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../tidy/sources.ts';

/** Copies the files that a clone would have, including uncommitted changes, to `directory`. */
export function copyClone(directory: string): void {
  const listed = ['ls-files', '--cached', '--others', '--exclude-standard'];
  for (const file of execFileSync('git', listed, { cwd: root, encoding: 'utf8' }).trim().split('\n'))
    // git also lists a deleted file until its deletion is staged.
    if (existsSync(join(root, file))) cpSync(join(root, file), join(directory, file));
}
