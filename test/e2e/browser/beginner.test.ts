import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { patternOf, technicalTerms } from '../../viz/lessons/technical_terms.ts';
import { describePage } from './viewer_fixture.ts';
import { waitUntil } from '../../support/timeouts.ts';

/**
 * Returns all text in the viewport. It omits the lesson's title, which may name a technical term before the
 * lesson has defined it.
 */
function written(page: Page): Promise<string> {
  return page.evaluate(`(() => {
    const [walker, found] = [document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT), []];
    while (walker.nextNode()) {
      const { data, parentElement: place } = walker.currentNode;
      const { top, width } = place.getBoundingClientRect();
      if (top < innerHeight && width > 1 && place.checkVisibility() && place.id !== 'lesson-title') found.push(data);
    }
    return found.join(' ');
  })()`);
}

describePage('a beginner’s path', (stage) => {
  it.each([
    ['en', 1920, 1080, /One program for that is called etcd, and its method is called Raft/],
    ['zh', 390, 844, /有一个这样的程序，名叫 etcd，它的方法名叫 Raft/],
  ] as const)(
    'from the start page to the lesson on the log uses no term before defining it: %s at %i',
    async (language, width, height, etcdExplained) => {
      const { page, errors } = await stage.browser.open(`${stage.home}?lang=${language}`, {
        reducedMotion: 'reduce',
      });
      await page.setViewportSize({ width, height });
      const { explained, everyday, others } = technicalTerms[language];
      let unknown = explained.filter((word) => !everyday.includes(word));
      const look = async (): Promise<string> => {
        const defined = (await page.locator('dfn').allTextContents()).join(' ');
        unknown = unknown.filter((word) => !patternOf(word).test(defined));
        const text = (await written(page)).replace(etcdExplained, '');
        expect(
          unknown.filter((word) => patternOf(word).test(text)),
          text,
        ).toEqual([]);
        expect(text).not.toMatch(others);
        expect(text).not.toMatch(/\betcd/);
        return text;
      };

      // Crash a machine of the start page's cluster, and watch two puts.
      await page.locator('.home-playback button').click();
      await page.locator('.home-cluster [data-lane]').first().click({ force: true });
      // The animation goes on between two looks, so a later value also counts.
      await waitUntil('two puts', async () => /x = (?:[2-9]|\d\d)/.test(await look()));

      await page.locator('.home-actions .filled').click();
      const goOn = async (): Promise<void> => {
        const next = await page.waitForSelector('.lesson-show, .lesson-nav .primary');
        await page.waitForSelector('.ring-machines circle');
        await look();
        if (unknown.length === 0) return;
        await next.click();
        await next.waitForElementState('hidden');
        return goOn();
      };
      await goOn();
      expect(page.url()).toContain('lesson=log&step=4');
      expect(errors).toEqual([]);
      await page.close();
    },
  );
});
