import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { accessProblems } from './access.ts';
import { axeViolations } from './axe.ts';
import { describePage } from './page_stage.ts';

const still = { reducedMotion: 'reduce' } as const;
const isCatalogue = (address: string): boolean => /messages|translator/.test(address);
const languageOf = (page: Page): Promise<string> => page.evaluate('document.documentElement.lang');

describePage('the language of the page', (stage) => {
  it('is the browser’s; the switch changes it, keeps the run, and is remembered', async () => {
    const { page, errors, requests } = await stage.browser.open('about:blank', still);
    await page.addInitScript(
      `Object.defineProperty(navigator, 'languages', { value: ['de', 'zh-CN', 'en'] })`,
    );
    await page.goto(`${stage.home}#scenario=leader-isolated&seed=34&bugs=local-reads`);
    await page.waitForSelector('.why .jump');
    expect(await languageOf(page)).toBe('zh-Hans');
    expect(await page.locator('.violation-text p').textContent()).toMatch(
      /^线性一致性: get\(\w+\) .* 就已返回/,
    );
    for (const part of ['.violation', '.why', '.buttons', '.legend', '.below'])
      expect(await page.locator(part).innerText()).not.toMatch(/[a-z]{2,} [a-z]{2,} [a-z]{2,}/i);
    expect([...(await accessProblems(page)), ...(await axeViolations(page))]).toEqual([]);
    const runs = (): number => requests.filter((address) => address.includes('run_worker')).length;
    const before = runs();
    await page.getByRole('button', { name: 'English' }).click();
    await page.getByRole('heading', { name: 'What led to it' }).waitFor();
    expect(runs()).toBe(before);
    requests.length = 0;
    await page.goto(`${stage.home}?again#lessons`);
    await page.getByRole('heading', { name: 'Lessons' }).waitFor();
    expect([await languageOf(page), ...requests.filter(isCatalogue), ...errors]).toEqual(['en']);
    await page.close();
  });

  it('is that of scenarios and known bugs, too, which are found by words of either language', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}?lang=zh#scenario=alchemy&seed=1`, still);
    const english = /\b[a-z]{2,} [a-z]{2,} [a-z]{2,}\b/;
    await page.waitForSelector('.try li');
    expect(await page.locator('.error').innerText()).toContain('没有场景 "alchemy"');
    expect(await page.locator('.try').innerText()).not.toMatch(english);
    for (const words of ['草率', 'careless upgrade']) {
      await page.locator('.find').fill(words);
      expect(await page.locator('.try a').count()).toBe(1);
    }
    await page.locator('a[href="#gallery"]').click();
    await page.waitForSelector('.exhibit');
    expect(await page.locator('.gallery').innerText()).not.toMatch(english);
    for (const words of ['bookmark overtakes', '跑到了事件前面']) {
      await page.locator('.find').fill(words);
      expect(await page.locator('.exhibit').count()).toBe(1);
    }
    await page.locator('.exhibit-title a').click();
    await page.waitForSelector('.story');
    expect((await page.locator('.story > :not(pre), .run-name p').allTextContents()).join('\n')).not.toMatch(
      english,
    );
    expect(errors).toEqual([]);
    await page.close();
  });

  it('changes in the middle of a lesson, which stays where it is', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#lesson=leader&step=2&lang=en`, still);
    await page.locator('.lesson-show').click();
    await page.getByRole('button', { name: '中文' }).click();
    await page.getByRole('heading', { name: '领导人宕机' }).waitFor();
    await page.waitForSelector('.ring-machines [aria-label*="领导人"]');
    expect(await page.locator('.lesson-check').textContent()).toMatch(/^✓ 已在这次运行中验证/);
    expect(
      (await page.locator('.run').innerText()).match(/[a-z]{3,}/gi)?.filter((word) => word !== 'put'),
    ).toEqual(['detcd', 'English']);
    expect([...(await axeViolations(page)), ...errors]).toEqual([]);
    await page.close();
  });
});
