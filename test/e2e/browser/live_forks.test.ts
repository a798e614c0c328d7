import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { catalogue } from '../../../scenarios/catalogue.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { detcdHere } from '../../cli/run_here.ts';
import { drawn } from './browser.ts';
import { describePage } from './viewer_fixture.ts';

describePage('live runs and forks', (stage) => {
  const shownDigest = async (page: Page): Promise<string> =>
    (await page.locator('.facts code').first().textContent()) ?? '';

  const leaderLabel = (page: Page) => page.locator('.lane-label', { hasText: /leader t/ });

  async function finish(page: Page): Promise<void> {
    await page.getByRole('button', { name: `Finish and check` }).click();
    await page.waitForSelector('.live-bar', { state: 'detached' });
    await page.waitForSelector('.verdict.passed');
  }

  /** Clicks the save button named `what` in the forks dialog, and returns the path of the downloaded file. */
  async function save(page: Page, what: string): Promise<string> {
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.locator('.forks').getByRole('button', { name: what }).click(),
    ]);
    const path = join(stage.files.folder, download.suggestedFilename());
    await download.saveAs(path);
    return path;
  }

  it('start empty, lose their leader to a context menu, elect another, fork in the past, and replay', async () => {
    // With reduced motion, the stage does not advance the run.
    const { page, errors } = await stage.browser.open(`${stage.home}#scenarios`, { reducedMotion: 'reduce' });
    await page.waitForSelector('.live-form');
    await page.locator('#live-seed').fill('3');
    await page.getByRole('button', { name: 'Start it' }).click();
    await page.waitForSelector('.on-stage');
    await page.keyboard.press('s');
    await page.selectOption('.live-bar select', '2');
    await leaderLabel(page).waitFor();
    const first = (await leaderLabel(page).locator('.lane-name').textContent()) ?? '';
    await leaderLabel(page).click({ button: 'right' });
    expect(await page.getByRole('menu').getAttribute('aria-label')).toMatch(
      new RegExp(`^Actions for ${first}, at 1\\.5 s`),
    );
    await page.getByRole('menuitem', { name: 'crash: power loss' }).click();
    await page.waitForFunction(`document.querySelector('.live')?.textContent.startsWith('crash ${first}')`);
    await page.getByRole('button', { name: 'Resume' }).click();
    await page.waitForFunction(
      `[...document.querySelectorAll('.lane-label')].some((label) => /leader t/.test(label.textContent) && !label.textContent.startsWith('${first}'))`,
    );
    await page.getByRole('button', { name: 'Pause' }).click();
    await finish(page);
    const whole = await shownDigest(page);

    // The URL now links to the run, and the CLI replays it with the same digest.
    expect(new URL(page.url()).hash).toMatch(/^#v=3&build=.*&iv=[\w-]+&digest=/);
    await page.keyboard.press('r');
    const trace = await save(page, 'Save the trace');
    const replayed = detcdHere('replay', trace, '--json');
    expect(JSON.parse(replayed.out)).toMatchObject({ same: true, expected: whole, found: whole });
    expect(replayed.code).toBe(0);
    await page.keyboard.press('Escape');

    // Fork before the crash, with a different fault.
    const lanes = await page.locator('svg.overlay').first().boundingBox();
    const faults = await page.locator('.lane-label[data-lane="0"]').boundingBox();
    if (lanes === null || faults === null) throw new Error('no lanes');
    await page.mouse.click(lanes.x + lanes.width * 0.12, faults.y + 20, { button: 'right' });
    expect(await page.getByRole('menu').getAttribute('aria-label')).toMatch(/, at [\d.]+ s$/);
    await page.getByRole('menuitem', { name: 'partition into two halves' }).click();
    await page.getByLabel('Name of the fork').fill('split instead');
    await page.getByText('only my own faults').click();
    await page.getByRole('button', { name: 'Run to the end' }).click();
    await page.waitForFunction(`document.querySelector('.facts code')?.textContent !== '${whole}'`);
    const forked = await shownDigest(page);
    await page.keyboard.press('r');
    await page.waitForSelector('.forks[open]');
    expect(await page.locator('.fork-name').allTextContents()).toEqual(['the live run', 'split instead']);
    const forkTrace = await save(page, 'Save the trace');
    expect(JSON.parse(detcdHere('replay', forkTrace, '--json').out)).toMatchObject({
      same: true,
      found: forked,
    });
    const scenario = readFileSync(await save(page, 'Save the fault schedule as a scenario'), 'utf8');
    expect(scenario).toContain("nemesis.partition(['n1'], ['n2', 'n3']);");
    expect(readFileSync(await save(page, 'Save this exact run'), 'utf8')).toContain(`digest ${forked}`);

    // The fork and the original run are identical up to the fork point. Comparing them shows the first
    // difference.
    await page.getByRole('button', { name: 'Compare with the live run' }).click();
    await page.waitForSelector('.difference-text');
    const difference = (await page.locator('.difference-text').textContent()) ?? '';
    expect(Number(/Equal up to event ([\d,]+)/.exec(difference)?.[1]?.replaceAll(',', ''))).toBeGreaterThan(
      20,
    );
    expect(difference).toMatch(/this run[\d.]+ s: fault: partition/);
    await page.keyboard.press('d');

    // Switch back to the first run by name.
    await page.keyboard.press('r');
    await page.getByRole('button', { name: 'Show the live run' }).click();
    await page.waitForFunction(`document.querySelector('.facts code')?.textContent === '${whole}'`);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('open from their link, with a warning if the digest differs', async () => {
    const { page, errors } = await stage.browser.open(
      `${stage.home}#scenario=leader-isolated&seed=5&members=3&durationMs=4000`,
    );
    await page.waitForSelector('.run');
    const digest = await shownDigest(page);
    await page.keyboard.press('l');
    await page.waitForFunction(`location.hash.includes('digest=${digest.slice(0, 8)}')`);
    const link = page.url();
    const second = await stage.browser.open(link);
    await second.page.waitForSelector('.run');
    expect(await shownDigest(second.page)).toBe(digest);
    expect(await second.page.locator('.link-mismatch').count()).toBe(0);
    const wrong = await stage.browser.open(link.replace(/digest=\w+/, 'digest=00000000'));
    await wrong.page.waitForSelector('.link-mismatch');
    expect(await wrong.page.locator('.link-mismatch').textContent()).toContain(digest);
    const cut = await stage.browser.open(link.replace(/iv=[\w-]+/, 'iv=eNoz'));
    await cut.page.waitForSelector('.error');
    expect(await cut.page.locator('.error').textContent()).toContain('iv: expected a fault schedule');
    expect([...errors, ...second.errors, ...wrong.errors, ...cut.errors]).toEqual([]);
    for (const each of [page, second.page, wrong.page, cut.page]) await each.close();
  });

  it('work with the keyboard alone, and removing a fault creates a fork', async () => {
    const { page, errors } = await stage.browser.open(
      `${stage.home}#live=on&scenario=leader-isolated&seed=2&members=3&lanes=clients`,
    );
    await page.waitForSelector('.live-bar');
    const now = page.locator('.live-now');
    const before = await now.textContent();
    const facts = await page.locator('.facts').first().textContent();
    await page.keyboard.press('y');
    await page.waitForFunction(`document.querySelector('.facts')?.textContent !== ${JSON.stringify(facts)}`);
    await page.keyboard.press('a');
    expect(await page.locator('.act-head strong').textContent()).toBe('the cluster');
    await page.keyboard.press('p');
    await page.keyboard.press('End');
    await page.keyboard.press('ArrowUp');
    expect(await page.evaluate('document.activeElement.getAttribute("role")')).toBe('menuitem');
    await page.keyboard.press('Home');
    await page.keyboard.press('Enter');
    await page.waitForFunction(`document.querySelector('.live')?.textContent.startsWith('heal')`);
    await page.keyboard.press('g');
    await page.waitForFunction(`document.querySelector('.live-now')?.textContent !== '${before}'`);
    await page.keyboard.press('g');
    await drawn(page);
    await finish(page);
    const whole = await shownDigest(page);
    await page.keyboard.press('r');
    await page.getByRole('button', { name: /^Leave out: heal every link/ }).press('Enter');
    await page.waitForFunction(`document.querySelector('.facts code')?.textContent !== '${whole}'`);
    await page.keyboard.press('r');
    expect(await page.locator('.fork-name').nth(1).textContent()).toMatch(/^without heal every link at/);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('start in the middle of the window if no time is selected', async () => {
    const { page, errors } = await stage.browser.open(
      `${stage.home}#scenario=leader-isolated&seed=5&members=3&durationMs=4000`,
    );
    await page.waitForSelector('.facts');
    await page.locator('.lane-label', { hasText: 'n3' }).click({ button: 'right' });
    const scenario = catalogue.find(({ name }) => name === 'leader-isolated') ?? expect.unreachable();
    const { info } = runScenario({ scenario, seed: '5', members: 3, durationMs: 4000 });
    const [, seconds] = /^n3at ([\d.]+) s$/.exec((await page.locator('.act-head').textContent()) ?? '') ?? [];
    expect(Number(seconds)).toBeCloseTo(info.summary.virtualNs / 2e9, 2);
    await page.keyboard.press('Enter');
    const whole = await shownDigest(page);
    await page.getByRole('button', { name: 'Run to the end' }).click();
    await page.waitForFunction(`document.querySelector('.facts code')?.textContent !== '${whole}'`);
    await page.keyboard.press('r');
    expect(await page.locator('.fork-name').nth(1).textContent()).toMatch(/^crash n3/);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('search for the nearest passing run when a failing one is compared', async () => {
    const { page, errors } = await stage.browser.open(
      `${stage.home}#scenario=bug-deposed-leader-revokes&seed=3&bugs=deposed-leader-revokes`,
    );
    await page.waitForSelector('.verdict.failed');
    await page.keyboard.press('d');
    await page.waitForSelector('.difference-text');
    expect(await page.locator('.difference-text').textContent()).toMatch(
      /this run[\d.]+ s: fault: disk of n2 is stalled/,
    );
    expect(await page.locator('.second-name').textContent()).toMatch(/^without .*stall/);
    await page.keyboard.press('d');
    await page.keyboard.press('r');
    expect(await page.locator('.fork-list li').nth(1).textContent()).toMatch(/without .*stall.* passed/);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('can cancel the search for a passing run', async () => {
    const { page, errors } = await stage.browser.open(
      `${stage.home}#scenario=recorded-leader-isolated&seed=34&bugs=local-reads`,
    );
    await page.waitForSelector('.verdict.failed');
    await page.keyboard.press('d');
    await page.locator('.work-doing', { hasText: /0 of \d tried/ }).waitFor();
    await page.getByRole('button', { name: 'Stop', exact: true }).click();
    await page.locator('.work-doing').waitFor({ state: 'hidden' });
    expect(await page.locator('.work-error').isVisible()).toBe(false);
    // The cancelled task no longer blocks a new one.
    await page.keyboard.press('d');
    await page.locator('.work-doing', { hasText: /0 of \d tried/ }).waitFor();
    expect(errors).toEqual([]);
    await page.close();
  });
});
