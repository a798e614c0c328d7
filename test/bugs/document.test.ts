import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { env } from 'node:process';
import { expect, it } from 'vitest';
import { bugsDocument } from './document.ts';
import { root } from '../tidy/sources.ts';

it('docs/reference/known-bugs.md matches the registry, the scripts and the last hunt (DETCD_UPDATE=1 regenerates it)', () => {
  const path = join(root, 'docs', 'reference', 'known-bugs.md');
  const text = bugsDocument();
  if (env['DETCD_UPDATE'] === '1') writeFileSync(path, text);
  expect(existsSync(path) ? readFileSync(path, 'utf8') : '').toBe(text);
});
