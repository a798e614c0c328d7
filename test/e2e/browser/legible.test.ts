import type { Page } from 'playwright-core';
import { beforeAll, expect, it } from 'vitest';
import { drawn } from './browser.ts';
import { describePage } from './viewer_fixture.ts';

/** Records every string drawn on a canvas, with the last rectangle filled before it. */
const notesTexts = `
  window.texts = new Map();
  const proto = CanvasRenderingContext2D.prototype;
  const { fillText, fillRect } = proto;
  let box = null;
  proto.fillRect = function (...args) { box = args; return fillRect.apply(this, args); };
  proto.fillText = function (text, x, y) { window.texts.set(text, { x, y, box }); return fillText.apply(this, arguments); };`;

const broken = 'scenario=recorded-leader-isolated&seed=34&bugs=local-reads';

interface DrawnText {
  readonly x: number;
  readonly y: number;
  readonly box: readonly [x: number, y: number, width: number, height: number];
}

describePage('legibility', (stage) => {
  beforeAll(() => stage.browser.runFirst(notesTexts));

  const texts = async (page: Page): Promise<ReadonlyMap<string, DrawnText>> =>
    new Map(await page.evaluate<[string, DrawnText][]>('[...window.texts]'));

  /** Whether the last matching element is fully visible, inside the window and every clipping ancestor. */
  const whole = (page: Page, selector: string): Promise<boolean> =>
    page.evaluate(`(() => {
      const element = [...document.querySelectorAll('${selector}')].at(-1);
      const { top, bottom, left, right } = element.getBoundingClientRect();
      if (element.scrollWidth > element.clientWidth && getComputedStyle(element).display !== 'inline') return false;
      for (let around = element.parentElement; around !== null; around = around.parentElement) {
        const box = around.getBoundingClientRect();
        if (getComputedStyle(around).overflow === 'visible') continue;
        if (top < box.top - 1 || bottom > box.bottom + 1 || left < box.left - 1 || right > box.right + 1) return false;
      }
      return top >= 0 && bottom <= innerHeight;
    })()`);

  it('a run lists violations first, and cuts off no label', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#${broken}`);
    await page.setViewportSize({ width: 1440, height: 900 });
    await page.waitForSelector('.violation');
    await drawn(page);
    expect(await page.locator('.verdict').innerText()).toMatch(/failed: history\/linearizability \+ 1/);
    for (const width of [1600, 1280, 1440]) {
      await page.setViewportSize({ width, height: 900 }); // oxlint-disable-line no-await-in-loop
      // oxlint-disable-next-line no-await-in-loop
      expect(await whole(page, '.verdict span:last-child'), `at ${width}`).toBe(true);
    }
    const marks = await page.locator('.checks .status').allTextContents();
    expect(marks).toEqual(marks.toSorted((a, b) => Number(b === 'failed') - Number(a === 'failed')));
    expect(marks[0]).toBe('failed');
    expect([...(await texts(page)).keys()].filter((text) => text.endsWith('\u2026'))).toEqual([]);

    // In a short lane, a bar's dashed outline must not cross its label.
    await page.evaluate('window.texts.clear()');
    await page.setViewportSize({ width: 1024, height: 700 });
    await page.keyboard.press('v');
    await drawn(page);
    const dashed = [...(await texts(page))].find(([text]) => text.startsWith('put key1 = c2.14'));
    if (dashed === undefined) throw new Error('the put without a response has no label');
    const { x, y, box } = dashed[1];
    expect(box[0]).toBeLessThanOrEqual(x);
    expect(box[0] + box[2]).toBeGreaterThan(x + 40);
    expect(Math.abs(box[1] + box[3] / 2 - y)).toBeLessThan(2);
    expect(errors).toEqual([]);
    await page.close();
  });

  it("a member's state scrolls into view when requested", async () => {
    const { page, errors } = await stage.browser.open(
      `${stage.home}#scenario=leader-isolated&seed=5&members=3&durationMs=4000&sel=300`,
    );
    await page.waitForSelector('.inspector.has-selection');
    await drawn(page);
    await page.keyboard.press('i');
    await page.waitForSelector('.inside details');
    await drawn(page);
    expect(await whole(page, '.inside .choices')).toBe(true);
    expect(await whole(page, '.inside details:first-of-type .facts')).toBe(true);
    expect(errors).toEqual([]);
    await page.close();
  });

  it("a lesson's choices are visible in a short window", async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#lesson=read-index&step=3`);
    await page.setViewportSize({ width: 1024, height: 700 });
    await page.waitForSelector('.lesson .choice:enabled');
    await drawn(page);
    expect(await whole(page, '.lesson .choice')).toBe(true);
    expect(errors).toEqual([]);
    await page.close();
  });

  it.for(['election', 'replication', 'wal', 'mvcc'])(
    'a phone shows every choice of the lesson %s',
    async (id) => {
      const { page, errors } = await stage.browser.open('about:blank', { reducedMotion: 'reduce' });
      await page.setViewportSize({ width: 390, height: 760 });
      await page.goto(`${stage.home}#lesson=${id}`);
      await page.waitForSelector('.lesson .choice:enabled');
      if (id === 'wal') expect(await whole(page, '[data-part=cachedWal]')).toBe(true);
      for (let left = await page.locator('.lesson-steps li').count(); left > 0; left--) {
        await page.waitForSelector('.lesson .choice:enabled');
        await drawn(page);
        const covered = await page.evaluate(`[...document.querySelectorAll('.choice')].filter((choice) => {
        const { x, top, bottom } = choice.getBoundingClientRect();
        return [top + 2, bottom - 2].some((y) => !choice.contains(document.elementFromPoint(x + 30, y)));
      }).map((choice) => choice.textContent)`);
        expect(covered).toEqual([]);
        expect(await page.locator('main').textContent()).not.toMatch(/setup.*setup.*setup.*setup/);
        await page.locator('.lesson-show').click();
        await page.locator('.lesson-next').click();
      }
      expect(errors).toEqual([]);
      await page.close();
    },
  );

  it('a live cluster with traffic opens on the stage, running, and a phone shows all members', async () => {
    const { page, errors } = await stage.browser.open('about:blank');
    await page.setViewportSize({ width: 390, height: 760 });
    await page.goto(`${stage.home}#live=on&members=5&traffic=on`);
    await page.locator('.on-stage .ring-go', { hasText: 'Pause' }).waitFor();
    for (const lane of [1, 2, 3, 4, 5])
      expect(await whole(page, `.ring-machines [data-lane="${lane}"]`)).toBe(true);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('the event table shows descriptions on a small screen', async () => {
    stage.files.trace('small.detcd', { events: 20_000, seed: 7 });
    const { page, errors } = await stage.browser.open(`${stage.home}#trace=traces/small.detcd&sel=700`);
    await page.setViewportSize({ width: 390, height: 800 });
    await page.waitForSelector('.facts');
    await drawn(page);
    const axis = await page.locator('.axis').textContent();
    await page.keyboard.press('b');
    await page.waitForSelector('.table-row.selected');
    const words = page.locator('.table-row.selected span:visible').last();
    expect(await words.innerText()).toMatch(/ .* /);
    expect((await words.boundingBox())?.x).toBeLessThan(200);
    expect(await page.locator('.table-row[data-event]').count()).toBeGreaterThan(5);
    await page.keyboard.press('b');
    await drawn(page);
    // After the table is closed, the timeline's axis is the same as before.
    expect(await page.locator('.axis').textContent()).toBe(axis);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('printing uses the light theme, whatever the screen uses', async () => {
    stage.files.trace('small.detcd', { events: 20_000, seed: 7 });
    const { page, errors } = await stage.browser.open(`${stage.home}?theme=dark#trace=traces/small.detcd`);
    await page.waitForSelector('.facts');
    await drawn(page);
    const corner = (event: string): Promise<[string, number]> =>
      page.evaluate(`(() => {
        dispatchEvent(new Event('${event}'));
        const [red] = document.querySelector('canvas.lanes').getContext('2d').getImageData(1, 1, 1, 1).data;
        return [document.documentElement.dataset.theme, red];
      })()`);
    expect(await corner('beforeprint')).toEqual(['light', 255]);
    const [theme, red] = await corner('afterprint');
    expect(theme).toBe('dark');
    expect(red).toBeLessThan(40);
    expect(errors).toEqual([]);
    await page.close();
  });
});
