import { expect, it } from 'vitest';
import { injectedBugs } from '../../../scenarios/bugs/registry.ts';
import { accessProblems } from './access.ts';
import { describePage } from './viewer_fixture.ts';

describePage('the gallery of known bugs', (stage) => {
  it('lists every bug, filters by family and keyword, and runs a bug to its violation on a click', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#gallery`);
    await page.waitForSelector('.exhibit');
    expect(await page.locator('.exhibit').count()).toBe(injectedBugs.length);
    expect(await accessProblems(page)).toEqual([]);
    await page.getByRole('button', { name: /^Jepsen/ }).click();
    const jepsen = injectedBugs.filter(({ code }) => code?.startsWith('J') === true);
    expect(await page.locator('.exhibit').count()).toBe(jepsen.length);
    await page.locator('.find').fill('no such bug anywhere');
    expect(await page.locator('.exhibit').count()).toBe(0);
    await page.locator('.find').fill('served from local state');
    await page.locator('.exhibit-title a').click();
    await page.waitForSelector('.bug-panel');
    expect(await page.locator('.bug-panel').textContent()).toMatch(
      /Guarantee.*The bug.*Fault schedule.*What happened.*Lesson/s,
    );
    expect(await page.locator('.bug-violation').textContent()).toContain('get(x)');
    // The timeline is at the violation, with the stale read selected.
    expect(await page.locator('.inspector.has-selection').textContent()).toContain('Illegal');
    expect(await accessProblems(page)).toEqual([]);
    expect(errors).toEqual([]);
    await page.close();
  });
});
