import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { detcdIn } from '../../cli/run_here.ts';
import { axeViolations } from './axe.ts';
import { useTool } from './browser.ts';
import {
  actOn,
  choose,
  click,
  clock,
  labels,
  machine,
  nameOf,
  newest,
  openMessage,
  param,
  playUntil,
  send,
  stepTo,
} from './live_page.ts';
import { describePage } from './viewer_fixture.ts';

describePage('a live cluster, by clicks alone', (stage) => {
  // With reduced motion, the stage starts paused.
  async function open(hash: string) {
    const opened = await stage.browser.open(stage.home + hash, { reducedMotion: 'reduce' });
    await machine(opened.page, 'leader').waitFor();
    return opened;
  }

  async function save(page: Page, what: string): Promise<string> {
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.locator('.forks').getByRole('button', { name: what }).click(),
    ]);
    const path = join(stage.files.folder, download.suggestedFilename());
    await download.saveAs(path);
    return path;
  }

  /** Finishes the run, and checks that its share link, its trace and its scenario have its digest. */
  async function expectOneDigest(page: Page, verdict: 'passed' | 'failed'): Promise<void> {
    await click(page, /^Share/);
    const link = await page.locator('dialog[open] input').first().inputValue();
    await page.keyboard.press('Escape');
    await click(page, 'Finish and check');
    await page.waitForSelector('.live-bar', { state: 'detached' });
    await page.waitForSelector(`.verdict.${verdict}`);
    await useTool(page, /Runs and forks/);
    const digest = (await page.locator('.fork-list code').textContent()) ?? '';
    expect(digest).toHaveLength(8);
    const run = (...args: string[]) => JSON.parse(detcdIn(stage.files.folder, ...args, '--json').out);
    const replayed = run('replay', await save(page, 'Save the trace'));
    expect(replayed).toMatchObject({ same: true, found: expect.stringMatching(`^${digest}`) });
    expect(run('run', await save(page, 'Save the fault schedule'), '--seed', '1').digest).toBe(
      replayed.found,
    );
    const shared = await stage.browser.open(link.replace(/&stage$/, '&from=0').replace(/&t=\d+/, ''));
    expect(await shared.page.locator('.facts code').first().textContent()).toBe(replayed.found);
    await shared.page.close();
  }

  it('crashes its leader between an append and its sends, and the entry is overwritten', async () => {
    const { page, errors } = await open('#live=on&members=5');
    const leader = await nameOf(page, 'leader');
    const copies = async (): Promise<number> =>
      (await labels(page)).filter((text) => /^a ?= ?1$/.test(text)).length;
    await send(page, 'put');
    await stepTo(page, () => openMessage(page, /^AppendEntries \(MsgApp\)/));
    expect(await page.locator('.act-message').textContent()).toMatch(/prevLogIndex\d+prevLogTerm\d+/);
    expect(await axeViolations(page)).toEqual([]);
    await page.locator('.ring-news').click();
    // Let the simulation get ahead of the picture, as it does while it plays.
    const shown = await clock(page);
    await click(page, /^Next message/);
    await click(page, 'Previous event');
    await actOn(page, leader, /before its messages leave/);
    expect(await clock(page)).toBe(shown);
    await playUntil(page, machine(page, 'leader term 3').waitFor());
    expect(await newest(page).textContent()).not.toContain('done');
    await actOn(page, leader, /^start/);
    await stepTo(page, async () => (await machine(page, `${leader}: follower`).count()) > 0);
    expect(await copies()).toBe(1);
    await playUntil(page, expect.poll(copies).toBe(0));
    await expectOneDigest(page, 'passed');
    await page.keyboard.press('Escape');
    expect(await page.locator('.run-summary').textContent()).toMatch(/overwrit/);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('drops one vote, so that the election takes another term', async () => {
    const { page, errors } = await open('#live=on');
    const leader = await nameOf(page, 'leader');
    const [one = '', other = ''] = ['n1', 'n2', 'n3'].filter((name) => name !== leader);
    await actOn(page, leader, /^crash/);
    await actOn(page, other, /^time out/);
    await stepTo(page, async () => (await page.locator('[data-message]').count()) === 0);
    await actOn(page, one, /^time out/);
    await stepTo(page, () => openMessage(page, /^RequestVote response/));
    expect(await page.locator('.act-message').textContent()).toBe('term3voteGrantedtrue');
    await choose(page, 'drop it');
    await page
      .locator('.ring-news', { hasText: `vote response from ${other} to ${one} is dropped` })
      .waitFor();
    await playUntil(page, machine(page, 'leader').waitFor());
    expect(await machine(page, 'leader').getAttribute('aria-label')).toContain('term 4');
    await expectOneDigest(page, 'passed');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('loses an acknowledged write on lying disks, and still reads the key later', async () => {
    const { page, errors } = await open('#live=on');
    for (const name of ['n1', 'n2', 'n3']) await actOn(page, name, /^more/, /^fsync lies/);
    await send(page, 'put');
    await playUntil(page, newest(page).filter({ hasText: 'done' }).waitFor());
    await actOn(page, 'cluster', 'power loss of all members');
    await page.locator('.ring-news', { hasText: 'is lost' }).waitFor();
    await actOn(page, 'cluster', 'start every member');
    await click(page, /^Present/);
    await playUntil(page, page.locator('.ring-bar b', { hasText: /^[7-9]/ }).waitFor());
    await send(page, 'get');
    await playUntil(page, newest(page).filter({ hasText: 'no such key' }).waitFor());
    expect([await newest(page).isVisible(), await page.locator('.verdict').isVisible()]).toEqual([
      true,
      true,
    ]);
    await click(page, /^Stop presenting/);
    await expectOneDigest(page, 'failed');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('is restored by a reload, Back and Forward, and Back undoes a fork', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#lessons`, { reducedMotion: 'reduce' });
    await page.waitForSelector('.lesson-cards');
    await page.goto(`${stage.home}#live=on`);
    const leader = await nameOf(page, 'leader');
    await send(page, 'put');
    await stepTo(page, async () => (await newest(page).textContent())?.includes('done') === true);
    await actOn(page, leader, /^crash/);
    const picture = async () => {
      await machine(page, 'down').waitFor();
      return [await clock(page), (await labels(page)).sort(), await newest(page).textContent()];
    };
    const before = await picture();
    await page.reload();
    expect(await picture()).toEqual(before);
    await page.goBack();
    await page.waitForSelector('.lesson-cards');
    await page.goForward();
    expect(await picture()).toEqual(before);

    // An action that does not apply keeps the later ones.
    await page.getByLabel('Time, in milliseconds').fill('1450');
    const acts = param(page, 'acts');
    await click(page, 'Inject fault \u2026');
    await choose(page, 'start every member');
    await page.locator('.work-error', { hasText: 'does not apply' }).waitFor();
    expect([await clock(page), param(page, 'acts')]).toEqual(['1.45 s', acts]);

    await actOn(page, leader, /^pause/);
    await page.locator('.work-error', { hasText: 'forked at 1.45 s' }).waitFor();
    expect(await page.locator('.call-result').count()).toBe(0);
    await page.goBack();
    await machine(page, `${leader}: leader`).waitFor();
    await playUntil(page, machine(page, `${leader}: down`).waitFor());
    expect(await newest(page).textContent()).toContain('done');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('shows the inside of a member at the moment shown, with its watchers and leases', async () => {
    const { page, errors } = await open('#live=on&members=1');
    for (const kind of ['watch', 'grant']) {
      await click(page, 'Put, get \u2026');
      await page.selectOption('#call-kind', kind);
      await click(page, 'Send');
      await newest(page).filter({ hasText: kind }).waitFor();
    }
    await playUntil(page, page.locator('.ring-bar b', { hasText: /^2/ }).waitFor());
    await page.getByLabel('Time, in milliseconds').fill('1800');
    await click(page, 'Inside \u2026');
    await page.locator('.member-clients', { hasText: /synced \(1\).*Leases \(1\)/ }).waitFor();
    expect(await page.locator('.member-clock').textContent()).toBe('1.8 s');
    expect(await axeViolations(page)).toEqual([]);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('runs a scenario of the catalogue again with another seed', async () => {
    const { page, errors } = await stage.browser.open(
      `${stage.home}#scenario=calm-days&seed=5&durationMs=500`,
    );
    const digest = () => page.locator('.facts code').first().textContent();
    const before = await digest();
    await page.locator('.seed-control input').press('ArrowUp');
    await expect.poll(() => page.title()).toContain('seed 6');
    expect(await digest()).not.toBe(before);
    expect(param(page, 'durationMs')).toBe('500');
    expect(errors).toEqual([]);
    await page.close();
  });
});
