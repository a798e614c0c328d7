import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { join } from 'node:path';
import { detcdHere, detcdIn } from '../../cli/run_here.ts';
import { accessProblems } from './access.ts';
import { describePage } from './viewer_fixture.ts';

describePage('an empty cluster', (stage) => {
  const newest = (page: Page) => page.locator('.call-results .call-result').first();
  const waitForResult = async (page: Page, pattern: RegExp): Promise<void> => {
    await newest(page).filter({ hasText: pattern }).waitFor();
  };
  const leaderLabel = (page: Page) => page.locator('.lane-label', { hasText: /leader t/ });

  async function save(page: Page, what: string): Promise<string> {
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.locator('.forks').getByRole('button', { name: what }).click(),
    ]);
    const path = join(stage.files.folder, download.suggestedFilename());
    await download.saveAs(path);
    return path;
  }

  /** Starts a live run from the page of scenarios. */
  async function start(members: number): Promise<{ readonly page: Page; readonly errors: string[] }> {
    // With reduced motion, the stage does not advance the run.
    const { page, errors } = await stage.browser.open(`${stage.home}#scenarios`, { reducedMotion: 'reduce' });
    await page.fill('#live-members', String(members));
    await page.getByRole('button', { name: 'Start it' }).click();
    await page.waitForSelector('.on-stage');
    await page.keyboard.press('s');
    await leaderLabel(page).waitFor();
    expect(await page.locator('.call-results').textContent()).toMatch(/Send your own request/);
    return { page, errors };
  }

  it.each([3, 5])(
    'of %i members accepts a put, loses its leader, and still serves the value',
    async (members) => {
      const { page, errors } = await start(members);
      await page.keyboard.press('p');
      expect(await page.evaluate('document.activeElement.id')).toBe('call-key');
      expect(await accessProblems(page)).toEqual([]);
      await page.keyboard.type('city');
      await page.keyboard.press('Tab');
      await page.keyboard.type('Rome');
      await page.keyboard.press('Enter');
      await waitForResult(page, /^c1: put city = Rome *done, revision 2, after [\d.]+ ms$/);
      const first = (await leaderLabel(page).locator('.lane-name').textContent()) ?? '';
      await leaderLabel(page).click({ button: 'right' });
      await page.getByRole('menuitem', { name: 'crash: power loss' }).click();
      await page.locator('.lane-label', { hasText: first }).filter({ hasText: 'down' }).waitFor();

      // Use the menu of a client's lane. The form remembers the key.
      await page.locator('.lane-label', { hasText: 'c2' }).click({ button: 'right' });
      await page.getByRole('menuitem', { name: 'get a key \u2026' }).click();
      expect(await page.locator('#call-client').inputValue()).toBe('2');
      await page.keyboard.press('Enter');
      await waitForResult(page, /^c2: get city *= Rome, after [\d.]+ m?s$/);
      expect(await leaderLabel(page).textContent()).not.toContain(first);

      // Clicking the result selects its event on the timeline.
      await newest(page).click();
      expect(await page.locator('.inspector').textContent()).toContain('get city');
      await page.keyboard.press('Escape');
      await page.getByRole('button', { name: `Finish and check` }).click();
      await page.waitForSelector('.verdict.passed');
      const digest = await page.locator('.facts code').first().textContent();
      await page.keyboard.press('r');
      expect(await page.locator('.done-list').textContent()).toMatch(
        /c1: put city = Rome.*crash n.*c2: get city/s,
      );
      const replayed = detcdHere('replay', await save(page, 'Save the trace'), '--json');
      expect(JSON.parse(replayed.out)).toMatchObject({ same: true, found: digest });
      const scenario = await save(page, 'Save the fault schedule as a scenario');
      const run = detcdIn(stage.files.folder, 'run', scenario, '--seed', '1', '--json');
      expect([run.code, run.err]).toEqual([0, '']);
      expect(errors).toEqual([]);
      await page.close();
    },
  );

  it('of one member supports a kept-alive lease, a watch, and a request to a named member', async () => {
    const { page, errors } = await start(1);
    const send = async (kind: string, fields: Readonly<Record<string, string>> = {}): Promise<void> => {
      await page.getByRole('button', { name: 'Put, get \u2026' }).click();
      await page.selectOption('#call-kind', kind);
      for (const [id, value] of Object.entries(fields)) await page.fill(`#call-${id}`, value); // oxlint-disable-line no-await-in-loop
      await page.locator('.call-dialog').getByRole('button', { name: 'Send', exact: true }).click();
    };
    await send('grant', { lease: '7', ttl: '2' });
    await waitForResult(page, /^c1: grant lease 7 of 2 s and keep it alive *done, after/);
    await send('watch', { key: 'a' });
    await waitForResult(page, /^c1: watch a *no events received yet$/);
    await send('put');
    await waitForResult(page, /^c1: put a = 1 *done, revision 2, after/);
    await send('put', { 'put-lease': '7' });
    await waitForResult(page, /^c1: put a = 1 with lease 7 *done, revision 3, after/);
    await page
      .locator('.call-result', { hasText: /watch a *2 events, the last: put a = 1 at revision 3/ })
      .waitFor();
    await send('stopKeeping');
    await waitForResult(page, /^c1: stop renewing lease 7 *done$/);
    await page.selectOption('.live-bar select', '10');
    await page.getByRole('button', { name: 'Resume' }).click();
    await page.locator('.call-result', { hasText: /3 events, the last: delete a at revision 4/ }).waitFor();
    await page.getByRole('button', { name: 'Pause' }).click();
    await send('stopKeeping');
    await page.locator('.work-error', { hasText: 'does not apply now' }).waitFor();
    await page.locator('.lane-label', { hasText: 'n1' }).click({ button: 'right' });
    await page.getByRole('menuitem', { name: 'get a key \u2026' }).click();
    expect(await page.locator('#call-via').inputValue()).toBe('1');
    await page.keyboard.press('Enter');
    await waitForResult(page, /^c1: get a at n1 *no such key, after/);
    // The form itself rejects an empty key.
    await page.keyboard.press('p');
    await page.fill('#call-key', '');
    await page.keyboard.press('Enter');
    expect(await page.locator('.call-dialog').isVisible()).toBe(true);
    await page.keyboard.press('Escape');
    expect(await page.locator('.call-dialog').isVisible()).toBe(false);
    expect(errors).toEqual([]);
    await page.close();
  });

  it("can send a request in a recorded run's past, as a fork", async () => {
    const { page, errors } = await stage.browser.open(
      `${stage.home}#scenario=leader-isolated&seed=5&members=3&durationMs=4000`,
    );
    await page.waitForSelector('.facts');
    const before = await page.locator('.facts code').first().textContent();
    const lanes = await page.locator('svg.overlay').first().boundingBox();
    if (lanes === null) throw new Error('no lanes');
    await page.mouse.click(lanes.x + lanes.width * 0.4, lanes.y + 40, { button: 'right' });
    await page.getByRole('menuitem', { name: 'put a key \u2026' }).click();
    expect(await page.locator('.call-dialog').textContent()).toMatch(/At [\d.]+ s\./);
    await page.keyboard.press('Enter');
    await page.waitForSelector('.fork-dialog[open]');
    await page.getByRole('button', { name: 'Run to the end' }).click();
    await page.waitForFunction(`document.querySelector('.facts code')?.textContent !== '${before}'`);
    await page.keyboard.press('r');
    expect(await page.locator('.fork-name').nth(1).textContent()).toBe('c1: put a = 1');
    expect(errors).toEqual([]);
    await page.close();
  });
});
