import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { describePage } from './page_stage.ts';

const small = { events: 12_000, seed: 7 };

describePage('playing a run', (stage) => {
  async function open(address = ''): ReturnType<typeof stage.browser.open> {
    stage.files.trace('small.detcd', small);
    const opened = await stage.browser.open(address || `${stage.home}#trace=traces/small.detcd`);
    await opened.page.waitForSelector('.transport');
    return opened;
  }

  /** Where the playhead is across the lanes, in pixels; -1 while nothing plays. */
  const playhead = (page: Page): Promise<number> =>
    page.evaluate(`Number(document.querySelector('line.playhead')?.getAttribute('x1') ?? -1)`);
  const goesOn = async (page: Page): Promise<void> => {
    const before = await playhead(page);
    expect(before).toBeGreaterThanOrEqual(0);
    await page.waitForFunction(
      `Number(document.querySelector('line.playhead')?.getAttribute('x1') ?? -1) > ${before}`,
    );
  };

  it('begins and rests by button and by key, the inspector with it', async () => {
    const { page, errors } = await open();
    await page.getByRole('button', { name: 'Play (Space)' }).click();
    await page.waitForSelector('line.playhead', { state: 'attached' });
    await goesOn(page);
    await page.waitForSelector('.inspector.has-selection');
    await page.locator('.stage').focus();
    await page.keyboard.press('Space');
    await page.getByRole('button', { name: 'Play (Space)' }).waitFor();
    expect(await playhead(page)).toBe(-1);
    const sentence = await page.locator('.inspector .sentence').textContent();
    expect(await page.locator('.live').textContent()).toContain(sentence);
    await page.getByRole('button', { name: 'Next event (.)' }).click();
    expect(await page.locator('.inspector .sentence').textContent()).not.toBe(sentence);
    await page.getByRole('button', { name: 'Event before (,)' }).click();
    expect(await page.locator('.inspector .sentence').textContent()).toBe(sentence);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('rests when somebody looks at another event', async () => {
    const { page } = await open();
    await page.keyboard.press('Space');
    await page.waitForSelector('line.playhead', { state: 'attached' });
    await page.keyboard.press('e');
    await page.getByRole('button', { name: 'Play (Space)' }).waitFor();
    expect(await page.locator('.inspector .kind').textContent()).toBe('role');
    await page.close();
  });

  it('stops where a promise broke, and at the end', async () => {
    const { page } = await open();
    await page.getByLabel('Speed').selectOption('fast');
    const play = page.getByRole('button', { name: 'Play (Space)' });
    await play.click();
    await play.waitFor();
    expect(await page.locator('.live').textContent()).toMatch(
      /^Stopped, for history\/linearizability broke: /,
    );
    expect(await page.locator('.inspector .illegal').count()).toBe(1);
    await play.click();
    await play.waitFor();
    expect(await page.locator('.live').textContent()).toBe('The end of the run');
    await page.close();
  });

  it('goes on in steps for those who asked for less motion, in the page that is one file, too', async () => {
    const { page, errors } = await stage.browser.open(stage.files.standalone('run.html', small), {
      reducedMotion: 'reduce',
    });
    await page.waitForSelector('.transport');
    await page.keyboard.press('Space');
    await page.waitForSelector('line.playhead', { state: 'attached' });
    await page.evaluate(`window.places = new Set();
      new MutationObserver(() => places.add(document.querySelector('line.playhead')?.getAttribute('x1')))
        .observe(document.querySelector('svg.overlay'), { subtree: true, attributes: true })`);
    await goesOn(page);
    await page.waitForTimeout(1200);
    expect(await page.evaluate('places.size')).toBeLessThanOrEqual(5);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('shows messages on their way when one looks near enough', async () => {
    const { page } = await open(`${stage.home}#trace=traces/small.detcd&from=2000000000&to=2020000000`);
    await page.keyboard.press('Space');
    await page.waitForSelector('circle.on-its-way', { state: 'attached' });
    await page.close();
  });

  it('leads into the inspector and out of it by keyboard', async () => {
    const { page } = await open();
    await page.locator('.stage').focus();
    await page.keyboard.press('e');
    await page.keyboard.press('Enter');
    expect(await page.evaluate('document.activeElement.className')).toMatch(/^inspector/);
    // There the keys that scroll scroll.
    const sentence = await page.locator('.inspector .sentence').textContent();
    await page.keyboard.press('ArrowDown');
    expect(await page.locator('.inspector .sentence').textContent()).toBe(sentence);
    await page.keyboard.press('Escape');
    expect(await page.evaluate('document.activeElement.className')).toBe('stage');
    expect(await page.locator('.inspector.has-selection').count()).toBe(1);
    await page.keyboard.press('Escape');
    expect(await page.locator('.inspector.has-selection').count()).toBe(0);
    await page.close();
  });
});
