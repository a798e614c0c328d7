import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { chromium } from 'playwright-core';
import { expect, it, onTestFinished } from 'vitest';
import { headersOf } from '../../cli/shared/viewer_files.ts';
import { chromiumPath, missingBrowser } from '../browser/chromium.ts';
import { hasOracle } from '../oracle.ts';
import { root } from '../tidy/sources.ts';
import { sh } from './installed.ts';

const hasChromium = hasOracle('Chromium', missingBrowser === null, 'install it to test the site');

it.runIf(hasChromium)(
  'the site works under a base path, with search, API reference, viewer and tarball',
  async () => {
    expect(await sh('npm run site -- --base /detcd/', root)).toMatchObject({ code: 0 });
    const server = createServer(({ url = '' }, response) => {
      const path = url.replace(/\/$/, '/index.html');
      readFile(join(root, 'dist', path.replace(/^\/detcd\//, 'site/'))).then(
        (body) => response.writeHead(200, headersOf(path)).end(body),
        () => response.writeHead(404).end(),
      );
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const browser = await chromium.launch({ executablePath: chromiumPath });
    onTestFinished(() => browser.close().then(() => server.close().closeAllConnections()));
    const page = await browser.newPage({
      baseURL: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    });
    await page.emulateMedia({ reducedMotion: 'reduce' });
    await page.goto('/detcd/');
    expect(await page.locator('.home-install pre').innerText()).toMatch(/ http:\S+\/detcd\/detcd-\S+\.tgz$/);
    await page.getByRole('link', { name: 'Docs' }).click();
    await page.waitForLoadState('networkidle');
    await page.getByRole('button', { name: 'Search' }).click();
    await page.locator('#localsearch-input').fill('ShrunkRun');
    await page.locator('.result[href*="reference/detcd.html#shrunkrun"]').first().click();
    await page.getByText('The remaining faults and requests').first().waitFor();
    const download = await page.getByRole('link', { name: 'Download' }).first().getAttribute('href');
    expect((await (await page.request.get(download ?? '')).body()).length).toBeGreaterThan(1_000_000);
    await page.getByRole('link', { name: 'Lessons', exact: true }).first().click();
    await page.locator('a[href*="#lesson="]').first().waitFor();
  },
);
