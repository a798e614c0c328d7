import type { Page } from 'playwright-core';
import { beforeAll, expect, it } from 'vitest';
import { drawn } from './browser.ts';
import { describePage } from './viewer_fixture.ts';

/** Whether an element lies within the viewport of the lanes. */
function isInView(page: Page, selector: string): Promise<boolean> {
  return page.evaluate(`(() => {
    const [box, lanes] = ['${selector}', 'svg.overlay'].map((each) => document.querySelector(each)?.getBoundingClientRect());
    return box !== undefined && box.top >= lanes.top - 5 && box.bottom <= lanes.bottom + 5;
  })()`);
}

describePage('getting around a run', (stage) => {
  beforeAll(() => void stage.files.trace('small.detcd', { events: 5000, seed: 7 }));

  async function open(view: string, size = { width: 1366, height: 650 }) {
    const opened = await stage.browser.open('about:blank');
    await opened.page.setViewportSize(size);
    await opened.page.goto(`${stage.home}#trace=traces/small.detcd&lang=en${view}`);
    await opened.page.waitForSelector('.lane-label');
    return opened;
  }

  it('scrolls to the last lane by wheel and by touch', async () => {
    const { page, errors } = await open('', { width: 390, height: 664 });
    const isAtEnd = (): Promise<boolean> => isInView(page, '.lane-label:last-child');
    expect(await isAtEnd()).toBe(false);
    await page.locator('svg.overlay').hover();
    await page.mouse.wheel(0, 2000);
    await expect.poll(isAtEnd).toBe(true);
    await page.mouse.wheel(0, -2000);
    await expect.poll(isAtEnd).toBe(false);
    const touch = await page.context().newCDPSession(page);
    const { y = 0, height = 0 } = (await page.locator('svg.overlay').boundingBox()) ?? {};
    for (const x of [200, 30, 200, 30]) {
      for (const [type, share] of [
        ['touchStart', 0.9],
        ['touchMove', 0.5],
        ['touchMove', 0.1],
      ] as const)
        await touch.send('Input.dispatchTouchEvent', { type, touchPoints: [{ x, y: y + share * height }] });
      await touch.send('Input.dispatchTouchEvent', { type: 'touchEnd', touchPoints: [] });
    }
    await expect.poll(isAtEnd).toBe(true);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('restores the view after a reload, Back and a change of language', async () => {
    const { page, errors } = await open('');
    await page.fill('.search-input', 'node:client* kind:invoke');
    await page.keyboard.press('Enter');
    await page.locator('.stage').focus();
    for (const key of ['n', 'z', 'b']) await page.keyboard.press(key);
    await page.selectOption('.table-bar select >> nth=1', { label: 'invoke' });
    const see = async () => {
      await page.locator('.table-row.selected').waitFor();
      await drawn(page);
      return {
        event: await page.locator('.table-row.selected').getAttribute('data-event'),
        kind: await page.locator('.table-bar select').nth(1).inputValue(),
        query: await page.locator('.search-input').inputValue(),
        axis: await page.locator('svg.axis').textContent(),
        isInView: await isInView(page, '.overlay rect.selection'),
      };
    };
    const before = await see();
    expect(before.isInView).toBe(true);
    await page.reload();
    expect(await see()).toEqual(before);
    await page.evaluate(`location.hash = 'trace=traces/small.detcd&lang=en'`);
    await page.locator('.inspector:not(.has-selection)').waitFor();
    await page.goBack();
    expect(await see()).toEqual(before);
    await page.locator('.language').click();
    await page.getByRole('button', { name: 'English' }).waitFor();
    expect(await see()).toEqual(before);
    expect(page.url()).toContain('lang=zh');
    await page.evaluate('localStorage.clear()');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('keeps each value of the table under its heading', async () => {
    const { page } = await open('&table=all&tableKind=send');
    await page.waitForSelector('.table-row[data-event]');
    const edges = (row: string): Promise<number[]> =>
      page.evaluate(
        `[...document.querySelector('${row}').children].map((cell) => cell.getBoundingClientRect().left)`,
      );
    expect(await page.locator('.table-head').textContent()).toContain('totypeterm');
    expect(await edges('.table-row[data-event]')).toEqual(await edges('.table-head'));
    await page.close();
  });

  it('refuses a link to a file that was opened in a saved page', async () => {
    const { page } = await stage.browser.open(
      `${stage.files.standalone('first.html', { events: 2000, seed: 1 })}#sel=9`,
    );
    await page.waitForSelector('.inspector.has-selection');
    const other = stage.files.trace('other.detcd', { events: 2000, seed: 2 });
    await page.setInputFiles('body > input[type=file]', other);
    await page.getByText('seed 2', { exact: true }).first().waitFor();
    expect(await page.locator('.inspector.has-selection').count()).toBe(0);
    await page.keyboard.press('l');
    expect(await page.locator('.copied').textContent()).toContain('No link can open a file');
    await page.reload();
    await page.getByText('the viewer no longer has the file').waitFor();
    await page.goBack();
    await page.waitForSelector('.inspector.has-selection');
    expect(await page.locator('.run-seed').textContent()).toBe('seed 1');
    await page.close();
  });
});
