import { expect, it } from 'vitest';
import { accessProblems } from './access.ts';
import { axeViolations } from './axe.ts';
import { measureLabels } from './stage_labels.ts';
import { describePage } from './viewer_fixture.ts';

describePage('a challenge', (stage) => {
  it('is played on the stage, scored by the checkers, and scored again from its link', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#challenges`, {
      reducedMotion: 'reduce',
    });
    await page.waitForSelector('.lesson-card');
    expect(await page.locator('.lesson-card').count()).toBe(5);
    expect(await axeViolations(page)).toEqual([]);
    await page.locator('a[href="#challenge=stale-read"]').click();
    const check = page.getByRole('button', { name: 'Check my attempt' });
    await check.press('Enter');
    await page.waitForSelector('.challenge-result[data-status="not violated"]');
    await page.locator('.ring-machines [data-lane="2"]').first().press('Enter');
    await page
      .getByRole('menuitem', { name: /isolate|partition/ })
      .first()
      .click();
    await page.waitForSelector('.challenge-faults li');
    expect(await page.textContent('.challenge-faults b')).toBe('Faults: 1 of 1');
    expect(await page.textContent('.ring-news')).toContain('n2');
    await check.click();
    await page.waitForSelector('.challenge-result[data-status=solved]');
    await page.locator('.ring-news', { hasText: 'c2 reads x = 1' }).waitFor();
    expect(await page.locator('.run').innerText()).not.toContain('not checked');
    expect([...(await axeViolations(page)), ...(await accessProblems(page))]).toEqual([]);
    const link = (await page.getAttribute('.challenge-link', 'href')) ?? '';

    await page.getByRole('link', { name: 'Start again' }).click();
    await page.waitForSelector('.challenge-faults b:text("Faults: 0 of 1")');
    await page.getByRole('link', { name: 'Challenges' }).click();
    await page.waitForSelector('.challenge-done');

    await page.setViewportSize({ width: 390, height: 844 });
    await page.goto(link);
    await page.waitForSelector('.challenge-result[data-status=solved]');
    expect(await page.locator('.link-mismatch').count()).toBe(0);
    expect([...(await axeViolations(page)), ...(await accessProblems(page))]).toEqual([]);
    expect(errors).toEqual([]);
    await page.close();
  });

  it("is solved from a client's menu by keyboard, and then plays up to the violation", async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#challenge=two-holders`, {
      reducedMotion: 'reduce',
    });
    const client = page.getByRole('button', { name: /^c1: holds the lock/ });
    const outline = (): Promise<string> =>
      page.evaluate('getComputedStyle(document.activeElement).outlineStyle');
    await client.click();
    await page.getByRole('menuitem', { name: 'heal its links' }).click();
    expect([await page.evaluate('document.activeElement.dataset.lane'), await outline()]).toEqual([
      '4',
      'none',
    ]);
    await page.keyboard.press('Tab');
    await page.keyboard.press('Shift+Tab');
    expect(await outline()).toBe('solid');
    await page.keyboard.press('Enter');
    await page.getByRole('menuitem', { name: 'cut off from every member' }).press('Enter');
    await page.waitForSelector('.challenge-faults li');
    await page.emulateMedia({ reducedMotion: 'no-preference' });
    await page.getByRole('button', { name: 'Check my attempt' }).press('Enter');
    await page.waitForSelector('.challenge-result[data-status=solved]');
    await page.getByRole('button', { name: 'Pause' }).waitFor();
    await page.locator('.ring-news', { hasText: 'c1 and c2 both hold the lock' }).waitFor();
    await page.getByRole('button', { name: 'Play', exact: true }).waitFor();
    await page.getByRole('button', { name: 'c1: holds the lock lease is gone' }).waitFor();
    for (const [width, height] of [
      [1366, 768],
      [390, 844],
    ] as const) {
      await page.setViewportSize({ width, height });
      const { problems, texts } = await measureLabels(page);
      expect(problems).toEqual([]);
      expect(texts).toContainEqual(expect.stringMatching(/^c1 and c2 overlap since [\d.]+ s$/));
      expect(await page.locator('.run').innerText()).not.toMatch(/returned|[{}]|lock\/|not checked/);
    }
    expect([...(await axeViolations(page)), ...errors]).toEqual([]);
    await page.close();
  });

  it('that does not exist shows an error', async () => {
    const { page } = await stage.browser.open(`${stage.home}#challenge=alchemy`);
    expect(await page.textContent('.error')).toMatch(/stale-read.*alchemy/s);
    await page.close();
  });
});
