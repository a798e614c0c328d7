import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { describePage } from './viewer_fixture.ts';

const small = { events: 12_000, seed: 7 };

describePage('playing a run', (stage) => {
  async function open(address = ''): ReturnType<typeof stage.browser.open> {
    stage.files.trace('small.detcd', small);
    const opened = await stage.browser.open(address || `${stage.home}#trace=traces/small.detcd`);
    await opened.page.waitForSelector('.transport');
    return opened;
  }

  /** Returns the playhead's x in pixels, or -1 if playback is stopped. */
  const playhead = (page: Page): Promise<number> =>
    page.evaluate(`Number(document.querySelector('line.playhead')?.getAttribute('x1') ?? -1)`);
  const expectPlaying = async (page: Page): Promise<void> => {
    const before = await playhead(page);
    expect(before).toBeGreaterThanOrEqual(0);
    await page.waitForFunction(
      `Number(document.querySelector('line.playhead')?.getAttribute('x1') ?? -1) > ${before}`,
    );
  };

  it('starts and pauses by button and by key, and updates the inspector', async () => {
    const { page, errors } = await open();
    await page.getByRole('button', { name: 'Play (Space)' }).click();
    await page.waitForSelector('line.playhead', { state: 'attached' });
    await expectPlaying(page);
    await page.waitForSelector('.inspector.has-selection');
    await page.locator('.stage').focus();
    await page.keyboard.press('Space');
    await page.getByRole('button', { name: 'Play (Space)' }).waitFor();
    expect(await playhead(page)).toBe(-1);
    const description = await page.locator('.inspector .event-description').textContent();
    expect(await page.locator('.live').textContent()).toContain(description);
    await page.getByRole('button', { name: 'Next event (.)' }).click();
    expect(await page.locator('.inspector .event-description').textContent()).not.toBe(description);
    await page.getByRole('button', { name: `Previous event (,)` }).click();
    expect(await page.locator('.inspector .event-description').textContent()).toBe(description);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('pauses when the user selects another event', async () => {
    const { page } = await open();
    await page.keyboard.press('Space');
    await page.waitForSelector('line.playhead', { state: 'attached' });
    await page.keyboard.press('e');
    await page.getByRole('button', { name: 'Play (Space)' }).waitFor();
    expect(await page.locator('.inspector .kind').textContent()).toBe('role');
    await page.close();
  });

  it('stops at a violation, and at the end', async () => {
    const { page } = await open();
    await page.getByLabel('Speed').selectOption('fast');
    const play = page.getByRole('button', { name: 'Play (Space)' });
    await play.click();
    await play.waitFor();
    expect(await page.locator('.live').textContent()).toMatch(
      /^Stopped at a violation of history\/linearizability: /,
    );
    expect(await page.locator('.inspector .illegal').count()).toBe(1);
    await play.click();
    await play.waitFor();
    expect(await page.locator('.live').textContent()).toBe('The end of the run');
    await page.close();
  });

  it('advances in steps if the user prefers reduced motion, also in the standalone viewer', async () => {
    const { page, errors } = await stage.browser.open(stage.files.standalone('run.html', small), {
      reducedMotion: 'reduce',
    });
    await page.waitForSelector('.transport');
    await page.keyboard.press('Space');
    await page.waitForSelector('line.playhead', { state: 'attached' });
    await page.evaluate(`window.places = new Set();
      window.sinceMs = performance.now();
      new MutationObserver(() => places.add(document.querySelector('line.playhead')?.getAttribute('x1')))
        .observe(document.querySelector('svg.overlay'), { subtree: true, attributes: true })`);
    await expectPlaying(page);
    await page.waitForTimeout(1200);
    // A busy machine oversleeps, so the limit follows from the time that has passed: a step every 500 ms.
    const [places, passedMs] = await page.evaluate<[number, number]>(
      '[places.size, performance.now() - sinceMs]',
    );
    expect(places).toBeLessThanOrEqual(2 + passedMs / 500);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('shows messages in flight when zoomed in', async () => {
    const { page } = await open(`${stage.home}#trace=traces/small.detcd&from=2000000000&to=2020000000`);
    await page.keyboard.press('Space');
    await page.waitForSelector('circle.on-its-way', { state: 'attached' });
    await page.close();
  });

  it('moves the focus into and out of the inspector by keyboard', async () => {
    const { page } = await open();
    await page.locator('.stage').focus();
    await page.keyboard.press('e');
    await page.keyboard.press('Enter');
    expect(await page.evaluate('document.activeElement.className')).toMatch(/^inspector/);
    // In the inspector, arrow keys scroll instead of changing the selection.
    const description = await page.locator('.inspector .event-description').textContent();
    await page.keyboard.press('ArrowDown');
    expect(await page.locator('.inspector .event-description').textContent()).toBe(description);
    await page.keyboard.press('Escape');
    expect(await page.evaluate('document.activeElement.className')).toBe('stage');
    expect(await page.locator('.inspector.has-selection').count()).toBe(1);
    await page.keyboard.press('Escape');
    expect(await page.locator('.inspector.has-selection').count()).toBe(0);
    await page.close();
  });
});
