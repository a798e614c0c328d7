import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { accessProblems } from './access.ts';
import { axeViolations } from './axe.ts';
import { drawn, useTool } from './browser.ts';
import { measureStage, measureZoom } from './page_metrics.ts';
import { measureLabels } from './stage_labels.ts';
import { describePage } from './viewer_fixture.ts';

const leader = '.ring-machines [aria-label*="leader"]';

/**
 * Finds problems on a phone: text under 11 pixels, overlapping machines, and lesson buttons that are covered
 * or off screen.
 */
async function hardToRead(page: Page): Promise<string[]> {
  await page.waitForSelector('.ring-machines circle:visible');
  const { problems } = await measureLabels(page);
  const covered = await page.evaluate<string[]>(`(() => {
    const all = (selector) => [...document.querySelectorAll(selector)].filter((each) => each.getBoundingClientRect().width > 0);
    const covered = all('.from-zero .choice:enabled, .lesson-show, .lesson-next').filter((button) => {
      const { x, width, bottom } = button.getBoundingClientRect();
      return !button.contains(document.elementFromPoint(x + width / 2, bottom - 3));
    });
    return covered.map((each) => each.textContent);
  })()`);
  return [...problems, ...covered];
}

/** Returns a metric's share of the main thread's CPU time during `work`. Machine load does not affect it. */
async function shareOf(metric: string, page: Page, work: () => Promise<unknown>): Promise<number> {
  const session = await page.context().newCDPSession(page);
  await session.send('Performance.enable', { timeDomain: 'threadTicks' });
  await work();
  const { metrics } = await session.send('Performance.getMetrics');
  const seconds = (of: string): number => metrics.find(({ name }) => name === of)?.value ?? Number.NaN;
  return seconds(metric) / seconds('TaskDuration');
}

describePage('the stage on a phone', (stage) => {
  it.each([
    ['en', 'light'],
    ['zh', 'dark'],
  ])('has legible text and visible lesson buttons: %s, %s', async (lang, theme) => {
    const { page, errors } = await stage.browser.open('about:blank', { reducedMotion: 'reduce' });
    await page.setViewportSize({ width: 390, height: 844 });
    await page.goto(`${stage.home}?lang=${lang}&theme=${theme}`);
    await page.locator('a[href="#lesson=agree"]').click();
    for (const steps of [4, 2, 2, 2, 3, 3]) {
      for (let phase = 0; phase < 2 * steps; phase++) {
        await page.waitForSelector(phase % 2 === 0 ? '.choice:enabled' : '.lesson-answer');
        expect(await hardToRead(page), page.url()).toEqual([]);
        await page.locator(phase % 2 === 0 ? '.lesson-show' : '.lesson-next').click();
      }
      await page.locator('.lesson-nav a').click();
    }
    // Also check a lesson that draws five Raft logs, a step about the second of a lesson's two runs, and the
    // animation outside a lesson.
    for (const link of ['lesson=figure-8&step=2', 'lesson=prevote&step=3', 'live=on&members=5']) {
      await page.goto(`${stage.home}?lang=${lang}#${link}`);
      await page.reload();
      expect(await hardToRead(page), link).toEqual([]);
    }
    expect([...(await accessProblems(page)), ...(await axeViolations(page)), ...errors]).toEqual([]);
    await page.close();
  });
});

