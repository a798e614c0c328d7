import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { lessons } from '../../viz/lessons/course.ts';
import { accessProblems } from './access.ts';
import { axeViolations } from './axe.ts';
import { drawn } from './browser.ts';
import { describePage } from './viewer_fixture.ts';

const reduced = { reducedMotion: 'reduce' } as const;
const [laptop, phone] = [
  { width: 1366, height: 768 },
  { width: 390, height: 664 },
];

/** Waits for the outcome of the current settings, and returns its headline. */
async function headlineOf(page: Page): Promise<string | null> {
  await page.waitForSelector('.experiment:not([aria-busy])');
  return page.textContent('.experiment-headline');
}

const controlsBox = (page: Page) => page.locator('.experiment-controls').boundingBox();

describePage('a lesson’s experiment', (stage) => {
  it.for(lessons.filter(({ experiment }) => experiment !== undefined))(
    'in $id opens from the first step, and responds to the keyboard without moving its controls',
    async ({ id }) => {
      const { page, errors } = await stage.browser.open(`${stage.home}#lesson=${id}`, reduced);
      await page.setViewportSize(phone);
      await page.getByRole('button', { name: 'Experiment' }).click();
      const isSlider = (await page.locator('.experiment-slider').count()) > 0;
      if (isSlider) await page.keyboard.press('Home');
      const first = await headlineOf(page);
      // The controls come first, and share the first screen with the outcome.
      const [controls, headline] = await Promise.all(
        ['.experiment-controls', '.experiment-headline'].map((part) => page.locator(part).boundingBox()),
      );
      expect(controls?.y).toBeLessThan(headline?.y ?? 0);
      expect((headline?.y ?? Infinity) + (headline?.height ?? 0)).toBeLessThan(phone.height);
      // Otherwise the key would scroll to them.
      await page.locator('.experiment-controls').scrollIntoViewIfNeeded();
      const box = await controlsBox(page);
      await page.keyboard.press(isSlider ? 'End' : 'ArrowRight');
      const last = await headlineOf(page);
      expect(last).not.toBe(first);
      expect(await controlsBox(page)).toEqual(box);
      await page.locator('.experiment [role=status]', { hasText: last ?? '' }).waitFor({ state: 'attached' });
      expect([...(await axeViolations(page)), ...(await accessProblems(page)), ...errors]).toEqual([]);
      await page.close();
    },
  );

  it('has its settings in the address, follows a finger, and leads back to the step', async () => {
    const { page, errors } = await stage.browser.open(
      `${stage.home}#lesson=lease&step=2&experiment&ttl=2&pause=0`,
      reduced,
    );
    await page.setViewportSize(phone);
    expect(await headlineOf(page)).toBe('c1 keeps the lock');
    await page.locator('[name=pause]').scrollIntoViewIfNeeded();
    const { x = 0, y = 0, width = 0 } = (await page.locator('[name=pause]').boundingBox()) ?? {};
    const session = await page.context().newCDPSession(page);
    await session.send('Emulation.setTouchEmulationEnabled', { enabled: true });
    await session.send('Input.dispatchTouchEvent', {
      type: 'touchStart',
      touchPoints: [{ x: x + 14, y: y + 18 }],
    });
    for (const share of [0.3, 0.6, 0.98])
      await session.send('Input.dispatchTouchEvent', {
        type: 'touchMove',
        touchPoints: [{ x: x + width * share, y: y + 18 }],
      });
    await session.send('Input.dispatchTouchEvent', { type: 'touchEnd', touchPoints: [] });
    await page.waitForURL(/#lesson=lease&step=2&experiment=on&ttl=2&pause=8$/);
    expect(await headlineOf(page)).toMatch(/^Both clients/);
    await page.locator('.language').click();
    await page.locator('.experiment-headline', { hasText: '两个客户端' }).waitFor();
    await page.locator('.language').click();
    await page.getByRole('button', { name: 'Back to the lesson' }).click();
    await page.waitForSelector('.choice:enabled');
    await page.waitForSelector('.ring-machines circle');
    expect([page.url().split('#')[1], await page.locator('.experiment').count()]).toEqual([
      'lesson=lease&step=2',
      0,
    ]);
    expect(errors).toEqual([]);
    await page.close();
  });
});

describePage('the lesson player', (stage) => {
  it('accepts no answer until the picture inside a member has loaded', async () => {
    const { page } = await stage.browser.open(`${stage.home}#lessons`, reduced);
    await page.evaluate(`(() => {
      const send = Worker.prototype.postMessage;
      Worker.prototype.postMessage = function (...message) {
        if (message[0].type === 'record') window.release = () => send.apply(this, message);
        else send.apply(this, message);
      };
      location.hash = 'lesson=wal';
    })()`);
    await page.waitForFunction('window.release !== undefined');
    await drawn(page);
    await page.keyboard.press('a');
    expect(await page.locator('.choice:enabled, .lesson-show:enabled, .lesson-answer').count()).toBe(0);
    await page.evaluate('window.release()');
    await page.waitForSelector('.choice:enabled');
    expect(await page.locator('.member-view[data-step]').count()).toBe(1);
    await page.close();
  });

  it('shows the revisions before and after a compaction, and leaves out the parts that the step is not about', async () => {
    const { page } = await stage.browser.open(`${stage.home}#lesson=mvcc&step=4&shown`, reduced);
    await page.waitForSelector('.revision-grid del');
    const recordsOf = (grid: number) =>
      page.locator('.revision-grid').nth(grid).locator('.is-record').allTextContents();
    expect([(await recordsOf(0)).length, await recordsOf(1)]).toEqual([16, ['yak']]);
    expect(await page.locator('.member-part:not(.is-aside)').getAttribute('data-part')).toBe('db');
    expect(await page.locator('[data-part=wal]').count()).toBe(0);
    expect(await axeViolations(page)).toEqual([]);
    await page.close();
  });

  it('keeps its title in view beside a long answer, and hides the evidence and the viewer’s tools', async () => {
    const { page } = await stage.browser.open(`${stage.home}#lesson=figure-8&step=4`, reduced);
    for (const size of [laptop, phone]) {
      await page.setViewportSize(size);
      if (size === laptop) await page.locator('.lesson-show').click();
      await page.evaluate(`document.querySelector('.lesson').scrollTop = 10000`);
      const isTitleVisible = await page.evaluate(`(() => {
        const title = document.querySelector('#lesson-title');
        const { x, y } = title.getBoundingClientRect();
        return document.elementFromPoint(x + 5, y + 5) === title;
      })()`);
      expect(isTitleVisible).toBe(true);
      expect(await page.locator('.lesson-answer > p:visible').count()).toBe(1);
      expect(await page.locator('.buttons > :visible').count()).toBe(2);
    }
    await page.close();
  });
});
