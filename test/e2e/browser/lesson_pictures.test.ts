/**
 * Walks through every lesson on a laptop, on a phone and on a projector, and measures the picture at each
 * question and each answer. To look at the answers too, set DETCD_PICTURES to a directory.
 */
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { lessons } from '../../viz/lessons/course.ts';
import { drawnSubjects } from '../../viz/lessons/drawn_subjects.ts';
import { measureLabels, type StageLabels } from './stage_labels.ts';
import { describePage } from './viewer_fixture.ts';

const screens = [
  { width: 1366, height: 768, isPresented: false },
  { width: 390, height: 664, isPresented: false },
  { width: 1280, height: 720, isPresented: true },
];

/** Returns the texts that are visible in an element, with their sizes on the screen. */
function visibleTexts(
  page: Page,
  selector: string,
): Promise<{ text: string; size: number; isCut: boolean }[]> {
  return page.evaluate(`(async () => {
    await new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)));
    const root = document.querySelector('${selector}');
    const { top, bottom } = root.getBoundingClientRect();
    const found = [];
    for (const walker = document.createTreeWalker(root, NodeFilter.SHOW_TEXT); walker.nextNode(); ) {
      const { data: text, parentElement: element } = walker.currentNode;
      const box = element.getBoundingClientRect();
      if (text.trim() === '' || !element.checkVisibility() || box.bottom <= top || box.top >= bottom) continue;
      const size = parseFloat(getComputedStyle(element).fontSize) * (element.getScreenCTM?.().a ?? 1);
      found.push({ text, size, isCut: element.matches('code') && element.scrollWidth > element.clientWidth + 1 });
    }
    return found;
  })()`);
}

/** Makes the stage draw its labels in new elements, which are then in the order of drawing. */
async function redraw(page: Page): Promise<void> {
  await page.evaluate(`(async () => {
    const { style } = document.querySelector('.ring-pictures');
    style.display = 'none';
    await new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)));
    for (const labels of document.querySelectorAll('.ring-labels')) labels.replaceChildren();
    style.display = '';
  })()`);
}

/** Measures the view inside a member. inside.test.ts checks that its items do not overlap. */
async function measureMember(page: Page): Promise<StageLabels> {
  const labels = await visibleTexts(page, '.tiers');
  return { texts: labels.map(({ text, isCut }) => (isCut ? `${text}…` : text)), problems: [] };
}

const folder = process.env['DETCD_PICTURES'];

describePage('the picture of a lesson', (stage) => {
  const cases = [
    ...lessons.map((lesson) => ({ ...lesson, lang: 'en', theme: 'light' })),
    ...lessons
      .filter(({ id }) => /^(?:majority|replication|quota)$/.test(id))
      .map((lesson) => ({ ...lesson, lang: 'zh', theme: 'dark' })),
  ];

  it.for(cases)(
    '$id in $lang shows the subject of each step, and no label overlaps, is clipped or is too small',
    async ({ id, steps, view, lang, theme }) => {
      const url = `${stage.home}?lang=${lang}&theme=${theme}#lesson=${id}`;
      const { page, errors } = await stage.browser.open(url, { reducedMotion: 'reduce' });
      for (let phase = 0; phase < 2 * steps.length; phase++) {
        const [step, isAnswered] = [Math.floor(phase / 2), phase % 2 === 1];
        await page.waitForSelector(isAnswered ? '.lesson-answer' : '.choice:enabled');
        await page.waitForSelector('.ring-machines circle, .member-view[data-step]', { state: 'attached' });
        const text = (await page.locator('.lesson > h3 ~ p').first().textContent()) ?? '';
        // Start with the screen that the window already has.
        for (const { isPresented, ...size } of isAnswered ? screens.toReversed() : screens) {
          // Full screen would keep the window from changing its size.
          await page.evaluate(`document.documentElement.classList.toggle('presenting', ${isPresented})`);
          await page.setViewportSize(size);
          if (view === undefined && isAnswered) await redraw(page);
          const { problems, texts } = await (view === undefined ? measureLabels(page) : measureMember(page));
          const name = `${id}-${lang}-${size.width}-${step + 1}${isAnswered ? '' : '-question'}`;
          // A name such as "c3" has a label of its own. A value such as "c3.103" is part of one.
          const isDrawn = (each: string): boolean =>
            texts.some((label) => (each.includes('.') ? label.includes(each) : label === each));
          const named = view === undefined ? (text.match(/\b[nc]\d(?:\.\d+)?\b/g) ?? []) : [];
          const subjects = isAnswered && lang === 'en' ? (drawnSubjects[id]?.[step] ?? []) : [];
          const presented = isPresented ? await visibleTexts(page, '.work') : [];
          const found = [
            ...problems,
            ...named.flatMap((each) => (isDrawn(each) ? [] : `not drawn: ${each}`)),
            ...subjects.flatMap((each) =>
              each.test(`|${texts.join('|')}|`) ? [] : `no ${String(each)} in ${texts.join('|')}`,
            ),
            ...texts.flatMap((label) => (/[^\u2013]…$/.test(label) ? `cut off: ${label}` : [])),
            ...presented.flatMap((label) => (label.size < 14.99 ? `below 15 px: ${label.text}` : [])),
          ];
          expect.soft(found, name).toEqual([]);
          if (folder !== undefined && isAnswered)
            await page.screenshot({ path: join(folder, `${name}.jpg`), quality: 85 });
        }
        await page.keyboard.press('PageDown');
      }
      expect(errors).toEqual([]);
      await page.close();
    },
  );
});
