/** The viewer loses nothing without saying so, and keeps what matters in view. */
import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { drawn } from './browser.ts';
import { actOn, choose, click, machine, nameOf, param, send, settled } from './live_page.ts';
import { describePage } from './viewer_fixture.ts';

/** Whether all of an element is in the visible part of the lesson's panel. */
const isInPanel = (page: Page, selector: string): Promise<boolean> =>
  page.evaluate(`[...document.querySelectorAll('${selector}')].some((element) => {
    const boxOf = (name) => document.querySelector(name).getBoundingClientRect();
    const { top, bottom } = element.getBoundingClientRect();
    const panel = boxOf('.lesson');
    const [first, last] = [Math.max(panel.top, boxOf('.lesson-head').bottom), Math.min(panel.bottom, boxOf('.lesson-nav').top)];
    return top >= first - 1 && bottom <= last + 1;
  })`);

describePage('the viewer', (stage) => {
  async function open(hash: string, width = 1280, height = 800): Promise<Page> {
    const { page } = await stage.browser.open('about:blank', { reducedMotion: 'reduce' });
    await page.setViewportSize({ width, height });
    await page.goto(stage.home + hash);
    return page;
  }

  it.for(['Run to the end', 'Continue live from there'])(
    'lists a fork and its parent across Back and Forward: %s',
    async (how) => {
      const page = await open('#scenario=leader-failover&seed=5&durationMs=3000');
      const listed = async (): Promise<string[]> => {
        await page.locator('.timeline').waitFor();
        await page.keyboard.press('r');
        await page.locator('.forks[open]').waitFor();
        const names = await page.locator('.fork-name').allTextContents();
        await page.keyboard.press('Escape');
        return names;
      };
      const go = async (move: 'goBack' | 'goForward'): Promise<void> => {
        const before = await page.locator('.run').elementHandle();
        await page[move]();
        await before?.waitForElementState('hidden');
      };
      await page.locator('.timeline').waitFor();
      const original = await page.locator('.run').elementHandle();
      await page.keyboard.press('a');
      await choose(page, 'partition into two halves');
      await page.getByLabel('Name of the fork').fill('split');
      await click(page, how);
      await original?.waitForElementState('hidden');
      await go('goBack');
      expect(await listed()).toEqual(['the run', 'split']);
      await go('goForward');
      expect(await listed()).toEqual(['the run', 'split']);
      if (how !== 'Run to the end') {
        await click(page, 'Finish and check');
        await page.locator('.live-bar').waitFor({ state: 'detached' });
      }
      await page.keyboard.press('r');
      await page.getByRole('button', { name: 'Compare with the run' }).waitFor();
      expect(await page.locator('.fork-list [aria-current] .fork-name').allTextContents()).toEqual(['split']);
      expect(await page.locator('.fork-name').count()).toBe(2);
      await page.close();
    },
  );

  it('says that a failed election in the past has dropped the later actions', async () => {
    const page = await open('#live=on');
    const follower = await nameOf(page, 'follower');
    await actOn(page, follower, 'isolate');
    for (let puts = 0; puts < 2; puts++) {
      await send(page, 'put');
      await page.keyboard.press('End');
      await settled(page);
    }
    const slider = page.locator('.ring-bar input');
    await slider.fill(String(Math.floor(Number(await slider.inputValue())) - 1500));
    await actOn(page, follower, 'elect this member');
    await expect
      .poll(() => page.locator('.work-error').textContent())
      .toMatch(/was not elected\..* without your later actions/);
    await page.close();
  });

  it('shows whom a leader replicates to, and does not keep a member in the request form', async () => {
    const page = await open('#live=on');
    const [leader, follower] = [await nameOf(page, 'leader'), await nameOf(page, 'follower')];
    await actOn(page, leader, new RegExp(`^${follower}$`));
    await machine(page, `${leader}:`).click();
    await choose(page, 'replicate only to');
    expect(await page.getByRole('menuitemcheckbox', { checked: true }).allTextContents()).toEqual([follower]);
    await page.keyboard.press('Escape');
    const before = param(page, 'acts');
    await machine(page, `${follower}:`).click();
    await choose(page, 'put a key');
    await click(page, 'Send');
    await expect.poll(() => param(page, 'acts')).not.toBe(before);
    await actOn(page, follower, /^crash/);
    await click(page, 'Put, get \u2026');
    expect(await page.locator('#call-via').inputValue()).toBe('');
    expect(await page.locator('#call-via').textContent()).toContain(`${follower} (down)`);
    await page.close();
  });

  it('folds the charts in a short window, and explains a filter below a usable field', async () => {
    stage.files.trace('small.detcd', { events: 20_000 });
    const page = await open('#trace=traces/small.detcd');
    const charts = () => page.locator('.lane-label.of-chart').count();
    await expect.poll(charts).toBeGreaterThan(0);
    await page.goto(`${stage.home}#trace=traces/small.detcd&from=2000000000&to=2001000000`);
    await expect.poll(charts).toBe(0);
    await page.locator('.search-input').fill('kind:send');
    await expect.poll(() => page.locator('.search-count').textContent()).toMatch(/^[\d,]+$/);
    expect((await page.locator('.search-input').boundingBox())?.width).toBeGreaterThan(200);
    await page.locator('.search-input').fill('node:n9');
    // Hovering fails if anything covers the message.
    await page.locator('.search-count.is-error', { hasText: 'got "n9"' }).hover();
    await page.close();
  });

  it.for([
    ['wal', 6],
    ['lease', 3],
  ] as const)('keeps the new terms and the right choice of %s in view on a phone', async ([id, steps]) => {
    const page = await open(`#lesson=${id}`, 390, 664);
    for (let step = 1; step <= steps; step++) {
      await page.locator('.choice:enabled').first().waitFor();
      await drawn(page);
      if ((await page.locator('.lesson-terms').count()) > 0)
        expect.soft(await isInPanel(page, '.lesson-terms'), `the terms of step ${step}`).toBe(true);
      expect.soft(await isInPanel(page, '.choice:last-child'), `the choices of step ${step}`).toBe(true);
      await page
        .locator('.choice')
        .nth(step % 3)
        .click();
      await page.locator('.lesson-answer').waitFor();
      await drawn(page);
      expect.soft(await isInPanel(page, '.choice.right, .lesson-asked'), `step ${step}`).toBe(true);
      await page.keyboard.press('PageDown');
    }
    await page.close();
  });

  it('draws both syncs of the backend, and drops the notice on a setting once that changes', async () => {
    const page = await open('#lesson=wal&experiment&cut=-5');
    await page.locator('.address-notice', { hasText: 'from 0 to 200' }).waitFor();
    await page.locator('.chart-lane').first().waitFor();
    expect(await page.locator('.chart-lane', { hasText: 'Backend' }).locator('.is-pending').count()).toBe(2);
    await page.locator('[name=cut]').fill('140');
    expect(await page.locator('.address-notice').count()).toBe(0);
    await page.close();
  });
});
