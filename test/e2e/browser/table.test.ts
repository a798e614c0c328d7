import { beforeAll, expect, it } from 'vitest';
import { type TestBrowser, drawn } from './browser.ts';
import { describePage } from './viewer_fixture.ts';

describePage('search and the table of events', (stage) => {
  beforeAll(() => {
    stage.files.trace('small.detcd', { events: 12_000, seed: 7 });
  });

  async function open(view = ''): ReturnType<TestBrowser['open']> {
    const opened = await stage.browser.open(`${stage.home}?theme=light#trace=traces/small.detcd${view}`);
    await opened.page.waitForSelector('.run');
    await drawn(opened.page);
    return opened;
  }

  it('steps through the hits by keyboard and shows the position', async () => {
    const { page, errors } = await open();
    await page.keyboard.press('/');
    await page.keyboard.type('kind:role nobody');
    await page.waitForFunction(`document.querySelector('.search-count').textContent === '0'`);
    await page.fill('.search-input', 'kind:role term:1');
    await page.keyboard.press('Enter');
    expect(await page.locator('.search-count').textContent()).toMatch(/^1 of \d+$/);
    expect(await page.locator('.inspector .kind').textContent()).toBe('role');
    await page.locator('.stage').focus();
    await page.keyboard.press('n');
    expect(await page.locator('.search-count').textContent()).toMatch(/^2 of /);
    await page.keyboard.press('N');
    await page.keyboard.press('N');
    expect(await page.locator('.search-count').textContent()).toMatch(/^(\d+) of \1$/);
    await page.fill('.search-input', 't:never');
    await page.waitForFunction(`document.querySelector('.search-count').textContent.includes('never')`);
    expect(await page.locator('.search-input').getAttribute('aria-invalid')).toBe('true');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('scrolls to the selected event and renders only visible rows', async () => {
    const { page, errors } = await open('&sel=6000');
    await page.keyboard.press('b');
    const selected = page.locator('.table-row.selected');
    await selected.waitFor();
    expect(await selected.getAttribute('data-event')).toBe('6000');
    expect(await page.locator('.table-row[data-event]').count()).toBeLessThan(40);
    expect(await page.locator('.table-scroller').getAttribute('aria-rowcount')).toMatch(/^12\d{3}$/);
    await page.keyboard.press('ArrowDown');
    expect(await selected.getAttribute('data-event')).toBe('6001');
    expect(await page.locator('.inspector .head').textContent()).toContain('6,001');
    await page.keyboard.press('End');
    expect(Number(await selected.getAttribute('data-event'))).toBeGreaterThanOrEqual(11_999);
    await page.locator('.table-row[data-event]').nth(2).click();
    expect(await page.locator('.table-row[data-event]').nth(2).getAttribute('class')).toContain('selected');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('filters by kind, with its arguments as columns, and by search hits', async () => {
    const { page, errors } = await open();
    await page.keyboard.press('b');
    await page.selectOption('.table-bar select >> nth=1', { label: 'vote' });
    expect(await page.locator('.table-head').textContent()).toBe('eventtimelanetermvoted for');
    await page.selectOption('.table-bar select >> nth=0', { label: 'n2' });
    expect(new Set(await page.locator('.table-row[data-event] span:nth-child(3)').allTextContents())).toEqual(
      new Set(['n2']),
    );
    await page.fill('.search-input', 'term:1');
    await page.waitForFunction(`document.querySelector('.search-count').textContent !== ''`);
    await page.check('#only-hits');
    expect(await page.locator('.table-row[data-event]').count()).toBe(1);
    await page.hover('.table-row[data-event]');
    await drawn(page);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('opens a link to a view, and follows another without reloading the trace', async () => {
    const { page, errors, requests } = await open('&from=1000000000&to=1100000000&sel=500');
    expect(await page.locator('.inspector .head').textContent()).toContain('event 500');
    // Ignore assets: the viewer preloads more code at an unpredictable time.
    const loads = (): string[] => requests.filter((url) => !url.includes('/assets/'));
    const loaded = loads();
    expect(loaded.join()).toContain('.detcd');
    await page.evaluate(`location.hash = location.hash.replace('sel=500', 'sel=501')`);
    await page.waitForFunction(
      `document.querySelector('.inspector .head').textContent.includes('event 501')`,
    );
    expect(loads()).toEqual(loaded);
    expect(errors).toEqual([]);
    await page.close();
  });
});
