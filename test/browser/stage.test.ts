import { expect, it } from 'vitest';
import { accessProblems } from './access.ts';
import { describePage } from './page_stage.ts';

const leader = '.ring-machines [aria-label*="leader"]';

describePage('the stage', (stage) => {
  it('a click crashes the leader of a live run, and the election is slow enough to be seen', async () => {
    const { page, errors } = await stage.browser.open(
      `${stage.home}#live=on&scenario=empty-cluster&seed=1&members=3&stage`,
    );
    await page.locator(leader).click();
    await page.getByRole('menuitem', { name: /^crash/ }).click();
    await page.waitForSelector('.ring-machines [aria-label*="down"]');
    for (const words of ['vote?', 'vote yes', 'leader'])
      await page.waitForFunction(`document.querySelector('.ring-words').textContent.includes('${words}')`);
    expect(await accessProblems(page)).toEqual([]);
    await page.getByRole('button', { name: /^Lanes again/ }).click();
    expect(await page.locator('.pair').isVisible()).toBe(true);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('in a lesson it knows no more than was answered, and keys answer', async () => {
    const { page } = await stage.browser.open(`${stage.home}#lesson=election&stage`, {
      reducedMotion: 'reduce',
    });
    await page.setViewportSize({ width: 1280, height: 720 });
    await page.waitForSelector('.choice:enabled');
    const end = async (): Promise<number> =>
      Number(await page.locator('.ring-bar input').getAttribute('max'));
    const before = await end();
    expect([await page.locator(leader).count(), await page.locator('.inspector').isVisible()]).toEqual([
      0,
      false,
    ]);
    await page.keyboard.press('b');
    expect(await page.locator('.choice').nth(1).getAttribute('aria-pressed')).toBe('true');
    expect(await end()).toBeGreaterThan(before);
    expect((await page.locator('.lesson-next').boundingBox())?.y).toBeLessThan(650);
    await page.keyboard.press('PageDown');
    expect(page.url()).toContain('step=2');
    await page.close();
  });
});
