/** The learner's place: the address, the kept progress and the language. */
import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { lessons } from '../../viz/lessons/course.ts';
import { accessProblems } from './access.ts';
import { axeViolations } from './axe.ts';
import { describePage } from './viewer_fixture.ts';

const still = { reducedMotion: 'reduce' } as const;
const hashOf = (page: Page): string => new URL(page.url()).hash;
const atStep = (page: Page, step: number) => page.waitForSelector(`.lesson-steps .now:text-is("${step}")`);
const paste = (page: Page, fragment: string) => page.evaluate(`location.hash = '${fragment}'`);
const languageOf = (page: Page): Promise<string> => page.evaluate('document.documentElement.lang');

/** Answers every step of the open lesson, and goes on to the next lesson. */
async function finish(page: Page, steps: number): Promise<void> {
  for (let step = 1; step <= steps; step++) {
    await atStep(page, step);
    await page.locator('.choice:enabled').first().click();
    await page.locator('.lesson-next').click();
  }
  await page.locator('.lesson-nav a').click();
  await atStep(page, 1);
}

describePage('the learner’s place', (stage) => {
  it('is kept after the tab closes, and only answered steps are marked', async () => {
    const first = await stage.browser.open(`${stage.home}#lesson=agree`, still);
    for (const { steps } of lessons.slice(0, 2)) await finish(first.page, steps.length);
    await first.page.close();

    const { page, errors } = await stage.browser.open(stage.home, { ...still, isReturning: true });
    await page.getByRole('link', { name: 'Continue the lessons' }).click();
    await page.locator('.choice:enabled').last().click();
    expect(hashOf(page)).toBe(`#lesson=${lessons[2]?.id}`);
    await paste(page, `lesson=${lessons[2]?.id}&step=${(lessons[2]?.steps.length ?? 0) + 1}`);
    await page.waitForSelector('.lesson-home');
    expect(await page.locator('.lesson-steps .answered').allTextContents()).toEqual(['1']);
    await page.goBack();
    await page.reload();
    await page.waitForSelector('.lesson-answer');
    expect(await page.locator('.choice').last().getAttribute('aria-pressed')).toBe('true');

    await page.getByRole('link', { name: 'Lessons' }).click();
    const next = page.getByRole('link', { name: /^Continue: / });
    expect(await next.getAttribute('href')).toBe(`#lesson=${lessons[2]?.id}&step=2`);
    expect(await page.locator('.lesson-card .is-finished').count()).toBe(2);
    expect([...(await axeViolations(page)), ...(await accessProblems(page))]).toEqual([]);
    await page.locator('.lesson-card').first().click();
    page.once('dialog', (dialog) => void dialog.dismiss());
    await page.getByRole('button', { name: 'Clear my answers' }).click();
    page.once('dialog', (dialog) => void dialog.accept());
    await page.getByRole('button', { name: 'Clear my answers' }).click();
    await page.waitForSelector('.choice:enabled');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('agrees with the address after a click, a pasted link, Back and a reload', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#lesson=lease&step=2`, still);
    await page.locator('.lesson-steps button').nth(2).click();
    expect(hashOf(page)).toBe('#lesson=lease&step=3');
    await paste(page, 'lesson=lease&step=2');
    await atStep(page, 2);
    await page.goBack();
    await atStep(page, 3);
    await page.getByRole('button', { name: 'Experiment' }).click();
    await page.keyboard.press('End');
    await page.reload();
    expect(await page.locator('[name=pause]').inputValue()).toBe('8');
    await page.getByRole('button', { name: 'Back to the lesson' }).click();
    await atStep(page, 3);
    await page.goBack();
    expect(await page.locator('[name=pause]').inputValue()).toBe('8');
    expect([await page.locator('.address-notice').count(), ...errors]).toEqual([0]);
    await page.close();
  });

  it.each([false, true])(
    'keeps its language and its answers, with storage blocked: %s',
    async (isBlocked) => {
      const { page, errors } = await stage.browser.open('about:blank', still);
      if (isBlocked)
        await page.addInitScript(
          `Object.defineProperty(window, 'localStorage', { get() { throw new Error('blocked'); } })`,
        );
      await page.goto(`${stage.home}#lesson=agree&lang=zh`);
      await page.locator('.lesson-show').click();
      await page.locator('.lesson-next').click();
      await page.waitForSelector('.lesson-steps .answered');
      await page.locator('.lesson-where a').click();
      await page.waitForSelector('.course-progress');
      await page.reload();
      await page.waitForSelector('.lesson-card');
      expect(await languageOf(page)).toBe('zh-Hans');
      await paste(page, 'lessons&lang=en');
      await page.getByRole('heading', { name: 'Lessons' }).waitFor();
      expect(errors).toEqual([]);
      await page.close();
    },
  );

  it.each([
    ['agree', '.ring-machines circle'],
    ['election', '.ring-machines circle'],
    ['agree', '.top h1'],
  ])('takes A as an answer in %s after a click on %s', async (id, selector) => {
    const { page } = await stage.browser.open(`${stage.home}#lesson=${id}&step=2`, still);
    await page.waitForSelector('.ring-machines circle');
    await page.locator(selector).first().click({ force: true });
    await page.keyboard.press('a');
    await page.waitForSelector('.lesson-answer');
    expect(await page.locator('.choice').first().getAttribute('aria-pressed')).toBe('true');
    expect(await page.locator('.act-menu:visible').count()).toBe(0);
    await page.close();
  });
});

describePage('a value in the address', (stage) => {
  it('is refused visibly if the page cannot use it', async () => {
    stage.files.trace('small.detcd', { events: 2000, seed: 7 });
    const { page, errors } = await stage.browser.open(`${stage.home}#lessons`, still);
    for (const [used, ...refused] of [
      ['lesson=lease&experiment=on', 'ttl=60', 'pause=2%2C5', 'tll=3'],
      ['lesson=agree', 'step=99', 'lang=fr', 't=9000000000000'],
      ['scenarios=on', 'subject=alchemy', 'theme=blue'],
      ['trace=traces%2Fsmall.detcd', 'sel=99999', 'lanes=all', 'stage=off', 'members=5', 'to=x', 'cone=2'],
      ['', 'leson=agree'],
    ] as const) {
      await paste(page, [used, ...refused].join('&'));
      const typed = async (): Promise<string[]> =>
        (await page.locator('.address-notice p').allTextContents()).map((text) => text.split(': ')[0] ?? '');
      await expect.poll(async () => new Set(await typed())).toEqual(new Set(refused.map(decodeURIComponent)));
      expect(hashOf(page).slice(1)).toBe(used);
    }
    expect([...(await axeViolations(page)), ...(await accessProblems(page))]).toEqual([]);
    await page.getByRole('button', { name: 'Close' }).click();
    expect(await page.locator('.address-notice').count()).toBe(0);
    for (const fragment of ['live=on&members=abc', 'scenario=calm-days&clients=two', 'inside=leader']) {
      await paste(page, fragment);
      await page.locator('.error', { hasText: `${fragment.split('&').at(-1)}: expected` }).waitFor();
    }
    expect(errors).toEqual([]);
    await page.close();
  });
});

describePage('a hosted copy of the viewer', (stage) => {
  it('links only to its own pages', async () => {
    const { page } = await stage.browser.open(`${stage.home}index.html`, still);
    await page.waitForSelector('.home-actions a');
    expect(await page.locator('a:not([href^="#"])').count()).toBe(0);
    await page.close();
  });
});