describePage('the stage', (stage) => {
  it('a click crashes the leader of a live run, and the election is slow enough to be seen', async () => {
    const { page, errors } = await stage.browser.open(
      `${stage.home}#live=on&scenario=empty-cluster&seed=1&members=3`,
    );
    await page.locator(leader).click();
    const entries = await page
      .getByRole('menuitem')
      .first()
      .waitFor()
      .then(() => page.getByRole('menuitem').allInnerTexts());
    expect(entries).toHaveLength(8);
    expect(entries.map((label) => /^\w+/.exec(label)?.[0])).toEqual(
      expect.arrayContaining(['crash', 'partition', 'pause', 'heal', 'put', 'look', 'more']),
    );
    await page.getByRole('menuitem', { name: /^more/ }).click();
    await page.getByRole('menuitem', { name: /^kill/ }).click();
    await page.waitForSelector('.ring-machines [aria-label*="down"]');
    for (const words of ['vote?', 'vote yes', 'leader'])
      await page.waitForFunction(`document.querySelector('.ring-labels').textContent.includes('${words}')`);
    expect(await accessProblems(page)).toEqual([]);
    await page.getByRole('button', { name: /^Back to the lanes/ }).click();
    expect(await page.locator('.pair').isVisible()).toBe(true);
    expect(errors).toEqual([]);
    await page.close();
  });

  it("has a legend, and a machine's menu does not cover the machine", async () => {
    const { page } = await stage.browser.open(`${stage.home}#live=on&members=5`, {
      reducedMotion: 'reduce',
    });
    await page.waitForSelector('.ring-machines circle');
    expect(await page.locator('.ring-labels text').allTextContents()).toEqual(
      expect.arrayContaining(['vote', 'heartbeat', 'response', 'election timer']),
    );
    for (const [width, height] of [
      [1280, 720],
      [820, 1100],
    ] as const) {
      await page.setViewportSize({ width, height });
      for (const machine of await page.locator('.ring-machines circle').all()) {
        await machine.click();
        await page.getByRole('menuitem').first().waitFor();
        const [disc, menu] = await Promise.all(
          [machine, page.getByRole('menu')].map((each) => each.boundingBox()),
        );
        if (!disc || !menu) throw new Error('expected the machine and its menu to be visible');
        const gap = Math.max(menu.x - disc.x - disc.width, disc.x - menu.x - menu.width);
        expect(gap).toBeGreaterThan(0);
        expect(gap).toBeLessThan(20);
        await page.keyboard.press('Escape');
      }
    }
    await page.close();
  });

  it('has a two-line headline on a phone, and prints without controls', async () => {
    const { page } = await stage.browser.open(`${stage.home}#live=on&members=5`, {
      reducedMotion: 'reduce',
    });
    await page.setViewportSize({ width: 390, height: 844 });
    await page.waitForSelector('.ring-machines circle');
    const [lines, wraps] = await page.evaluate<[number, string]>(`(() => {
      const { height, lineHeight, whiteSpace } = getComputedStyle(document.querySelector('.ring-news'));
      return [Math.round(parseFloat(height) / parseFloat(lineHeight)), whiteSpace];
    })()`);
    expect([lines, wraps]).toEqual([2, 'normal']);
    await page.emulateMedia({ media: 'print' });
    expect(await page.locator('.ring-bar > :visible').allTextContents()).toEqual([
      expect.stringMatching(/s$/),
    ]);
    await page.close();
  });

  it('fits the window with all its controls, and closes when the table opens', async () => {
    const { page } = await stage.browser.open(`${stage.home}#live=on&members=5`, {
      reducedMotion: 'reduce',
    });
    await page.waitForSelector('.ring-view .ring-machines circle');
    for (const [width, height] of [
      [390, 844],
      [844, 390],
      [1280, 400],
      [1280, 720],
    ] as const) {
      await page.setViewportSize({ width, height });
      await drawn(page);
      expect(await page.evaluate('document.documentElement.scrollHeight'), `${width} wide`).toBe(height);
    }
    await page.setViewportSize({ width: 844, height: 390 });
    await page.keyboard.press('/');
    await page.keyboard.type('crash');
    expect(await page.locator('.search-input').inputValue()).toBe('crash');
    await useTool(page, /table/i);
    await page.locator('.event-table').waitFor();
    await page.close();
  });

  it('dragging a link delays it, and clicking one opens its menu', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#live=on`, {
      reducedMotion: 'reduce',
    });
    await page.waitForSelector(leader);
    const {
      x = 0,
      y = 0,
      width = 0,
      height = 0,
    } = (await page.locator('.ring-grips line').first().boundingBox()) ?? {};
    const [middleX, middleY] = [Math.round(x + width / 2), Math.round(y + height / 2)];
    await page.mouse.move(middleX, middleY);
    await page.mouse.down();
    await page.mouse.move(middleX + 60, middleY);
    expect(await page.locator('.ring-pull').textContent()).toBe('delay: 120 ms');
    await page.mouse.move((page.viewportSize()?.width ?? 0) - 2, middleY);
    expect(
      await page.evaluate(`document.querySelector('.ring-pull').getBoundingClientRect().right <= innerWidth`),
    ).toBe(true);
    await page.mouse.move(middleX + 60, middleY);
    await page.mouse.up();
    await page.getByRole('button', { name: 'Play' }).click();
    await page.waitForFunction(`document.querySelector('.ring-labels').textContent.includes('120 ms')`);
    await page.mouse.click(middleX, middleY);
    await page.getByRole('menuitem', { name: 'delay by 200 ms' }).waitFor();
    expect(errors).toEqual([]);
    await page.close();
  });

  it('for other systems shows only roles that they have, short call labels, and no overlapping labels', async () => {
    const { page } = await stage.browser.open(`${stage.home}#lesson=gossip`, { reducedMotion: 'reduce' });
    const words = page.locator('figure:first-child .ring-labels text');
    await page.waitForSelector('.ring-machines circle');
    expect((await words.allTextContents()).filter((text) => /follower|running/.test(text))).toEqual(
      Array(4).fill('running'),
    );
    await page.goto(`${stage.home}?next#lesson=zookeeper&step=2`);
    await page.waitForSelector('.ring-machines circle');
    const texts = await words.allTextContents();
    expect(texts).toContain('sync');
    // Two held messages are at the same position, so only one gets a label.
    expect(texts.filter((text) => /^(?:propos\w+|commit)$/.test(text))).toHaveLength(1);
    await page.close();
  });

  it('has no styles that force page-wide style recalculation while the lanes zoom', async () => {
    stage.files.trace('zoomed.detcd', { events: 8000 });
    // Open the start page first, because it loads the cluster animation's CSS, which then stays loaded in the
    // timeline view.
    const { page } = await stage.browser.open(stage.home);
    await page.waitForSelector('.entry-card');
    await page.evaluate(`location.hash = 'trace=traces/zoomed.detcd'`);
    await page.waitForSelector('.facts');
    expect(await shareOf('RecalcStyleDuration', page, () => measureZoom(page, 1e10, 60))).toBeLessThan(0.15);
    await page.close();
  });

  it('does not lay out all its text again in each frame', async () => {
    stage.files.trace('played.detcd', { events: 20_000, members: 5 });
    const link = 'trace=traces/played.detcd&stage&t=0';
    const { page } = await stage.browser.open(`${stage.home}#${link}`);
    await page.waitForSelector('.ring-view .ring-machines circle');
    expect(await shareOf('LayoutDuration', page, () => measureStage(page, link, 60))).toBeLessThan(0.3);
    await page.close();
  });

  it('in a lesson shows nothing past the open question, and accepts answers by keyboard', async () => {
    const { page } = await stage.browser.open(`${stage.home}#lesson=election`, {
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
    // The scenario's description must be hidden, because it would give away the lesson's answers.
    expect(await page.locator('.run-name p').isVisible()).toBe(false);
    expect(await page.locator('.run').innerText()).not.toMatch(/pre-|lesson-/);
    await page.getByRole('button', { name: /^Back to the lanes/ }).click();
    expect(await page.locator('.run').innerText()).not.toMatch(/pre-/);
    await page.locator('.to-stage').click();
    await page.locator('.lesson').focus();
    await page.keyboard.press('b');
    await page.waitForSelector('.ring-machines [aria-label*="candidate"]');
    expect(await page.locator('.choice').nth(1).getAttribute('aria-pressed')).toBe('true');
    expect(await end()).toBeGreaterThan(before);
    expect((await page.locator('.lesson-next').boundingBox())?.y).toBeLessThan(650);
    await page.keyboard.press('PageDown');
    expect(page.url()).toContain('step=2');
    await page.close();
  });

  it('in a lesson reveals an answer only after its animation, which can be skipped', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#lesson=agree&step=3`);
    await page.waitForSelector('.ring-machines circle');
    // Record what the stage shows at the moment when the answer appears.
    await page.evaluate(`new MutationObserver(() => {
      if (document.querySelector('.lesson-answer, .choice.right')) window.news ??= document.querySelector('.ring-news').textContent;
    }).observe(document.querySelector('.lesson'), { childList: true })`);
    await page.locator('.ring-bar select').selectOption('4');
    await page.locator('.choice').first().click();
    await page.waitForSelector('.lesson-answer');
    expect(await page.evaluate('window.news')).toBe('c2 receives: x = 1');
    await page.locator('.ring-bar select').selectOption('0.25');
    await page.locator('.lesson-next').click();
    await page.locator('.choice').first().click();
    expect(await page.locator('.lesson-next').isDisabled()).toBe(true);
    await page.getByRole('button', { name: 'Skip' }).click();
    await page.waitForSelector('.lesson-answer');
    await page.locator('.ring-news', { hasText: 'c2 receives: no reply' }).waitFor();
    expect([...(await axeViolations(page)), ...errors]).toEqual([]);
    await page.close();
  });

  it('in a lesson marks the subject of a step, dims the rest, and keeps labels by their messages', async () => {
    const { page } = await stage.browser.open(`${stage.home}#lesson=agree&step=3&shown`, {
      reducedMotion: 'reduce',
    });
    await page.waitForSelector('.ring-halos rect');
    expect(await page.locator('.ring-machines [data-dimmed]').getAttribute('aria-label')).toMatch(/^n3/);
    await page.goto(`${stage.home}?next#lesson=election&step=2&shown`);
    await page.locator('.ring-labels text', { hasText: 'no-op' }).first().waitFor();
    const gaps = await page.evaluate<number[]>(`(() => {
      const heads = [...document.querySelectorAll('.ring-messages path')].map((each) => each.getBoundingClientRect());
      const gap = (a, b) => Math.max(a.x - b.x - b.width, b.x - a.x - a.width, a.y - b.y - b.height, b.y - a.y - a.height);
      const labels = [...document.querySelectorAll('.ring-labels text')].filter((each) => each.textContent === 'no-op');
      return labels.map((label) => Math.min(...heads.map((head) => gap(head, label.getBoundingClientRect()))));
    })()`);
    expect(Math.max(...gaps)).toBeLessThan(20);
    await page.close();
  });

  it('replays a run that was opened without its views, to draw its real timers and commands', async () => {
    const { page } = await stage.browser.open(
      `${stage.home}#scenario=lesson-election&seed=1&stage&t=2500000000`,
    );
    await page.waitForSelector('.ring-timers circle');
    expect(await page.locator('.ring-labels').textContent()).toMatch(/key1 = v\d/);
    await page.close();
  });

  it('in a lesson hides the scenario name, violations and results until the answer', async () => {
    const { page } = await stage.browser.open(`${stage.home}#lesson=read-index&step=4`, {
      reducedMotion: 'reduce',
    });
    await page.waitForSelector('.choice:enabled');
    await page.waitForSelector('.ring-machines circle');
    expect(`${await page.title()} ${await page.locator('body').innerText()}`).not.toMatch(/bug-|no response/);
    await page.evaluate(`document.querySelector('.tooltip').hidden = false`);
    expect(await page.locator('.tooltip').isVisible()).toBe(false);
    await page.evaluate(`location.hash = 'lesson=figure-8&step=4'`);
    await page.getByRole('heading', { name: 'The second leader returns' }).waitFor();
    await page.locator('.ring-news', { hasText: 'The second leader returns' }).waitFor();
    await page.locator('.lesson-show').click();
    await page.locator('.ring-news', { hasText: /entry \d+ is overwritten/ }).waitFor();
    await page.close();
  });

  it('takes a beginner through five lessons with one key, and shows no undefined term', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#lesson=agree`, {
      reducedMotion: 'reduce',
    });
    await page.setViewportSize({ width: 1280, height: 720 });
    const unknown = /member|cluster|\blog\b|entr[yi]|commit|append|\back\b|seed|serializable|pre-vote/i;
    const lessons = [
      ['Why agree at all?', 4, /leader|follower|term|vote/],
      ['One machine dies', 2, /leader|follower|term|vote/],
      ['A leader', 2, /\bterm/],
      ['A term', 2, /majority/],
      ['A majority', 3, unknown],
    ] as const;
    for (const [title, steps, notYetTaught] of lessons) {
      await page.getByRole('heading', { name: title, exact: true, level: 2 }).waitFor();
      for (let phase = 0; phase < 2 * steps; phase++) {
        await page.waitForSelector(phase % 2 === 0 ? '.choice:enabled' : '.lesson-answer');
        await page.waitForSelector('.ring-machines circle');
        const text = await page.locator('.run').innerText();
        expect([unknown.exec(text)?.[0], notYetTaught.exec(text)?.[0]], text).toEqual([undefined, undefined]);
        expect((await page.locator('.lesson-next').boundingBox())?.y).toBeLessThan(690);
        await page.keyboard.press('PageDown');
      }
      if (title !== 'A majority') await page.keyboard.press('PageDown');
    }
    await page.waitForSelector('.lesson-home');
    expect(await page.locator('.ring-machines [aria-label$="x = 3"]').count()).toBe(5);
    expect([...(await accessProblems(page)), ...(await axeViolations(page)), ...errors]).toEqual([]);
    await page.close();
  });
});
