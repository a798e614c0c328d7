/** The first screen, the timeline and the pictures of a failing run. */
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import type { Page } from 'playwright-core';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { verbatim } from '../../../sim/base/message.ts';
import { decodeRunFile, encodeRunFile, type RunFile } from '../../../sim/trace/codec.ts';
import { serve } from '../../cli/debugged_run.ts';
import { detcdIn } from '../../cli/run_here.ts';
import { installIn } from '../../sim/search/swarm/my_scenario.ts';
import { root } from '../../tidy/sources.ts';
import { headOf, TraceBuilder } from '../../viz/trace_builder.ts';
import { axeViolations } from './axe.ts';
import { drawn } from './browser.ts';
import { describePage } from './viewer_fixture.ts';

/** The tutorial's scenario, in which two lying disks lose a write. */
const [, scenario = ''] =
  /```js\n([^]*?)```/.exec(readFileSync(join(root, 'docs/tutorials/first-chaos-run.md'), 'utf8')) ?? [];

const text = async (page: Page, selector: string): Promise<string> =>
  (await page.locator(selector).allInnerTexts()).join(' ').replaceAll(/\s+/g, ' ');

/** Saves a picture from a dialog, and returns the file's bytes. */
async function save(page: Page, button: RegExp): Promise<Buffer> {
  const download = page.waitForEvent('download');
  await page.locator('dialog[open]').getByRole('button', { name: button }).click();
  return readFileSync(await (await download).path());
}

/** Returns the texts of a picture, as the browser's XML parser reads them. It throws if that fails. */
const textsOf = (page: Page, svg: Buffer): Promise<string[]> =>
  page.evaluate(`(() => {
    const picture = new DOMParser().parseFromString(${JSON.stringify(svg.toString())}, 'image/svg+xml');
    const wrong = picture.querySelector('parsererror, script');
    if (wrong !== null) throw new Error(wrong.textContent);
    return [...picture.querySelectorAll('text')].map(({ textContent }) => textContent);
  })()`);

