import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { accessProblems } from './access.ts';
import { axeViolations } from './axe.ts';
import { describePage } from './viewer_fixture.ts';
import { ignoredTranslations } from '../../viz/translated.ts';

const still = { reducedMotion: 'reduce' } as const;
const isCatalogue = (address: string): boolean => /messages|translator/.test(address);
const languageOf = (page: Page): Promise<string> => page.evaluate('document.documentElement.lang');

/** Expects a part of the viewer to be in Chinese, except for strings that have no translation. */
async function expectChinese(page: Page, selector: string): Promise<void> {
  const texts: string[] =
    await page.evaluate(`[...document.querySelectorAll(':is(${selector}), :is(${selector}) *')]
    .flatMap((element) => [...element.childNodes].map((node) => node.textContent))`);
  expect(texts.join(''), selector).toMatch(/\p{Script=Han}/u);
  expect(ignoredTranslations(texts), selector).toEqual([]);
}

describePage("the viewer's language", (stage) => {
  it('defaults to the browser’s, and the switch keeps the run and is remembered', async () => {
    const { page, errors, requests } = await stage.browser.open('about:blank', still);
    await page.addInitScript(
      `Object.defineProperty(navigator, 'languages', { value: ['de', 'zh-CN', 'en'] })`,
    );
    await page.goto(`${stage.home}#scenario=recorded-leader-isolated&seed=34&bugs=local-reads`);
    await page.waitForSelector('.why .jump');
    expect(await languageOf(page)).toBe('zh-Hans');
    expect(await page.locator('.violation-text p').textContent()).toMatch(
      /^history\/linearizability: get\(\w+\) .* 就已返回/,
    );
    for (const part of ['.violation', '.why', '.buttons', '.legend', '.below'])
      await expectChinese(page, part);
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

  it('applies to scenarios and known bugs, which are searchable in both languages', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}?lang=zh#scenario=alchemy&seed=1`, still);
    expect(await page.locator('.error').innerText()).toContain('没有场景 "alchemy"');
    await page.locator('.entry-card[href="#scenarios"]').click();
    await page.waitForSelector('.try li');
    await expectChinese(page, '.catalogue-groups');
    for (const query of ['草率', 'careless restarted']) {
      await page.locator('.find').fill(query);
      expect(await page.locator('.try a').count()).toBe(1);
    }
    await page.locator('.home').click();
    await page.locator('a[href="#gallery"]').click();
    await page.waitForSelector('.exhibit');
    await expectChinese(page, '.gallery');
    for (const query of ['bookmark overtakes', '跑到了事件前面']) {
      await page.locator('.find').fill(query);
      expect(await page.locator('.exhibit').count()).toBe(1);
    }
    await page.locator('.exhibit-title a').click();
    await page.waitForSelector('.bug-panel');
    await expectChinese(page, '.bug-panel > :not(pre), .run-name p');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('can change during a lesson without losing the step', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#lesson=leader&step=2&lang=en`, still);
    await page.locator('.lesson-show').click();
    await page.getByRole('button', { name: '中文' }).click();
    await page.getByRole('heading', { name: '领导人宕机' }).waitFor();
    await page.waitForSelector('.ring-machines [aria-label*="领导人"]');
    expect(await page.locator('.lesson-check').textContent()).toMatch(/^✓ 已在这次运行中验证/);
    await expectChinese(page, '.run');
    expect([...(await axeViolations(page)), ...errors]).toEqual([]);
    await page.close();
  });
});
