import { expect, it } from 'vitest';
import { describePage } from './viewer_fixture.ts';

describePage('layout stability', (stage) => {
  it('a live run wraps long values', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#live=on&lanes=clients`);
    await page.waitForSelector('.live-bar');
    await page.keyboard.press('p');
    await page.fill('#call-key', 'k'.repeat(120));
    await page.fill('#call-value', 'v'.repeat(400));
    await page.keyboard.press('Enter');
    await page.locator('.call-result.ok').click();
    await page.waitForSelector('.inspector.has-selection');
    const tooWide = await page.evaluate(`[...document.querySelectorAll('.inspector, .inspector *')]
      .filter((each) => each.scrollWidth > each.clientWidth + 1 && each.clientWidth > 1 && getComputedStyle(each).textOverflow !== 'ellipsis')
      .map((each) => each.tagName + '.' + each.className)`);
    expect.soft(tooWide).toEqual([]);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('an idle cluster opens on the stage, and its summary follows the run without taking the focus', async () => {
    // With reduced motion, the stage does not advance the run.
    const { page, errors } = await stage.browser.open(`${stage.home}#live=on`, { reducedMotion: 'reduce' });
    await page.waitForSelector('.on-stage');
    await page.keyboard.press('s');
    await page.locator('.lane-label', { hasText: /leader t/ }).click({ button: 'right' });
    await page.getByRole('menuitem', { name: 'crash: power loss' }).click();
    const summary = page.locator('.run-summary');
    await summary.filter({ hasText: '1 fault in 1.5 s' }).waitFor();
    const facts = await page.locator('.facts').textContent();
    await page.getByRole('button', { name: 'Resume' }).click();
    await page.locator('.chapter').first().focus();
    await summary.filter({ hasText: 'is elected in term' }).waitFor();
    expect(await summary.textContent()).not.toContain('in 1.5 s');
    expect(await page.locator('.facts').textContent()).not.toBe(facts);
    expect(await page.evaluate('document.activeElement.className')).toBe('chapter');
    expect(await page.getByRole('button', { name: 'Pause' }).isVisible()).toBe(true);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('a failing run opens with its causes, which stay visible while the user steps through them', async () => {
    const { page, errors } = await stage.browser.open(
      `${stage.home}#scenario=recorded-leader-isolated&seed=34&bugs=local-reads`,
    );
    const causes = page.locator('.why .jump');
    // The timeline opens on the steps, which are long after the start.
    expect(await page.locator('.axis text').first().textContent()).not.toMatch(/^0(?:\.0+)? s/);
    await causes.filter({ hasText: 'is elected in term 3' }).click();
    expect((await causes.allTextContents()).join('\n')).toMatch(
      /partition n3 .*n5: is elected in term 3.*n3: as leader in term 2/s,
    );
    expect(await page.locator('.inspector .event-description').first().textContent()).toMatch(
      /is leader in term 3/,
    );
    expect(await page.locator('.why [aria-current=true]').isVisible()).toBe(true);
    await page.keyboard.press('.');
    expect(await page.locator('.why').isVisible()).toBe(false);
    await page.getByRole('link', { name: 'Report' }).click();
    expect(await page.locator('.sequence').innerText()).toContain('as leader in term 2');
    expect(await page.locator('.fault-summary li').count()).toBe(
      await page.locator('.step.is-fault').count(),
    );
    expect(errors).toEqual([]);
    await page.close();
  });

  it('the start page does not shift when its cluster loads', async () => {
    const { page } = await stage.browser.open('about:blank');
    await page.setViewportSize({ width: 1920, height: 1080 });
    const { promise: seen, resolve } = withResolver();
    await page.route('**/run_worker-*', async (route) => {
      await seen;
      await route.continue();
    });
    await page.goto(stage.home);
    const card = await page.waitForSelector('.entry-card');
    // Focusing scrolls the page.
    await card.focus();
    const before = await card.boundingBox();
    expect(await page.locator('.home-key').count()).toBe(0);
    resolve();
    await page.waitForSelector('.home-key');
    expect(await page.locator('.entry-card').first().boundingBox()).toEqual(before);
    expect(await page.evaluate('document.activeElement.className')).toContain('entry-card');
    await page.close();
  });
});

function withResolver(): { promise: Promise<void>; resolve: () => void } {
  const waiting: (() => void)[] = [];
  const promise = new Promise<void>((resolve) => {
    waiting.push(resolve);
  });
  return { promise, resolve: () => waiting[0]?.() };
}
