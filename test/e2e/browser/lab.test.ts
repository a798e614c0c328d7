import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createLab, solutionFile } from '../../../cli/lab/folder.ts';
import { scenarioFileOf } from '../../../scenarios/lab/stages.ts';
import { referenceSource } from '../../scenarios/lab/reference.ts';
import { root } from '../../tidy/sources.ts';
import { describePage } from './viewer_fixture.ts';

describePage('a stage of the lab', (stage) => {
  it('runs live in the viewer', async () => {
    const cwd = mkdtempSync(join(tmpdir(), 'detcd-lab-view-'));
    createLab(cwd);
    writeFileSync(join(cwd, solutionFile), referenceSource);
    const args = [join(root, 'cli/detcd.mjs'), 'view', scenarioFileOf('snapshots')];
    const server = spawn(process.execPath, args, { cwd });
    onTestFinished(() => {
      server.kill();
      rmSync(cwd, { recursive: true });
    });
    const output = String(await Promise.race([once(server.stdout, 'data'), once(server, 'close')]));
    const { page, errors } = await stage.browser.open(/http\S+/.exec(output)?.[0] ?? '', {
      reducedMotion: 'reduce',
    });
    // The run opens paused, possibly during an election.
    await page.getByRole('button', { name: /^Play/ }).click();
    await page.locator('.ring-machines [aria-label*=": leader term"]').first().waitFor();
    expect(errors).toEqual([]);
    await page.close();
  });
});
