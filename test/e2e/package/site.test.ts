import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { chromium } from 'playwright-core';
import { expect, it, onTestFinished } from 'vitest';
import { headersOf } from '../../../cli/shared/viewer_files.ts';
import { chromiumPath, missingBrowser } from '../browser/chromium.ts';
import { hasOracle } from '../../support/oracle.ts';
import { root } from '../../tidy/sources.ts';
import { sh } from './installed.ts';

const hasChromium = hasOracle('Chromium', missingBrowser === null, 'install it to test the site');

it.runIf(hasChromium)(
  'the site works under a base path, with search, API reference, viewer and tarball',
  async () => {
    expect(await sh('npm run site', root)).toMatchObject({ code: 0 });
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
    const install = await page.locator('.home-install pre').innerText();
    const tarball = /^npm install --save-dev (http:\S+\/detcd\/detcd-\S+\.tgz)$/.exec(install)?.[1] ?? '';
    expect((await (await page.request.get(tarball)).body()).length).toBeGreaterThan(1_000_000);
    await page.getByRole('link', { name: 'Docs' }).click();
    await page.getByRole('button', { name: 'Search' }).click();
    for (const query of ['lost update', 'shrink', 'workload', 'nemesis', 'replay']) {
      await page.getByRole('searchbox').fill(query);
      await page
        .locator('.hits mark', { hasText: query.slice(0, 4) })
        .first()
        .waitFor();
      expect(await page.locator('.hits a').first().getAttribute('href'), query).not.toMatch(/api\/detcd/);
    }
    await page.getByRole('searchbox').fill('ShrunkRun');
    await page.locator('.hits a[href$="api/detcd.html#shrunkrun"]').first().click();
    await page.getByText('The remaining faults and requests').first().waitFor();
    await page.getByRole('link', { name: 'Lessons', exact: true }).first().click();
    await page.locator('a[href*="#lesson="]').first().waitFor();
  },
);
