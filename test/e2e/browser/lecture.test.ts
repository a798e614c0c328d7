import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { unpack } from '../../../viz/model/run_link.ts';
import { detcdIn } from '../../cli/run_here.ts';
import { testSeed } from '../../support/seed.ts';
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
  settled,
  stepTo,
} from './live_page.ts';
import { describePage } from './viewer_fixture.ts';

const news = (page: Page) => page.locator('.ring-news').textContent();
const nowNs = async (page: Page): Promise<number> => Number.parseFloat((await clock(page)) ?? '') * 1e9;
const schedule = async (page: Page) => (await unpack(param(page, 'acts') ?? '')).faultSchedule;

/** Page scripts that act within one task, so that nothing can finish between two of them. */
const script = {
  menu: (member: number, entry: RegExp): string => `{
    document.querySelector('.ring-machines [data-lane="${member}"]').dispatchEvent(new MouseEvent('click', { bubbles: true }));
    [...document.querySelectorAll('.act-menu button')].find(({ textContent }) => ${entry}.test(textContent)).click();
  }`,
  key: (key: string): string =>
    `document.querySelector('.ring-view').dispatchEvent(new KeyboardEvent('keydown', { key: '${key}', bubbles: true }));`,
  slide: (ms: number): string => `{
    const slider = document.querySelector('.ring-bar input');
    slider.value = ${ms};
    slider.dispatchEvent(new Event('input'));
  }`,
};

/** Counts the simulations that the page starts from time 0. */
const countStarts = `{
  const { postMessage } = Worker.prototype;
  window.starts = 0;
  Worker.prototype.postMessage = function (request, ...rest) {
    if (request.type === 'live') window.starts++;
    postMessage.call(this, request, ...rest);
  };
}`;

