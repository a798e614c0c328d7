import { beforeAll, expect, it } from 'vitest';
import { drawn } from './browser.ts';
import { describePage } from './viewer_fixture.ts';

describePage('comparing two runs', (stage) => {
  beforeAll(() => {
    stage.files.trace('a.detcd', { events: 6000, seed: 7 });
    stage.files.trace('b.detcd', { events: 6000, seed: 8 });
  });

  it('shows where they diverge, keeps both on one time axis, and closes', async () => {
    const { page, errors } = await stage.browser.open(
      `${stage.home}#trace=traces/a.detcd&cmp=traces/b.detcd`,
    );
    await page.waitForSelector('.difference-text');
    await page.waitForFunction(
      `document.querySelectorAll('svg.axis')[1]?.querySelector('.tick') instanceof Element`,
    );
    await drawn(page);
    expect(await page.locator('.difference-text').textContent()).toMatch(
      /Equal up to event \d.*this run.*s: .*the other.*s: .*by lane.*n1 from/s,
    );
    const ticks = async (at: number): Promise<string[]> =>
      page.locator('svg.axis').nth(at).locator('.tick text').allTextContents();
    expect(await ticks(1)).toEqual(await ticks(0));
    await page.mouse.move(700, 300);
    await page.mouse.wheel(0, 400);
    await drawn(page);
    expect(await ticks(1)).toEqual(await ticks(0));
    expect(await page.locator('.inspector.has-selection').count()).toBe(2);
    await page.keyboard.press('d');
    expect(await page.locator('svg.axis').count()).toBe(1);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('fits both timelines and the difference on a small screen', async () => {
    const { page, errors } = await stage.browser.open(
      `${stage.home}#trace=traces/a.detcd&cmp=traces/b.detcd`,
    );
    await page.setViewportSize({ width: 390, height: 800 });
    await page.waitForSelector('.difference-text');
    await drawn(page);
    const size = async (part: string, at = 0): Promise<{ width: number; height: number }> =>
      (await page.locator(part).nth(at).boundingBox()) ?? { width: 0, height: 0 };
    expect((await size('canvas.lanes')).height).toBeGreaterThan(150);
    expect((await size('canvas.lanes', 1)).height).toBeGreaterThan(150);
    expect((await size('.difference-text dd')).width).toBeGreaterThan(200);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('opens the second run from a file, and reports equal runs', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#trace=traces/a.detcd`);
    await page.waitForSelector('.run');
    await page.setInputFiles('.compare-file', stage.files.write('not.detcd', 'no trace'));
    await page.waitForFunction(
      `document.querySelector('.difference')?.textContent.includes('not.detcd: not a')`,
    );
    await page.setInputFiles('.compare-file', stage.files.trace('again.detcd', { events: 6000, seed: 7 }));
    await page.waitForFunction(
      `document.querySelector('.difference-text')?.textContent.includes('are equal')`,
    );
    expect(errors).toEqual([]);
    await page.close();
  });
});
