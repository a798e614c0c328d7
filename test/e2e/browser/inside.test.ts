import { writeFileSync } from 'node:fs';
import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { accessProblems } from './access.ts';
import { axeViolations } from './axe.ts';
import { drawn } from './browser.ts';
import { smallPng } from './small_png.ts';
import { describePage } from './viewer_fixture.ts';

const reduced = { reducedMotion: 'reduce' } as const;
const [laptop, phone] = [
  { width: 1366, height: 768 },
  { width: 390, height: 844 },
];

const stepOf = (page: Page): Promise<string | null> => page.getAttribute('.member-view', 'data-step');
const textOf = async (page: Page, part: string): Promise<string> =>
  (await page.textContent(`[data-part=${part}]`)) ?? '';

/** Presses the right arrow key until the view shows a step of this kind. */
async function stepTo(page: Page, kind: string): Promise<void> {
  for (let left = 30; left > 0 && (await stepOf(page)) !== kind; left--)
    await page.keyboard.press('ArrowRight');
  expect(await stepOf(page)).toBe(kind);
}

/** Lists what is wrong with the picture: items that overlap or leave their part, or a subject out of view. */
function pictureProblems(page: Page): Promise<string[]> {
  return page.evaluate(`(() => {
    const problems = [];
    const box = (element) => element.getBoundingClientRect();
    const within = (a, b) => a.left > b.left - 1 && a.right < b.right + 1 && a.top > b.top - 1 && a.bottom < b.bottom + 1;
    const overlap = (a, b) => Math.min(a.right, b.right) - Math.max(a.left, b.left) > 1 && Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > 1;
    const visible = (selector) => [...document.querySelectorAll(selector)].filter((each) => each.checkVisibility());
    const labels = visible('.tiers :is(.item, .part-name, .part-note)');
    for (const [at, label] of labels.entries()) {
      if (!within(box(label), box(label.closest('.member-part')))) problems.push(label.textContent + ' leaves its part');
      for (const other of labels.slice(at + 1))
        if (overlap(box(label), box(other))) problems.push(label.textContent + ' overlaps ' + other.textContent);
    }
    const active = visible('.member-part.is-active');
    if (active.length > 0 && !active.some((part) => within(box(part), box(document.querySelector('.tiers')))))
      problems.push('no active part is in view');
    return problems;
  })()`);
}

describePage('the view inside a member', (stage) => {
  it('follows a put by keyboard, cuts the power, recovers, and shares the fork as a link', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#inside`, reduced);
    await page.waitForSelector('[data-step=start]');
    await stepTo(page, 'walWrite');
    expect(
      [await textOf(page, 'cachedWal'), await textOf(page, 'wal')].map((text) => text.includes('put x = 2')),
    ).toEqual([true, false]);
    expect(await page.evaluate('document.getAnimations().length')).toBe(0);
    if (process.env['DETCD_UPDATE'] === '1') {
      await page.setViewportSize(laptop);
      writeFileSync(
        new URL('../../../docs/inside.png', import.meta.url),
        smallPng(await page.locator('main').screenshot()),
      );
    }
    expect([...(await axeViolations(page)), ...(await accessProblems(page))]).toEqual([]);
    await page.getByRole('button', { name: 'Cut the power' }).press('Enter');
    await page.waitForSelector('[data-step=crash]');
    expect(await page.textContent('.member-title')).toContain('loses 1 entry');
    await stepTo(page, 'readWal');
    expect(await textOf(page, 'log')).not.toContain('put x = 2');
    await page.getByRole('button', { name: 'Copy link' }).click();
    await page.waitForURL(/iv=/);
    const link = page.url();
    await page.getByRole('button', { name: 'Undo' }).click();
    expect(await stepOf(page)).toBe('walWrite');
    await page.setViewportSize(phone);
    await page.goto(`${link}&theme=dark`);
    await page.reload();
    await page.waitForSelector('[data-step=readWal]');
    expect([...(await axeViolations(page)), ...(await accessProblems(page))]).toEqual([]);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('plays by itself and moves items, unless motion is reduced', async () => {
    const { page } = await stage.browser.open(`${stage.home}#inside`);
    await page.waitForFunction(
      `document.querySelector('.tiers')?.getAnimations({ subtree: true }).length > 0`,
    );
    await page.close();
  });

  it('opens for any member of a live run, and leaves that run as it was', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#live=on&lanes=clients`, reduced);
    const now = await page.textContent('.live-now');
    await page.locator('.live-bar').getByRole('button', { name: 'Inside' }).click();
    await page.locator('.member-choice[aria-pressed=false]').first().click();
    await page.waitForSelector('.member-name:has-text("follower")');
    await page.getByRole('button', { name: 'put', exact: true }).click();
    await page.waitForSelector('[data-step=request]');
    await stepTo(page, 'forward');
    await stepTo(page, 'store');
    expect(await textOf(page, 'batch')).toContain('x = v2');
    expect(await axeViolations(page)).toEqual([]);
    await page.keyboard.press('Escape');
    await page.waitForSelector('.member-dialog', { state: 'detached' });
    expect(await page.textContent('.live-now')).toBe(now);
    expect(errors).toEqual([]);
    await page.close();
  });

  it.for(['wal', 'fsync', 'mvcc', 'isolation'])(
    'shows the subject of each step of the lesson %s, on a laptop and a phone',
    async (id) => {
      const { page, errors } = await stage.browser.open(`${stage.home}#lesson=${id}`, reduced);
      await page.waitForSelector('.member-view[data-step]');
      expect(await axeViolations(page)).toEqual([]);
      for (const size of [laptop, phone]) {
        await page.setViewportSize(size);
        await drawn(page);
        while ((await page.locator('.lesson-next').count()) > 0) {
          if ((await page.locator('.lesson-answer').count()) === 0)
            await page.locator('.lesson-show').click();
          await page.waitForSelector('.member-view[data-step]');
          expect(await pictureProblems(page), (await page.textContent('.lesson h3')) ?? '').toEqual([]);
          await page.locator('.lesson-next').click();
        }
        if (size === laptop) await page.locator('.lesson-steps button').first().click();
      }
      expect(errors).toEqual([]);
      await page.close();
    },
  );
});
