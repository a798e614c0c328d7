import { expect, it } from 'vitest';
import { drawn, useTool } from './browser.ts';
import { describePage } from './viewer_fixture.ts';

describePage('a run’s page', (stage) => {
  const link = 'trace=traces/small.detcd';

  it('resizes the inspector by pointer and by keyboard', async () => {
    stage.files.trace('small.detcd', { events: 5000 });
    const { page, errors } = await stage.browser.open(`${stage.home}#${link}`);
    const inspector = page.locator('.inspector');
    await inspector.waitFor();
    const width = async (): Promise<number> => Math.round((await inspector.boundingBox())?.width ?? 0);
    expect(await width()).toBe(340);
    await page.mouse.move(1600 - 340, 500);
    await page.mouse.down();
    await page.mouse.move(1600 - 500, 500, { steps: 3 });
    await page.mouse.up();
    expect(await width()).toBe(500);
    await page.getByRole('separator', { name: 'Width of the inspector' }).press('ArrowRight');
    expect(await width()).toBe(476);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('links to the exact view, including the search', async () => {
    stage.files.trace('small.detcd', { events: 5000 });
    const { page } = await stage.browser.open(`${stage.home}#${link}`);
    await page.fill('.search-input', 'node:n1 type:append');
    await page.keyboard.press('Enter');
    await useTool(page, 'Copy a link to this view');
    await page.waitForURL(/filter=/);
    const [address, found] = [page.url(), await page.locator('.search-count').textContent()];
    expect(found).toMatch(/^1 of \d/);
    const other = await stage.browser.open(address);
    await other.page.waitForSelector('.inspector.has-selection');
    await drawn(other.page);
    expect(await other.page.locator('.search-input').inputValue()).toBe('node:n1 type:append');
    expect(await other.page.locator('.search-count').textContent()).toBe(found);
    await page.close();
    await other.page.close();
  });

  it("releases a run's memory after leaving it", async () => {
    stage.files.trace('small.detcd', { events: 5000 });
    const { page } = await stage.browser.open(`${stage.home}#${link}`);
    // A selector would keep a handle to the element, and so prevent GC.
    await page.waitForFunction(`document.querySelector('.facts') !== null`);
    await page.evaluate(`window.left = new WeakRef(document.querySelector('.timeline'))`);
    await page.evaluate(`location.hash = ''`);
    await page.locator('.entry-card').first().waitFor();
    await expect
      .poll(async () => {
        await page.requestGC();
        return page.evaluate('window.left.deref() === undefined');
      })
      .toBe(true);
    await page.close();
  });
});
