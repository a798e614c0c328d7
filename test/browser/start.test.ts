import { expect, it } from 'vitest';
import { accessProblems, focusOrder } from './access.ts';
import { lessons } from '../viz/lessons/course.ts';
import { describePage } from './viewer_fixture.ts';

describePage('the start page', (stage) => {
  it.each([
    [1280, 'light'],
    [400, 'light'],
    [1280, 'dark'],
    [400, 'dark'],
  ])(
    'has its four entry points first in tab order, and nothing is clipped, at %i px, %s',
    async (width, theme) => {
      const { page, errors } = await stage.browser.open(`${stage.home}?theme=${theme}`);
      await page.setViewportSize({ width, height: 800 });
      await page.waitForSelector('.try a');
      const order = await focusOrder(page);
      expect(order.slice(0, 4).map((name) => name.split(/(?<=understand|teach|failure|report)/)[0])).toEqual([
        'I want to understand',
        'I teach',
        'I have a failure',
        'I have a swarm\u2019s report',
      ]);
      const last = await page.locator('.entry-card').last().boundingBox();
      expect((last?.y ?? 800) + (last?.height ?? 0)).toBeLessThan(800);
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(width);
      expect(await accessProblems(page)).toEqual([]);
      expect(errors).toEqual([]);
      await page.close();
    },
  );

  it('links to the lessons, and searches scenarios by keyword', async () => {
    const { page } = await stage.browser.open(stage.home);
    await page.waitForSelector('.try a');
    const all = await page.locator('.try li').count();
    await page.locator('.find').fill('lease');
    const found = await page.locator('.try li').count();
    expect(found).toBeGreaterThan(0);
    expect(found).toBeLessThan(all);
    await page.locator('.entry-card').nth(1).click();
    await page.waitForSelector('.lesson-card');
    expect(await page.locator('.lesson-card').count()).toBe(lessons.length);
    expect(await accessProblems(page)).toEqual([]);
    await page.close();
  });

  it('does not start its animation if the user leaves before the scenarios load', async () => {
    stage.files.trace('next.detcd', { events: 2000 });
    const { page, errors, requests } = await stage.browser.open('about:blank');
    const left = page.waitForSelector('.run');
    await page.route('**/run_worker*', async (route) => {
      await left;
      // The worker may have been terminated by now.
      await route.continue().catch(() => undefined);
    });
    await page.goto(stage.home);
    await page.waitForSelector('.entry-card');
    await page.evaluate(`location.hash = 'trace=traces/next.detcd'`);
    await left;
    await page.waitForTimeout(3000);
    expect(requests.filter((address) => address.includes('run_worker'))).toHaveLength(1);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('animates a live cluster, which respects reduced motion and stops on navigation', async () => {
    const { page, errors } = await stage.browser.open(stage.home, { reducedMotion: 'reduce' });
    await page.waitForSelector('.behind [aria-label*="decides"]');
    await page.getByRole('button', { name: 'Play', exact: true }).click();
    await page.waitForSelector('.behind [aria-label*="x = 1"]');
    await page.getByRole('button', { name: 'Pause', exact: true }).click();
    await page.locator('.entry-card').first().click();
    await page.getByRole('heading', { name: 'Why agree at all?' }).waitFor();
    await expect
      .poll(() => page.workers().filter((each) => each.url().includes('run_worker')), { timeout: 30_000 })
      .toHaveLength(0);
    expect(errors).toEqual([]);
    await page.close();
  });
});
