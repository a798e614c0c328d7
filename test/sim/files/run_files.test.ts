import fs, { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { claimDirectory } from '../../../sim/files/run_files.ts';

it('reports a full disk at the first directory, and leaves no claim on it', () => {
  const runs = mkdtempSync(join(tmpdir(), 'detcd-runs-'));
  const write = vi.spyOn(fs, 'writeFileSync').mockImplementation(() => {
    throw Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' });
  });
  const restore = (): void => (write.mockRestore(), syncBuiltinESMExports());
  onTestFinished(() => (restore(), rmSync(runs, { recursive: true })));
  syncBuiltinESMExports();
  expect(() => claimDirectory(join(runs, 'a'), ['owner'])).toThrow('no space left on the disk');
  expect(readdirSync(runs, { recursive: true })).toEqual(['a']);
  restore();
  expect([claimDirectory(join(runs, 'a'), ['owner']), claimDirectory(join(runs, 'a'), ['other'])]).toEqual([
    join(runs, 'a'),
    join(runs, 'a.2'),
  ]);
});
