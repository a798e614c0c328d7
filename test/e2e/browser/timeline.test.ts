import { readFileSync } from 'node:fs';
import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { encodeRunFile } from '../../../sim/trace/codec.ts';
import { syntheticRun } from '../../viz/synthetic_trace.ts';
import { drawn, laneColors, lanePixels, type TestBrowser } from './browser.ts';
import { describePage } from './viewer_fixture.ts';

const small = { events: 12_000, seed: 7 };

async function axisLabels(page: Page): Promise<string[]> {
  return page.locator('svg.axis .tick text').allTextContents();
}

describePage('the timeline page', (stage) => {
  async function openSmall(): ReturnType<TestBrowser['open']> {
    stage.files.trace('small.detcd', small);
    const opened = await stage.browser.open(`${stage.home}?theme=light#trace=traces/small.detcd`);
    await opened.page.waitForSelector('.run');
    await drawn(opened.page);
    return opened;
  }

  it('shows the start page without a trace, and opens one from the file input', async () => {
    const { page, errors } = await stage.browser.open(stage.home);
    expect(await page.locator('h1').textContent()).toContain('Watch machines agree');
    await page.setInputFiles('input[type=file]', stage.files.trace('picked.detcd', small));
    await page.waitForSelector('.run');
    await drawn(page);
    expect(await page.locator('.run-name h1').textContent()).toBe('synthetic-storm');
    expect(await page.locator('.verdict').textContent()).toContain('failed: history/linearizability');
    expect(await laneColors(page)).toBeGreaterThan(20);
    expect(errors).toEqual([]);
    await page.close();
  });

  it("keeps the run's name readable next to a long violation id", async () => {
    const { page } = await openSmall();
    await page.evaluate(`document.querySelector('.verdict span:last-child').textContent =
      "failed: raft/commit-quorum + 1"`);
    for (const width of [1600, 1440, 1300]) {
      await page.setViewportSize({ width, height: 800 });
      const [title, verdict] = await Promise.all(
        ['.run-name h1', '.verdict'].map((part) => page.locator(part).boundingBox()),
      );
      expect(title?.width, `at ${width}`).toBeGreaterThan(200);
      expect((title?.x ?? 0) + (title?.width ?? 0), `at ${width}`).toBeLessThan(verdict?.x ?? 0);
    }
    await page.close();
  });

  it('opens a dropped file that is not gzipped', async () => {
    stage.files.trace('small.detcd', small);
    const { page, errors } = await stage.browser.open(stage.home);
    await page.evaluate(`(async () => {
      const bytes = await (await fetch('traces/small.detcd')).blob();
      const raw = await new Response(bytes.stream().pipeThrough(new DecompressionStream('gzip'))).blob();
      const transfer = new DataTransfer();
      transfer.items.add(new File([raw], 'raw.detcd'));
      window.dispatchEvent(new DragEvent('drop', { dataTransfer: transfer, cancelable: true }));
    })()`);
    await page.waitForSelector('.run');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('works as one file from file:// without a request', async () => {
    const { page, errors, requests } = await stage.browser.open(stage.files.standalone('run.html', small));
    await page.waitForSelector('.run');
    await drawn(page);
    expect(await laneColors(page)).toBeGreaterThan(20);
    // Lazily loaded modules are inlined too.
    await page.keyboard.press('?');
    await page.waitForSelector('dialog.help[open] .keys');
    await page.keyboard.press('Escape');
    await page.keyboard.press('x');
    await page.waitForSelector('dialog.export[open]');
    const run = syntheticRun({ events: 60_000 });
    const long = stage.files.write('long.detcd', encodeRunFile(run));
    await page.setInputFiles('input[aria-label="Trace file"]', long);
    await page.waitForFunction(
      `document.querySelector('.facts')?.textContent.includes('${run.info.digest}')`,
    );
    expect(requests.slice(1).filter((url) => !/^(data|blob):/.test(url))).toEqual([]);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('shows a large file before verifying it, and closes it if verification fails', async () => {
    const { page, errors } = await stage.browser.open(stage.home);
    const run = syntheticRun({ events: 250_000 });
    const bytes = encodeRunFile(run);
    const choose = (name: string, file: Uint8Array): Promise<void> =>
      page.setInputFiles('input[aria-label="Trace file"]', stage.files.write(name, file));
    // Corrupt the first event's kind.
    await choose('damaged.detcd', bytes.with(24 + new DataView(bytes.buffer).getUint32(12, true), 255));
    expect(await page.locator('.error').textContent()).toContain('damaged in section "kinds"');
    // Parsing fails first here, and the more precise checksum error then replaces its message.
    const fault = Buffer.from(bytes).indexOf('"kind":"crash"');
    await choose('misspelt.detcd', bytes.with(fault + '"kind":"'.length, 120));
    await page.waitForFunction(
      `/misspelt.*damaged in section "run info"/s.test(document.querySelector('.error')?.textContent)`,
    );
    const forged = encodeRunFile({ ...run, info: { ...run.info, digest: '0123456789abcdef' } });
    // Hold the worker's errors back. Otherwise the machine's speed decides whether the run is ever visible.
    await page.evaluate(`window.held = [];
      void (Worker.prototype.addEventListener = function (type, listener) {
        EventTarget.prototype.addEventListener.call(this, type, (event) =>
          event.data?.type === 'error' ? held.push(() => listener(event)) : listener(event));
      })`);
    const deliverError = async (): Promise<void> => {
      await page.waitForFunction('held.length > 0');
      await page.evaluate('held.shift()()');
    };
    await choose('forged.detcd', forged);
    await page.waitForSelector('.run');
    await deliverError();
    expect(await page.locator('.error').textContent()).toContain('expected digest 0123456789abcdef');
    // A late error for a file that is no longer open is ignored.
    await choose('forged.detcd', forged);
    await page.waitForSelector('.run');
    await choose('whole.detcd', bytes);
    await page.waitForFunction(
      `document.querySelector('.facts')?.textContent.includes('${run.info.digest}')`,
    );
    await deliverError();
    await page.waitForSelector('.why');
    await expect.poll(() => page.workers().filter((one) => one.url().includes('load_'))).toEqual([]);
    expect(await page.locator('.run').count()).toBe(1);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('reports a corrupt, a foreign and a missing file, and then opens a valid one', async () => {
    const { page } = await stage.browser.open(stage.home);
    await page.setInputFiles('input[type=file]', stage.files.write('photo.detcd', 'not a trace at all'));
    expect(await page.locator('.error').textContent()).toMatch(
      /photo\.detcd.*not a detcd trace.*"detcdtrc"/s,
    );
    await page.goto(`${stage.home}#trace=traces/nowhere.detcd`);
    await page.waitForFunction(`document.querySelector('.error')?.textContent.includes('404')`);
    const good = stage.files.trace('good.detcd', small);
    const torn = stage.files.write('torn.detcd', readFileSync(good).subarray(0, 9000));
    await page.setInputFiles('input[type=file]', torn);
    await page.waitForFunction(`document.querySelector('.error')?.textContent.includes('torn.detcd')`);
    expect(await page.locator('.error').textContent()).toMatch(/gzip|cut short|damaged/);
    expect(await page.locator('.error').textContent()).not.toMatch(/\.js:\d/);
    await page.setInputFiles('input[type=file]', good);
    await page.waitForSelector('.run');
    await page.close();
  });

  it('zooms by wheel, drag, keys and brush, and back to the whole run', async () => {
    const { page, errors } = await openSmall();
    const whole = await axisLabels(page);
    const before = await lanePixels(page);
    await page.mouse.move(700, 400);
    await page.mouse.wheel(0, -600);
    await drawn(page);
    const zoomed = await axisLabels(page);
    expect(zoomed).not.toEqual(whole);
    expect(await lanePixels(page)).not.toBe(before);
    await page.mouse.down();
    await page.mouse.move(400, 400, { steps: 4 });
    await page.mouse.up();
    await drawn(page);
    const dragged = await axisLabels(page);
    expect(dragged).not.toEqual(zoomed);
    await page.keyboard.press('ArrowRight');
    await page.keyboard.press('+');
    await drawn(page);
    expect(await axisLabels(page)).not.toEqual(dragged);
    await page.keyboard.press('0');
    await drawn(page);
    expect(await axisLabels(page)).toEqual(whole);
    const strip = await page.locator('.overview-strip').boundingBox();
    if (strip === null) throw new Error('no overview');
    await page.keyboard.press('+');
    await page.mouse.move(strip.x + 60, strip.y + 30);
    await page.mouse.down();
    await page.mouse.move(strip.x + 160, strip.y + 30, { steps: 4 });
    await page.mouse.up();
    await drawn(page);
    expect(await axisLabels(page)).not.toEqual(whole);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('describes what is under the pointer, and selects it on a click', async () => {
    const { page, errors } = await openSmall();
    const canvas = await page.locator('canvas.lanes').boundingBox();
    const label = await page.locator('.lane-label.member').nth(1).boundingBox();
    if (canvas === null || label === null) throw new Error('no lanes');
    await page.mouse.move(canvas.x + canvas.width * 0.7, label.y + label.height / 2);
    await page.waitForSelector('.tooltip:not([hidden])');
    expect(await page.locator('.tooltip').textContent()).toMatch(/n2 is (leader|follower)/);
    await page.mouse.click(canvas.x + canvas.width * 0.7, label.y + label.height / 2);
    await page.waitForSelector('.inspector.has-selection');
    expect(await page.locator('.inspector').textContent()).toMatch(
      /Arguments.*term.*n2 at this moment.*commit index/s,
    );
    expect(await page.locator('.live').textContent()).toMatch(/n2 is (leader|follower)/);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('goes to the violation and explains it', async () => {
    const { page, errors } = await openSmall();
    await page.click('.violation summary');
    expect(await page.locator('.violation li').count()).toBe(3);
    await page.click('.violation .strong');
    await drawn(page);
    expect(await page.locator('.inspector').textContent()).toMatch(/Operation.*Illegal: .*can't be placed/s);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('can be driven by the keyboard alone', async () => {
    const { page, errors } = await openSmall();
    const kind = (): Promise<string | null> => page.locator('.inspector .kind').textContent();
    await page.keyboard.press('e');
    expect(await kind()).toBe('role');
    await page.keyboard.press('f');
    expect(await kind()).toMatch(/fault|crash/);
    await page.keyboard.press('v');
    expect(await kind()).toBe('invoke');
    await page.keyboard.press('m');
    expect(await kind()).toBe('return');
    await page.keyboard.press('[');
    expect(await kind()).toBe('invoke');
    await page.keyboard.press(']');
    expect(await kind()).toBe('request send');
    await page.keyboard.press('M');
    expect(await kind()).toBe('request deliver');
    await page.keyboard.press('.');
    const description = await page.locator('.inspector .event-description').textContent();
    await page.keyboard.press(',');
    expect(await page.locator('.inspector .event-description').textContent()).not.toBe(description);
    await page.keyboard.press('?');
    await page.getByRole('dialog', { name: 'Keys' }).waitFor();
    await page.keyboard.press('Escape');
    expect(await page.getByRole('dialog', { name: 'Keys' }).isVisible()).toBe(false);
    await page.keyboard.press('t');
    expect(await page.locator('html').getAttribute('data-theme')).toBe('dark');
    await page.keyboard.press('Escape');
    expect(await page.locator('.inspector.has-selection').count()).toBe(0);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('keeps everything visible on a small screen', async () => {
    const { page, errors } = await openSmall();
    await page.setViewportSize({ width: 800, height: 900 });
    await drawn(page);
    for (const part of ['.verdict', 'canvas.lanes', '.overview', '.inspector']) {
      const box = await page.locator(part).first().boundingBox();
      expect(box, part).not.toBeNull();
      expect((box?.x ?? 0) + (box?.width ?? 0), part).toBeLessThanOrEqual(800);
      expect((box?.y ?? 0) + (box?.height ?? 0), part).toBeLessThanOrEqual(900);
    }
    expect(await page.evaluate('document.documentElement.scrollWidth <= innerWidth')).toBe(true);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('loads and zooms 100,000 events', async () => {
    stage.files.trace('large.detcd', { events: 100_000 });
    const { page, errors } = await stage.browser.open(`${stage.home}#trace=traces/large.detcd`);
    await page.waitForSelector('.run');
    await drawn(page);
    const whole = await axisLabels(page);
    await page.mouse.move(800, 400);
    for (let i = 0; i < 30; i++) {
      await page.mouse.wheel(0, -240);
      await drawn(page);
    }
    expect(await axisLabels(page)).not.toEqual(whole);
    expect(errors).toEqual([]);
    await page.close();
  });
});
