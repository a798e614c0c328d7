/** The docs and the install commands, as `detcd view` serves them. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { root } from '../../tidy/sources.ts';
import { axeViolations } from './axe.ts';
import { describePage } from './viewer_fixture.ts';

const laptop = { width: 1366, height: 768 };
const phone = { width: 390, height: 844 };

describePage('the docs under detcd view', (stage) => {
  let home = '';

  beforeAll(async () => {
    const server = spawn(process.execPath, [join(root, 'cli/detcd.mjs'), 'view', '--home', '--no-open']);
    home = /http\S+/.exec(String(await once(server.stdout, 'data')))?.[0] ?? '';
    return () => void server.kill();
  });

  it("start at a page whose commands download this server's tarball", async () => {
    const { page } = await stage.browser.open(home, { reducedMotion: 'reduce' });
    expect(await page.locator('.home-install pre').innerText()).toMatch(
      new RegExp(`^npm pack ${home}(detcd-\\S+\\.tgz)\\nnpm install --save-dev \\./\\1$`),
    );
    expect(await page.locator('.home-bar a[href="docs/index.html"]').count()).toBe(1);
    await page.close();
  });

  it.each([
    ['docs/index.html?theme=light', laptop],
    ['docs/index.html?theme=dark', phone],
    ['docs/tutorials/write-a-protocol.html?theme=dark', laptop],
    ['docs/tutorials/write-a-protocol.html?theme=light', phone],
    ['docs/api/simTest.html?theme=light', phone],
  ])('are accessible, fit the window and load nothing from elsewhere: %s', async (path, size) => {
    const { page, errors, requests } = await stage.browser.open(home + path);
    await page.setViewportSize(size);
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(size.width);
    expect(await axeViolations(page)).toEqual([]);
    expect([...errors, ...requests.filter((url) => !url.startsWith(home))]).toEqual([]);
    await page.close();
  });

  it('are searched by keyboard', async () => {
    const { page, errors } = await stage.browser.open(`${home}docs/api/commands.html`);
    await page.keyboard.press('Control+k');
    await page.keyboard.type('lost update');
    await page.locator('.hits li:first-child mark', { hasText: 'update' }).first().waitFor();
    expect(await axeViolations(page)).toEqual([]);
    const first = await page.locator('.hits a').first().getAttribute('href');
    for (const key of ['ArrowDown', 'ArrowDown', 'ArrowUp', 'Enter']) await page.keyboard.press(key);
    await page.waitForURL(new URL(first ?? '', `${home}docs/api/`).href);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('have their navigation in a menu on a phone', async () => {
    const { page } = await stage.browser.open(`${home}docs/how-to/install.html`);
    await page.setViewportSize(phone);
    await page.getByRole('button', { name: 'Menu' }).click();
    expect(await axeViolations(page, ['target-size', 'color-contrast'])).toEqual([]);
    await page.getByRole('link', { name: 'Run many seeds' }).click();
    await page.waitForURL(/swarm\.html/);
    await page.close();
  });
});
