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
    await page.goBack();
    await page.waitForSelector('.exhibit');
    expect([await page.locator('.find').inputValue(), await page.locator('.exhibit').count()]).toEqual([
      'served from local state',
      1,
    ]);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('opens each bug at the time on its button', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#gallery`);
    await page.waitForSelector('.exhibit');
    const links = await page
      .locator('.exhibit-title a')
      .evaluateAll((all) => all.map((link) => link.getAttribute('href') ?? ''));
    expect(links).toHaveLength(injectedBugs.filter(({ script }) => script !== null).length);
    for (const link of links) {
      await page.goto(stage.home + link);
      const bug = new URLSearchParams(link.slice(1)).get('bug');
      const { title } = injectedBugs.find(({ id }) => id === bug) ?? {};
      await page.locator('#bug-title', { hasText: title ?? '' }).waitFor();
      const button = page.getByRole('button', { name: /^Show it at/ });
      await button.click();
      const [promised, shown] = [
        await button.textContent(),
        await page.locator('.transport-now').textContent(),
      ].map((text) => Number(/[\d.]+(?= s)/.exec(text ?? '')));
      expect.soft(Math.abs((promised ?? 0) - (shown ?? 0)), link).toBeLessThanOrEqual(0.000_501);
      expect.soft(promised, link).toBeGreaterThan(0);
    }
    expect(errors).toEqual([]);
    await page.close();
  });

  it('keeps the seed in a bug’s command and in the link to the run without it', async () => {
    const { id, script } = injectedBugs.find(({ code }) => code === 'W1') ?? {};
    const { page } = await stage.browser.open(
      `${stage.home}#scenario=${script?.scenario.name}&seed=9&bugs=${id}&bug=${id}`,
    );
    expect(await page.locator('.bug-panel pre').textContent()).toMatch(/ W1 --seed 9$/);
    expect(await page.getByRole('link', { name: 'without the bug' }).getAttribute('href')).toContain(
      'seed=9',
    );
    await page.close();
  });
});
