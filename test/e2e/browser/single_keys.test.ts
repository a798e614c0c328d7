import { beforeAll, expect, it } from 'vitest';
import { accessProblems } from './access.ts';
import { drawn, useTool } from './browser.ts';
import { describePage } from './viewer_fixture.ts';

describePage('single-character shortcuts', (stage) => {
  beforeAll(() => {
    stage.files.trace('small.detcd', {});
  });

  it('can be turned off, stay off in a new page, and can be turned on again', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#trace=traces/small.detcd`);
    await page.waitForSelector('.facts');
    await page.keyboard.press('?');
    expect(await accessProblems(page)).toEqual([]);
    await page.locator('#single-keys').press('Space');
    await page.keyboard.press('Escape');
    await page.keyboard.press('b');
    await drawn(page);
    expect(await page.locator('.event-table').isVisible()).toBe(false);
    const second = await stage.browser.open(`${stage.home}#trace=traces/small.detcd`);
    await second.page.waitForSelector('.facts');
    await second.page.keyboard.press('b');
    await drawn(second.page);
    expect(await second.page.locator('.event-table').isVisible()).toBe(false);
    // Buttons and non-character keys still work.
    await useTool(second.page, 'Keys and legend');
    await second.page.locator('#single-keys').check();
    await second.page.keyboard.press('Escape');
    await second.page.keyboard.press('b');
    await second.page.locator('.event-table').waitFor();
    expect([...errors, ...second.errors]).toEqual([]);
    await page.close();
    await second.page.close();
  });
});
