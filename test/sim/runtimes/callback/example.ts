import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { installIn } from '../../search/swarm/my_scenario.ts';

/**
 * Writes the store of docs/tutorials/write-a-protocol.md into a temporary project, with `added` inserted
 * after the first occurrence of `anchor`.
 */
export function exampleStore(anchor = '', added = ''): { readonly folder: string; readonly file: string } {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-system-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  installIn(folder);
  const file = join(folder, 'my-store.ts');
  const text = readFileSync(
    new URL('../../../../docs/tutorials/write-a-protocol.md', import.meta.url),
    'utf8',
  );
  writeFileSync(file, (/```ts\n\/\/ .*\n([^]*?)```/.exec(text)?.[1] ?? '').replace(anchor, anchor + added));
  return { folder, file };
}

/** Returns the files of docs/how-to/test-a-library.md, by their names. */
export function libraryGuide(): Record<string, string> {
  const text = readFileSync(new URL('../../../../docs/how-to/test-a-library.md', import.meta.url), 'utf8');
  return Object.fromEntries(
    text.matchAll(/```ts\n\/\/ (.*)\n([^]*?)```/g).map(([, name, code]) => [name, code]),
  );
}
