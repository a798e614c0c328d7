import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { drawn } from './browser.ts';
import { describePage } from './viewer_fixture.ts';

describePage('the first screen of a passing run', (stage) => {
  async function open(): Promise<Page> {
    const { page } = await stage.browser.open(`${stage.home}#scenario=leader-failover&seed=1`);
    await page.setViewportSize({ width: 1366, height: 768 });
    await page.waitForSelector('.chapter');
    await drawn(page);
    return page;
  }
  const legend = (page: Page): Promise<string[]> => page.locator('.center .legend li').allInnerTexts();

  it('has a summary and charts, and adds detail as a chapter and the keys zoom in', async () => {
    const page = await open();
    expect(await page.locator('.run-summary').innerText()).toMatch(
      /\d faults in 11\.2 s.*is linearizable.*isolate n\d.*is elected.*Served: \d+ of \d+.*\d+ checks passed/s,
    );
    expect(await page.locator('.check:visible').count()).toBe(0);
    expect(await page.locator('.top button:visible').count()).toBe(3);
    expect(await page.locator('.lane-label.of-chart .lane-name').allInnerTexts()).toEqual([
      'throughput',
      'latency',
      'errors',
    ]);
    // The clock reads 0 s, when no machine has a role yet.
    expect(await page.locator('.gutter').innerText()).not.toContain('leader');
    const far = await legend(page);
    expect(far).toEqual(expect.arrayContaining(['outage', 'leader']));
    expect(far).not.toContain('write');

    const axis = (): Promise<string | null> => page.locator('.axis').textContent();
    const whole = await axis();
    await page.locator('.chapter', { hasText: '(leader)' }).first().press('Enter');
    await drawn(page);
    expect(await axis()).not.toBe(whole);
    expect(await legend(page)).toContain('write');
    expect(await legend(page)).not.toContain('heartbeat');
    await page.keyboard.press('Enter');
    await drawn(page);
    expect(await axis()).toBe(whole);

    await page.keyboard.press('Enter');
    await page.locator('.chapters .jump', { hasText: 'is elected' }).click();
    expect(await page.locator('.event-description').innerText()).toMatch(/is leader in term/);
    await page.keyboard.press('z');
    await drawn(page);
    expect(await legend(page)).toContain('vote');
    await page.close();
  });

  it('describes the charts under the pointer', async () => {
    const page = await open();
    const box = await page.locator('.lane-label.of-chart').first().boundingBox();
    await page.mouse.move(300, (box?.y ?? 0) + 10);
    expect(await page.locator('.tooltip').innerText()).toMatch(/In \d+ ms: \d+ served, \d+ not served/);
    await page.close();
  });

  it('has a menu of tools that the keyboard opens, moves in and closes', async () => {
    const page = await open();
    const focused = (): Promise<string> => page.evaluate('document.activeElement.textContent');
    await page.getByRole('button', { name: 'Tools' }).press('Enter');
    await page.keyboard.press('ArrowUp');
    expect(await focused()).toContain('Keys and legend');
    await page.keyboard.press('Escape');
    expect([await page.locator('.tool-menu').isVisible(), await focused()]).toEqual([false, 'Tools']);
    await page.keyboard.press('Enter');
    await page.keyboard.press('Enter');
    await page.waitForSelector('.event-table');
    await page.close();
  });
});