describePage('a lecture with a live cluster', (stage) => {
  async function open(hash: string) {
    const opened = await stage.browser.open(stage.home + hash, { reducedMotion: 'reduce' });
    await opened.page.setViewportSize({ width: 1366, height: 768 });
    await machine(opened.page, 'leader').waitFor();
    return opened;
  }

  it('applies two actions at once after playback, and replays only for one in the past', async () => {
    const { page, errors } = await open('#live=on&members=5&traffic=on&at=20000000000');
    await page.evaluate(countStarts);
    await playUntil(page, page.locator('.ring-bar b', { hasText: /^2[1-9]/ }).waitFor());
    await settled(page);
    const shown = await clock(page);
    await page.evaluate(script.menu(2, /^crash/) + script.menu(3, /^crash/));
    await settled(page);
    expect(await page.locator('.ring-machines [aria-label*=down]').count()).toBe(2);
    expect([await clock(page), await page.evaluate('starts')]).toEqual([shown, 0]);
    const working = page.evaluate(`new Promise((done) => {
      const sign = document.querySelector('.work-doing');
      new MutationObserver(() => sign.hidden || done(sign.textContent)).observe(sign, { attributes: true });
      ${script.slide(19_000) + script.menu(4, /^crash/) + script.menu(5, /^crash/)}
    })`);
    expect(await working).toContain('Replaying the run up to 19 s');
    await settled(page);
    expect(await schedule(page)).toMatchObject([
      { member: 4, atNs: 19e9 + 1 },
      { member: 5, atNs: 19e9 + 2 },
    ]);
    expect([await page.evaluate('starts'), errors]).toEqual([1, []]);
    await page.close();
  });

  it.each([0, 1])('gives quick actions, keys, Back and reload the run of slow ones (%i)', async (round) => {
    let state = (testSeed + round) * 7919 + 1;
    const below = (count: number): number => (state = (state * 48_271) % 2_147_483_647) % count;
    const keys = ['ArrowRight', 'ArrowRight', 'ArrowLeft', 'PageDown', 'PageDown', 'PageUp', 'End'];
    const action = (): string =>
      script.menu(1 + below(5), [/^partition: isolate/, /^heal its links/][below(2)] as RegExp);
    const some = (): string[] =>
      Array.from({ length: 2 + below(3) }, () =>
        below(2) === 0 ? action() : script.key(keys[below(keys.length)] as string),
      );
    // Back needs an entry of this run to return to, which an action in the past makes.
    const forkAndBack = (): string[] => [
      script.key('End'),
      action(),
      script.key('PageUp'),
      script.key('PageUp'),
      action(),
      'history.back();',
    ];
    const endings = [forkAndBack(), ['location.reload();'], forkAndBack(), []];
    const bursts = [0, 1, 2].map(() => [...some(), ...(endings.splice(below(endings.length), 1)[0] ?? [])]);
    bursts.push([action()]);
    const play = async (isQuick: boolean) => {
      const { page, errors } = await stage.browser.open(`${stage.home}#lessons`, { reducedMotion: 'reduce' });
      await page.waitForSelector('.lesson-cards');
      await page.evaluate(`location.hash = 'live=on&members=5&traffic=on'`);
      await settled(page);
      for (const burst of bursts)
        for (const step of isQuick ? [burst.join('\n')] : burst) {
          await page.evaluate(`window.before = document.querySelector('.run'); ${step}`);
          if (/reload|back\(/.test(step))
            await page.waitForFunction(`document.querySelector('.run') !== window.before`);
          await settled(page);
        }
      const faults = await schedule(page);
      await click(page, 'Finish and check');
      await page.waitForSelector('.live-bar', { state: 'detached' });
      const digest = param(page, 'digest');
      expect(errors).toEqual([]);
      await page.close();
      return { faults, digest };
    };
    const slow = await play(false);
    expect(slow.digest).toHaveLength(8);
    expect(await play(true)).toEqual(slow);
  });

  it('gives the keys to the stage, whichever button was clicked last', async () => {
    const { page, errors } = await open('#live=on&at=6000000000');
    await send(page, 'put');
    await click(page, 'Play');
    await click(page, 'Pause');
    for (const key of ['ArrowRight', 'Shift+ArrowRight', 'PageDown', 'End']) {
      await settled(page);
      const before = await nowNs(page);
      await page.keyboard.press(key);
      await settled(page);
      expect(await nowNs(page), key).toBeGreaterThanOrEqual(before);
    }
    expect(await nowNs(page)).toBeGreaterThanOrEqual(7e9);
    expect(await newest(page).textContent()).toContain('done, revision 2');
    await actOn(page, 'n1', /^pause/);
    await page.keyboard.press('Space');
    expect([
      await page.locator('.ring-go').textContent(),
      await page.locator('.act-menu').isVisible(),
    ]).toEqual(['Pause', false]);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('crosses out a dropped message, and says why a pre-vote is ignored', async () => {
    const { page, errors } = await open('#live=on&members=5');
    const leader = await nameOf(page, 'leader');
    await send(page, 'put');
    await stepTo(page, () => openMessage(page, /^AppendEntries \(MsgApp\)/));
    await choose(page, 'drop it');
    await settled(page);
    expect(await page.locator('[data-failed]').count()).toBe(1);
    await actOn(page, leader, /^crash/);
    await actOn(page, leader === 'n1' ? 'n2' : 'n1', /^time out/);
    await stepTo(page, async () => /ignores/.test((await news(page)) ?? ''));
    expect(await news(page)).toMatch(/^n\d ignores the pre-vote: it heard from its leader [\d.]+ .?s ago$/);
    expect(await labels(page)).toContain('ignored');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('builds Figure 8 of the Raft paper in at most 25 clicks, by the recipe of teach.md', async () => {
    const { page, errors } = await open('#live=on&members=5');
    await page.evaluate(`window.clicks = 0; addEventListener('pointerdown', () => window.clicks++, true)`);
    const act = async (name: string, entry: string | RegExp): Promise<void> => {
      await actOn(page, name, entry);
      await settled(page);
    };
    const skip = async (): Promise<void> => {
      await click(page, /^\+1 s/);
      await settled(page);
    };
    /** Returns the x of each cell with the put. */
    const copies = (): Promise<number[]> =>
      page.evaluate(
        `[...document.querySelectorAll('.ring-labels text')].filter((text) => text.textContent === 'a = 1').map((text) => text.x.baseVal[0].value)`,
      );
    await act('n1', 'elect this member');
    await act('n1', /^n2$/);
    await machine(page, 'n1:').click();
    expect(await axeViolations(page)).toEqual([]);
    await choose(page, 'put a key');
    await click(page, 'Send');
    await settled(page);
    await skip();
    expect(await copies()).toHaveLength(2);
    await act('n1', /^crash/);
    await act('n5', 'elect this member');
    await act('n5', 'power loss after its write');
    await act('n1', 'elect this member');
    await act('n1', /^n3$/);
    await skip();
    // A majority has the put, and it is still not committed.
    expect(await copies()).toHaveLength(3);
    await act('n1', /^crash/);
    await act('n5', 'elect this member');
    await skip();
    const [, index] = /^n5 overwrites entr\D*(\d+).*\(a = 1\) on n[23]$/.exec((await news(page)) ?? '') ?? [];
    expect(await labels(page)).toContain(index);
    expect(await copies()).toHaveLength(1);
    expect(await page.evaluate('window.clicks')).toBeLessThanOrEqual(25);
    await click(page, 'Finish and check');
    await page.waitForSelector('.verdict.passed');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('explains a storm of rejections, and skips over it', async () => {
    const { page, errors } = await open('#live=on');
    const leader = await nameOf(page, 'leader');
    const [liar = '', third = ''] = ['n1', 'n2', 'n3'].filter((name) => name !== leader);
    const skip = async (): Promise<void> => {
      await page.keyboard.press('End');
      await settled(page);
    };
    for (const name of [leader, liar]) await actOn(page, name, /^more/, /^fsync lies/);
    const put = async (): Promise<void> => {
      await machine(page, `${leader}:`).click();
      await choose(page, 'put a key');
      await click(page, 'Send');
    };
    await put();
    await skip();
    await actOn(page, 'cluster', 'power loss of all members');
    for (const name of [leader, liar]) await actOn(page, name, /^start/);
    await actOn(page, leader, 'elect this member');
    await skip();
    await actOn(page, third, /^start/);
    await skip();
    await put();
    await skip();
    expect(await news(page)).toMatch(/^A storm: n\d has committed another entry \d/);
    const before = await nowNs(page);
    await click(page, /skip ahead/);
    await settled(page);
    expect(await nowNs(page)).toBeCloseTo(before + 1e9, -7);
    await page.close();
    expect(errors).toEqual([]);
  });

  it('ends a lie and a stall, fits the whole menu on the screen, and changes the cluster’s size', async () => {
    const { page, errors } = await open('#live=on');
    const leader = await nameOf(page, 'leader');
    const follower = leader === 'n1' ? 'n2' : 'n1';
    await machine(page, `${follower}:`).click();
    await choose(page, /^more/);
    expect(
      await page
        .locator('.act-menu')
        .evaluate((menu) => [menu.scrollHeight - menu.clientHeight, menu.scrollWidth - menu.clientWidth]),
    ).toEqual([0, 0]);
    await choose(page, /^fsync lies/);
    await send(page, 'put');
    await page.keyboard.press('End');
    await actOn(page, follower, 'end the lie');
    await settled(page);
    expect(await machine(page, 'fsync lies').count()).toBe(0);
    await actOn(page, follower, /^more/, /^stall/);
    await machine(page, 'disk stalled').waitFor();
    await actOn(page, follower, 'end the stall');
    await machine(page, 'disk stalled').waitFor({ state: 'detached' });
    await page.getByLabel('Members', { exact: true }).selectOption('5');
    await machine(page, 'n5').waitFor();
    expect([param(page, 'acts'), errors]).toEqual([null, []]);
    await page.close();
  });

  it('returns from a fork to the run that was forked, and gives the fork’s exact command', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#scenario=lesson-election&seed=1`);
    await page.locator('.seed-control input').press('ArrowUp');
    await expect.poll(() => page.title()).toContain('seed 2');
    const digest = () => page.locator('.facts code').first().textContent();
    const forked = await digest();
    await page
      .locator('.stage')
      .first()
      .click({ button: 'right', position: { x: 333, y: 130 } });
    await choose(page, /^(crash|power loss|drop every)/);
    await click(page, 'Run to the end');
    await expect.poll(digest).not.toBe(forked);
    await useTool(page, /Runs and forks/);
    const words = (await page.locator('.fork-command').textContent())?.match(/'[^']*'|\S+/g) ?? [];
    const { out } = detcdIn(
      stage.files.folder,
      ...words.slice(2).map((word) => word.replaceAll("'", '')),
      '--json',
    );
    expect(JSON.parse(out).digest).toBe(await digest());
    await page.goBack();
    await expect.poll(digest).toBe(forked);
    expect(errors).toEqual([]);
    await page.close();
  });
});
