import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { drawn, useTool } from './browser.ts';
import { smallPng } from './small_png.ts';
import { describePage } from './viewer_fixture.ts';

const docs = fileURLToPath(new URL('../../../docs/', import.meta.url));

/** Checks that a screenshot exists in docs/. DETCD_UPDATE=1 regenerates it. */
async function picture(page: Page, name: string): Promise<void> {
  await drawn(page);
  const path = `${docs}${name}.png`;
  // The machine that takes the picture may have no Chinese font.
  if (process.env['DETCD_UPDATE'] === '1')
    writeFileSync(path, smallPng(await page.screenshot({ style: '.language { display: none }' })));
  expect(existsSync(path), `${path}: run with DETCD_UPDATE=1 to create it`).toBe(true);
}

describePage('docs/how-to/read-a-report.md', (stage) => {
  const tour = readFileSync(`${docs}how-to/read-a-report.md`, 'utf8').replaceAll(/\s+/g, ' ');

  /** Expects the guide to quote these strings exactly. */
  function expectQuoted(...words: readonly string[]): void {
    for (const each of words) expect(tour).toContain(each);
  }

  const label = async (page: Page, member: string): Promise<string> =>
    (await page.locator('.lane-label', { hasText: member }).innerText()).replaceAll(/\s+/g, ' ');

  it('describes the chapters of a passing run', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#scenario=leader-isolated&seed=1`);
    await page.setViewportSize({ width: 1280, height: 800 });
    const chapter = page.locator('.chapter', { hasText: 'isolate n2' }).last();
    await chapter.waitFor();
    const lines = await chapter.locator('.incident').allInnerTexts();
    expect(lines.length).toBeGreaterThanOrEqual(3);
    expectQuoted(...lines.slice(0, 3));
    await picture(page, 'tour-0');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('leads from the start page to the cause of a stale read, and matches the viewer', async () => {
    const { page, errors } = await stage.browser.open(stage.home, { reducedMotion: 'reduce' });
    await page.setViewportSize({ width: 1280, height: 800 });
    const panel = page.locator('.inspector');

    // Step 1: the verdict shows what is wrong.
    const linkName = 'A stale read: find out why in three minutes';
    expectQuoted(linkName);
    await page.getByRole('link', { name: linkName }).click();
    await page.waitForSelector('.verdict.failed');
    expect(await page.locator('.verdict').innerText()).toMatch(/failed: history\/linearizability/);
    expectQuoted(await page.locator('.violation-headline').innerText());
    const message = (await page.locator('.violation-text p').innerText()).replace(
      /^history\/linearizability: /,
      '',
    );
    const [, read = '', write = ''] =
      /^(get\(key\d\) = "[^"]+") by c\d+ began at .* after (put\(key\d, "[^"]+"\)) by/.exec(message) ?? [];
    expectQuoted(read, write);
    await page.locator('.violation summary').click();
    const why = await page.locator('.violation-text li').allInnerTexts();
    const reasons = why.filter((line) => line.includes('? No: '));
    expect(reasons).toHaveLength(2);
    await picture(page, 'tour-1');
    await page.locator('.violation summary').click();

    // Step 2: jump to where it happened.
    const show = page.getByRole('button', { name: /^Show it$/ });
    expectQuoted(await show.innerText());
    await show.click();
    await drawn(page);
    expect(await panel.innerText()).toMatch(/Illegal: get\(key\d\)/);
    expect(await label(page, 'n3')).toBe('n3 leader t2');
    expect(await label(page, 'n5')).toBe('n5 leader t3');
    expectQuoted('**n3, leader, term 2**', '**n5, leader, term 3**');
    await picture(page, 'tour-2');

    // Step 3: find the member that responded.
    expect(await panel.innerText()).toMatch(/n3 gets the request\s+\+[\d.]+ \S+\s+n3 responds/);
    expectQuoted('_n3 gets the request_, _n3 responds_');
    await page.keyboard.press(']');
    expect(await panel.innerText()).toMatch(/client request from c3 to n3/);
    await page.keyboard.press('m');
    expect(await panel.innerText()).toMatch(/n3 at this moment\s+role\s+leader\s+term\s+2/);
    expect(await panel.innerText()).toMatch(/caused \]\s+\+0 ns\s+client response from n3 to c3/);
    await page.keyboard.press('z');
    await drawn(page);
    expect(await page.locator('.axis').first().textContent()).toMatch(/3\.67\d* s/);
    await picture(page, 'tour-3');

    // Step 4: find the cause.
    await page.keyboard.press('Escape');
    expect(await panel.innerText()).toMatch(/injected bugs\s+local-reads/);

    // Double-check by listing all of the read's events.
    const [, operation = ''] = /\bop:(\d+)\b/.exec(tour) ?? [];
    await page.keyboard.press('/');
    await page.keyboard.type(`op:${operation}`);
    await page.keyboard.press('Enter');
    expect(await page.locator('.search-count').first().innerText()).toMatch(/1 of 6/);
    await useTool(page, 'Table of events');
    await page.getByLabel(`only search hits`).check();
    const rows = page.locator('.event-table').first();
    expect(await rows.innerText()).toContain('6 events');
    expect(await rows.innerText()).not.toMatch(/heartbeat to|appends/i);
    await picture(page, 'tour-4');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('steps through the events of the election', async () => {
    // The election that made the guide's read stale, zoomed in enough to show every message.
    const view = 'scenario=recorded-leader-isolated&seed=34&bugs=local-reads&from=3335000000&to=3356000000';
    const { page, errors } = await stage.browser.open(`${stage.home}?theme=dark#${view}`, {
      reducedMotion: 'reduce',
    });
    await page.setViewportSize({ width: 1600, height: 900 });
    await page.waitForSelector('.verdict.failed');
    for (let i = 0; i < 3; i++) await page.keyboard.press('e'); // oxlint-disable-line no-await-in-loop
    expect(await page.locator('.event-description').innerText()).toBe('n5 is leader in term 3');
    expect(errors).toEqual([]);
    await page.close();
  });
});
