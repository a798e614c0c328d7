/** Temporary directories with given files. */
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { onTestFinished } from 'vitest';

/** The text of each file, by path. An object is written as JSON. */
export type Files = Readonly<Record<string, string | object>>;

/** Creates a temporary directory with only these files. It is removed after the test. */
export function directoryWith(files: Files): string {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'detcd-project-')));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), typeof content === 'string' ? content : JSON.stringify(content));
  }
  return folder;
}
