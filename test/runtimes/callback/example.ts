import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { installIn } from '../../search/swarm/my_scenario.ts';

/** The store of docs/tutorials/write-a-protocol.md in a folder of a user's, for one test; `added` stands behind the first `behind`. */
export function exampleStore(behind = '', added = ''): { readonly folder: string; readonly file: string } {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-system-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  installIn(folder);
  const file = join(folder, 'my-store.ts');
  const text = readFileSync(new URL('../../../docs/tutorials/write-a-protocol.md', import.meta.url), 'utf8');
  writeFileSync(file, (/```ts\n\/\/ .*\n([^]*?)```/.exec(text)?.[1] ?? '').replace(behind, behind + added));
  return { folder, file };
}