describePage('a failing run', (stage) => {
  let run: RunFile;

  beforeAll(() => {
    const { folder } = stage.files;
    installIn(folder);
    mkdirSync(join(folder, 'temp'));
    stage.files.write('lies.mjs', scenario);
    expect(detcdIn(folder, 'run', './lies.mjs?lyingDisks=2', '--out', 'run').out).toContain('FAILED');
    run = decodeRunFile(gunzipSync(readFileSync(join(folder, 'run/trace.detcd'))));
  });

  async function open(url: string, selector: string): Promise<Page> {
    const { page, errors } = await stage.browser.open(url, { reducedMotion: 'reduce' });
    onTestFinished(async () => {
      await page.close();
      expect(errors).toEqual([]);
    });
    await page.setViewportSize({ width: 1366, height: 768 });
    await page.waitForSelector(selector);
    await drawn(page);
    return page;
  }

  it('shows that its side panel scrolls in a short window, and breaks no word of a state on a phone', async () => {
    const { page } = await stage.browser.open(`${stage.home}#trace=traces/run/trace.detcd&report`, {
      reducedMotion: 'reduce',
    });
    await page.setViewportSize({ width: 1280, height: 664 });
    const cue = () =>
      page.evaluate(`getComputedStyle(document.querySelector('.report-side'), '::after').opacity`);
    await page.locator('.report-side').waitFor();
    await expect.poll(cue).toBe('1');
    await page.evaluate(`document.querySelector('.report-side').scrollTop = 1e6`);
    await expect.poll(cue).toBe('0');
    await page.setViewportSize({ width: 390, height: 664 });
    const states = await page.locator('.sequence-states > span > span').all();
    expect(states.length).toBeGreaterThan(0);
    for (const state of states) expect((await state.boundingBox())?.height).toBeLessThan(24);
    await page.close();
  });

  it('opens with the violation and the experiments, and shades their window', async () => {
    const explanation = run.info.explanation ?? expect.unreachable();
    const { atNs, events } = explanation.steps.at(-3) ?? expect.unreachable();
    const source = { file: 'store.ts', line: 14 };
    const experiments = {
      window: {
        fault: 0,
        opens: {
          atNs,
          event: events[0] ?? 0,
          actor: 'n1',
          receiver: 'n2',
          label: verbatim('<b>sent</b>'),
          source,
        },
        closes: { atNs: atNs + 1, actor: 'n2', label: verbatim('synced') },
      },
      condition: { code: 'a < `b`', source, passesIf: true, atNs, otherRuns: 4 },
    };
    const info = { ...run.info, explanation: { ...explanation, experiments } };
    stage.files.write('experiments.detcd', encodeRunFile({ ...run, info }));
    const page = await open(`${stage.home}#trace=traces/experiments.detcd`, '.findings');
    expect(await text(page, '.findings li')).toMatch(
      /n1 → n2 <b>sent<\/b> store.ts:14 .* n2 synced without the fault/,
    );
    expect(await text(page, '.findings code')).toBe('a < `b`');
    expect(await text(page, '.report-figure')).toMatch(/\* means synced, but not durable.* 3\* /);
    expect(await axeViolations(page)).toEqual([]);
    await page.setViewportSize({ width: 1366, height: 560 });
    for (const part of ['.findings p:last-child', '.step.is-violation']) {
      const { y = Infinity, height = 0 } = (await page.locator(part).boundingBox()) ?? {};
      expect(y + height, part).toBeLessThanOrEqual(560);
    }
    await page.locator('.findings a').click();
    await expect.poll(() => text(page, '.legend')).toContain('the fault must land here');
    await page.setViewportSize({ width: 1000, height: 768 });
    await drawn(page);
    expect(await page.locator('.legend').evaluate((list) => list.scrollHeight - list.clientHeight)).toBe(0);
  });

  it('describes a loss under the pointer, and keeps the focus after Enter on a step', async () => {
    const page = await open(`${stage.home}#trace=traces/run/trace.detcd&from=0`, '.why .jump');
    await page.locator('.search-input').fill('n1 loses entries');
    for (const key of ['Enter', 'Escape', 'z']) await page.keyboard.press(key);
    await drawn(page);
    const [mark, lane] = await Promise.all(
      ['.overlay rect.selection', '.lane-label[data-lane="1"]'].map((each) =>
        page.locator(each).boundingBox(),
      ),
    );
    await page.mouse.move((mark?.x ?? 0) + 40, (lane?.y ?? 0) + 6);
    expect(await text(page, '.tooltip')).toMatch(/n1: loses entries \d+ to \d+ \(\d+ committed\)/);
    await page.locator('.inspector-body .jump').first().press('Enter');
    expect(await page.evaluate('document.activeElement.className')).toContain('inspector');
  });

  it('opens the database on the cluster, and says how far a chosen member lags', async () => {
    const page = await open((await serve(stage.files.folder, 'run')).url.href, '.debugger');
    // The steps need the whole height.
    expect(await page.getByRole('tabpanel').isVisible()).toBe(false);
    await page.locator('.step.failing', { hasText: 'commits entry' }).first().click();
    await page.getByRole('tab', { name: 'Database' }).click();
    const machine = page.getByRole('tabpanel').getByLabel('Machine');
    expect(await machine.inputValue()).toBe('etcd');
    await machine.selectOption('n3');
    await expect
      .poll(() => text(page, '[role=tabpanel]'))
      .toMatch(/n3 has applied entry \d+, and lags \d+ behind/);
  });

  it('exports well-formed pictures with a legend, whatever a program has logged or is called', async () => {
    const lines = [
      '\u001b[32mINFO\u001b[39m tick',
      'a\0b\u0008c\u000bd',
      'x\ud800y\udfff\uffff',
      ']]><script>&lt;"\'<!--',
    ];
    const builder = new TraceBuilder();
    builder.at(0, 1, 'boot');
    for (const [at, line] of lines.entries()) builder.at(100 + 200 * at, 1, 'log', { text: line });
    const name = lines.slice(2).join('');
    const lanes = [
      { id: 0, kind: 'world', name: 'world' },
      { id: 1, kind: 'machine', name },
      { id: 2, kind: 'machine', name: '\ufffe\ud800' },
    ] as const;
    const info = { ...headOf(), scenario: name, lanes, digest: builder.trace.digestText };
    stage.files.write('text.detcd', encodeRunFile({ info, trace: builder.trace }));
    const page = await open(`${stage.home}#trace=traces/text.detcd`, '.legend li');
    await page.keyboard.press('x');
    expect(await textsOf(page, await save(page, /SVG/))).toEqual(
      expect.arrayContaining(['INFO tick', lines[3], 'log line', expect.stringMatching(/^x.+y/)]),
    );
    expect((await save(page, /PNG/)).subarray(1, 4).toString()).toBe('PNG');
    for (const key of ['Escape', 's']) await page.keyboard.press(key);
    await page.getByRole('button', { name: /^Share/ }).click();
    expect((await textsOf(page, await save(page, /SVG/))).join()).toContain('\ufffd');
  });
});
