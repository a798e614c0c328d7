import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { generate } from 'lean-qr/nano';
import { GifReader } from 'omggif';
import type { Page } from 'playwright-core';
import { PNG } from 'pngjs';
import { expect, it } from 'vitest';
import { accessProblems } from './access.ts';
import { axeViolations } from './axe.ts';
import { useTool } from './browser.ts';
import { describePage } from './viewer_fixture.ts';
import { testMsMax } from '../../support/timeouts.ts';

const still = { reducedMotion: 'reduce' } as const;

const machines = (page: Page): Promise<string[]> =>
  page
    .locator('.ring-machines circle')
    .evaluateAll((all) => all.map((each) => each.getAttribute('aria-label')));

async function saved(page: Page, kind: string): Promise<Buffer> {
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('button', { name: `Save as ${kind}` }).click(),
  ]);
  return readFileSync(await download.path());
}

/** Returns the fraction of colour channels that differ visibly. */
function unlike(one: Uint8Array, other: Uint8Array): number {
  return one.filter((channel, at) => Math.abs(channel - (other[at] as number)) > 64).length / one.length;
}

describePage('teaching features', (stage) => {
  it('presentation mode persists across lessons, with separate speaker notes', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#lesson=majority&step=3`, still);
    const size = (): Promise<number> =>
      page.evaluate(`parseFloat(getComputedStyle(document.querySelector('.lesson')).fontSize)`);
    await page.waitForSelector('.choice:enabled');
    const usual = await size();
    await page.getByRole('button', { name: /^Present/ }).click();
    await page.waitForFunction('document.fullscreenElement !== null');
    expect(await size()).toBeGreaterThan(usual);
    expect([...(await accessProblems(page)), ...(await axeViolations(page))]).toEqual([]);
    const box = (selector: string): string => `document.querySelector('${selector}').getBoundingClientRect()`;
    expect(await page.evaluate(`${box('.lesson h2')}.top - ${box('.lesson-notes')}.bottom`)).toBeGreaterThan(
      2,
    );
    const [notes] = await Promise.all([
      page.waitForEvent('popup'),
      page.getByRole('button', { name: /^Speaker notes/ }).click(),
    ]);
    expect(await notes.locator('mark').textContent()).toMatch(/^[ABC]: All are 3$/);
    expect(await page.locator('.lesson-answer').count()).toBe(0);
    await notes.keyboard.press('PageDown');
    await page.waitForSelector('.lesson-answer');
    await page.locator('.ring-go').focus();
    await page.keyboard.press('PageDown');
    await page.waitForSelector('.lesson-home');
    await page.keyboard.press('PageDown');
    await notes.getByRole('heading', { name: '1 of 3: Two changes at once' }).waitFor();
    await page.waitForSelector('.ring-logs rect');
    expect(await page.locator('.buttons').isVisible()).toBe(false);
    await page.keyboard.press('Escape');
    await page.waitForSelector('.buttons');
    expect(errors).toEqual([]);
    await notes.close();
    await page.close();
  });

  it('a link and its QR code open the exact moment, confirm copying, and work embedded', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#scenario=lesson-election&seed=1`, still);
    await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
    // Record the "Link copied" notice with a MutationObserver, because on a slow machine it may vanish before
    // the test checks for it.
    await page.evaluate(`new MutationObserver(() => { window.wasSeen ||= document.querySelector('.copied')?.checkVisibility(); })
      .observe(document.body, { childList: true, subtree: true })`);
    await useTool(page, /^Copy a link/);
    await page.waitForFunction('window.wasSeen');
    await page.keyboard.press('s');
    await page.waitForSelector('.ring-view:not([aria-busy])');
    await page.locator('.ring-bar input').fill('3456');
    const there = await machines(page);
    expect(there.join()).toContain('down');
    await page.getByRole('button', { name: /^Share/ }).click();
    await page.getByRole('button', { name: 'Copy the link' }).click();
    await page.getByText('\u2713 Copied').waitFor();
    const link = await page.evaluate<string>('navigator.clipboard.readText()');
    // A phone could not open a loopback address, so there is advice instead of a QR code.
    expect(await page.locator('.share-links').innerText()).toContain('detcd view --host');
    expect(await page.locator('.share-links svg').count()).toBe(0);
    const frame = await page.getByRole('textbox', { name: /^Frame/ }).inputValue();
    expect(frame.replaceAll('&amp;', '&')).toContain(`src="${link}&embed"`);
    await page.goto(link.replace('127.0.0.1', 'classroom.test'));
    await page.getByRole('button', { name: /^Share/ }).click();
    const shared = await page.getByRole('textbox', { name: 'Link', exact: true }).inputValue();
    expect(shared).toContain('//classroom.test:');
    const code = generate(shared);
    const path = (await page.locator('.share-links path').getAttribute('d')) ?? '';
    const squares = Array.from(
      { length: code.size ** 2 },
      (_, at) => [at % code.size, Math.floor(at / code.size)] as const,
    );
    expect(squares.filter(([x, y]) => code.get(x, y) !== path.includes(`M${x} ${y}h`))).toEqual([]);
    expect([...(await accessProblems(page)), ...(await axeViolations(page))]).toEqual([]);
    await page.goto('about:blank');
    await page.goto(`${link}&embed`);
    await page.waitForSelector('detcd-run .ring-machines circle');
    expect([await machines(page), await page.locator('.figure-bar b').textContent()]).toEqual([
      there,
      '3.456 s',
    ]);
    expect(await page.locator('button:visible, a:visible').allTextContents()).toEqual(['Play']);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('an embedded beginner lesson shows no logs on its stage', async () => {
    const { page } = await stage.browser.open(`${stage.home}#lesson=leader&embed`, still);
    await page.locator('.ring-news', { hasText: 'becomes leader' }).waitFor();
    expect(await page.locator('.ring-logs rect').count()).toBe(0);
    await page.close();
  });

  it('the clip of a live run defaults to the preceding seconds', async () => {
    const { page } = await stage.browser.open(`${stage.home}#live=on&members=3`);
    await page.waitForFunction(`document.querySelector('.ring-bar input')?.valueAsNumber > 1000`);
    await page.getByRole('button', { name: /^Share/ }).click();
    const second = async (name: string): Promise<number> => Number(await page.getByLabel(name).inputValue());
    expect((await second('to second')) - (await second('Clip from second'))).toBeGreaterThan(0.9);
    await page.close();
  });

  it('exports a moment as SVG and PNG, and a clip as a GIF that ends with the same picture', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#lesson=leader&shown&theme=dark`, still);
    await page.getByRole('button', { name: /^Share/ }).click();
    expect(await page.getByRole('textbox', { name: 'Link' }).inputValue()).toMatch(
      /#lesson=leader.*&t=\d+&shown&stage$/,
    );
    expect((await saved(page, 'SVG')).toString()).toMatch(/^<svg xmlns=.*>n2 becomes leader<.*>follower</s);
    const png = PNG.sync.read(await saved(page, 'PNG'));
    const from = page.getByRole('spinbutton', { name: /from second/ });
    await from.fill('9');
    await page.getByRole('button', { name: 'Save as GIF' }).click();
    await page.getByText(/^Not saved: a clip must start before it ends/).waitFor();
    await from.fill('1.7');
    const gif = new GifReader(await saved(page, 'GIF'));
    expect([gif.width, png.width]).toEqual([880, 1760]);
    expect(gif.numFrames()).toBeGreaterThan(4);
    expect(gif.frameInfo(1).width).toBeLessThan(gif.width);
    const pixels = new Uint8Array(4 * gif.width * gif.height);
    const halved = pixels.map((_, at) => {
      const [x, y] = [(at >> 2) % gif.width, Math.floor((at >> 2) / gif.width)];
      return png.data[4 * (2 * y * png.width + 2 * x) + (at & 3)] as number;
    });
    gif.decodeAndBlitFrameRGBA(0, pixels);
    const atFirst = unlike(pixels, halved);
    for (let frame = 1; frame < gif.numFrames(); frame++) gif.decodeAndBlitFrameRGBA(frame, pixels);
    expect(unlike(pixels, halved)).toBeLessThan(Math.min(0.005, atFirst / 2));
    expect(errors).toEqual([]);
    await page.close();
  });

  it('records the clip of the documents, which ends with a new leader', async () => {
    const [fromMs, toMs] = [2500, 5400];
    const link = `scenario=lesson-leader&members=5&seed=1&durationMs=7000&stage&t=${toMs * 1e6}`;
    const { page } = await stage.browser.open(`${stage.home}?theme=light#${link}`, still);
    page.setDefaultTimeout(testMsMax);
    await page.waitForSelector('.ring-view:not([aria-busy]) .ring-machines circle');
    expect(await machines(page)).toEqual(
      expect.arrayContaining([expect.stringContaining('down'), expect.stringContaining('leader')]),
    );
    if (process.env['DETCD_UPDATE'] === '1') {
      await page.getByRole('button', { name: /^Share/ }).click();
      await page.getByRole('spinbutton', { name: /from second/ }).fill(String(fromMs / 1000));
      await page.getByRole('spinbutton', { name: /to second/ }).fill(String(toMs / 1000));
      writeFileSync(new URL('../../../docs/stage.gif', import.meta.url), await saved(page, 'GIF'));
    }
    await page.close();
  });

  it('the offline file has the lessons and the simulator, and makes no requests', async () => {
    const { page, errors, requests } = await stage.browser.open(`${stage.home}#lessons`, still);
    // Serve the worker as `detcd view FILE` does.
    await page.route('**/run_worker-*', async (route) => {
      await route.fulfill({ body: `import '/with_own.js';${await (await route.fetch()).text()}` });
    });
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('button', { name: 'Save all as one file' }).click(),
    ]);
    const path = join(stage.files.folder, download.suggestedFilename());
    await download.saveAs(path);
    requests.length = 0;
    const { href } = pathToFileURL(path);
    await page.goto(`${href}#lesson=agree&shown`);
    expect(await page.locator('.lesson-check').textContent()).toContain('Checked in this run');
    await page.goto(`${href}#live=on`);
    await page.waitForSelector('.ring-machines [aria-label*="leader"]');
    expect(requests.filter((address) => !address.startsWith(href) && !/^(blob|data):/.test(address))).toEqual(
      [],
    );
    expect(errors).toEqual([]);
    await page.close();
  });
});
