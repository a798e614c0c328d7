/** `<detcd-run>` from its one script, and the viewer's own use of it. test/e2e/package has it under Vite. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { fixtureBytes, fixtureNames, fixturePath, fixturesNamed } from '../../support/formats/fixtures.ts';
import { axeViolations } from './axe.ts';
import { drawn, type Opened, useTool } from './browser.ts';
import { figuresOf, listRefusals, strictPolicy } from './element_page.ts';
import { built } from './page_files.ts';
import { describePage } from './viewer_fixture.ts';

describePage('<detcd-run>', (viewer) => {
  beforeAll(() => {
    const { files } = viewer;
    const failure = readFileSync(fixturePath('c9e1ce23/shrunk.detcd'));
    const page = readFileSync(join(built, 'standalone.html'), 'utf8');
    files.write('detcd-run.js', readFileSync(join(built, '../element/detcd-run.js')));
    files.write('refusals.js', listRefusals);
    files.write('passed.detcd', readFileSync(fixturePath('c9e1ce23/power-failure.detcd')));
    files.write('program.detcd', readFileSync(fixturePath('c9e1ce23/program.detcd')));
    files.write('failed.detcd', failure);
    files.write('report.html', page.replace('__DETCD_TRACE__', failure.toString('base64')));
  });

  const scripts = '<script src="refusals.js"></script><script src="detcd-run.js" defer></script>';
  const figure = (attributes: string): string => `<detcd-run ${attributes}></detcd-run>`;

  async function open(html: string): Promise<Opened> {
    viewer.files.write(
      'post.html',
      `<!doctype html><meta charset="utf-8"><link rel="icon" href="refusals.js">${html}`,
    );
    const opened = await viewer.browser.open(`${viewer.home}traces/post.html`);
    onTestFinished(() => opened.page.close());
    return opened;
  }

  it('opens every stored version of the trace, in one request each, under a strict policy', async () => {
    const names = [fixtureNames.trace, fixtureNames.traceLines].flatMap(fixturesNamed);
    const elements = names.flatMap((name) => {
      const src = name.replace('/', '-');
      viewer.files.write(src, readFileSync(fixturePath(name)));
      return ['timeline', 'stage'].map((view) => figure(`src="${src}" view="${view}" time="end"`));
    });
    const { page, errors, requests } = await open(
      strictPolicy + scripts + elements.join('') + figure('src="failed.detcd" view="steps"'),
    );
    expect(await figuresOf(page)).toEqual([...names.flatMap(() => ['timeline', 'stage']), 'steps']);
    expect(requests.filter((url) => /\.(?:detcd|gz)$/.test(url))).toHaveLength(names.length + 1);
    expect([errors, await page.evaluate('refused')]).toEqual([[], []]);
  });

  it('says in its box what is wrong with the trace or an attribute, and recovers', async () => {
    const newer = fixtureBytes('c9e1ce23/passed.detcd');
    viewer.files.write('cut.detcd', newer.subarray(0, 5000));
    newer.writeUInt32LE(999, 8);
    viewer.files.write('newer.detcd', newer);
    const cases = {
      '': /^Set src/,
      'src="gone.detcd"': /^gone\.detcd: .*404/,
      'src="cut.detcd"': /^cut\.detcd: truncated/,
      'src="newer.detcd"': /^newer\.detcd: a newer release.*999/,
      'src="report.html"': /found an HTML page/,
      'src="passed.detcd" view="ring"': /^view=ring: .*timeline, stage, steps/,
      'src="passed.detcd" from="2"': /^from=2: .*unit/,
      'src="passed.detcd" from="2s" to="1s"': /^to=1s: .*after 2s/,
      'src="passed.detcd" time="1h"': /^time=1h: the run ends at/,
      'src="passed.detcd" view="steps"': /did not fail/,
    };
    const { page } = await open(scripts + Object.keys(cases).map(figure).join(''));
    expect(await figuresOf(page)).toEqual(Object.values(cases).map((text) => expect.stringMatching(text)));
    await page.evaluate(`document.querySelectorAll('detcd-run')[1].src = 'passed.detcd'`);
    expect((await figuresOf(page))[1]).toBe('timeline');
  });

  it("has every member's lane in view at each size, whatever the page's styles", async () => {
    viewer.files.trace('five.detcd', { members: 5 });
    const sizes = ['360px; height: 240px', '720px; height: 400px', '1280px; height: 600px'];
    const { page } = await open(
      `${scripts}<style>* { font: 40px serif; letter-spacing: 9px } div, canvas { display: none }</style>
      <p class="legend">post</p>${sizes.map((size) => figure(`src="five.detcd" style="width: ${size}"`)).join('')}`,
    );
    await figuresOf(page);
    await drawn(page);
    const inView =
      await page.evaluate(`Array.from(document.querySelectorAll('detcd-run'), ({ shadowRoot: root }) =>
      [...root.querySelectorAll('.lane-label.member')]
        .filter((lane) => lane.offsetHeight > 20 && lane.offsetTop + lane.offsetHeight <= lane.parentElement.offsetHeight)
        .map((lane) => lane.firstChild.textContent + getComputedStyle(lane).letterSpacing.replace('normal', '')).join())`);
    expect(inView).toEqual(sizes.map(() => 'n1,n2,n3,n4,n5'));
    expect(await page.evaluate(`getComputedStyle(document.querySelector('p')).display`)).toBe('block');
  });

  it("follows the page's theme, unless it has its own", async () => {
    const { page } = await open(
      `${scripts}<style>.dark { color: oklch(0.9 0.01 250) }</style>
      ${figure('src="passed.detcd"')}${figure('src="passed.detcd" theme="light"')}`,
    );
    await figuresOf(page);
    const areDark = (): Promise<boolean[]> =>
      page.evaluate(`Array.from(document.querySelectorAll('detcd-run'), ({ shadowRoot: root }) =>
        root.querySelector('canvas').getContext('2d').getImageData(2, 1, 1, 1).data[1] < 100)`);
    await expect.poll(areDark).toEqual([false, false]);
    await page.evaluate(`document.body.className = 'dark'`);
    await expect.poll(areDark).toEqual([true, false]);
    await page.evaluate(`document.body.className = ''`);
    await expect.poll(areDark).toEqual([false, false]);
  });

  it('takes keys only with the focus, and leaves the address and the scrolling to the page', async () => {
    const { page, errors } = await open(
      `${scripts}<script>keys = []; addEventListener('keydown', ({ key }) => keys.push(key))</script>
      ${figure('id="a" src="passed.detcd" from="1s" to="6s"')}<p style="height: 2000px"></p>
      ${figure('id="b" src="program.detcd" view="steps" style="height: 240px"')}`,
    );
    await figuresOf(page);
    const state = (): Promise<unknown> =>
      page.evaluate('[a.currentTime, keys.join(), location.hash, scrollY]');
    await page.keyboard.press('ArrowRight');
    await page.evaluate('b.currentTime = 1000');
    await drawn(page);
    expect(await state()).toEqual([1, 'ArrowRight', '', 0]);
    expect(await page.evaluate(`b.shadowRoot.querySelector('.sequence').scrollTop`)).toBeGreaterThan(0);
    await page.keyboard.press('Tab');
    for (const key of ['ArrowRight', 'x']) await page.keyboard.press(key);
    expect(await state()).toEqual([1.1, 'ArrowRight,Tab,x', '', 0]);
    await page.mouse.move(400, 200);
    await page.mouse.wheel(0, 300);
    await expect.poll(() => page.evaluate('scrollY')).toBeGreaterThan(0);
    expect(errors).toEqual([]);
  });

  it('plays its period, and keeps a time that was set before it was defined', async () => {
    const { page } = await open(
      `${scripts}${figure('id="a" src="passed.detcd" view="stage" to="0.5s"')}<script>a.currentTime = 0.49</script>`,
    );
    await figuresOf(page);
    expect(await page.evaluate('[a.currentTime, a.paused, (a.play(), a.paused)]')).toEqual([
      0.49,
      true,
      false,
    ]);
    await expect.poll(() => page.evaluate('[a.currentTime, a.paused]')).toEqual([0.5, true]);
  });

  it('reports the moment at which it opens, and plays a period that a script has just set', async () => {
    const { page } = await open(
      `${scripts}${figure('id="a" src="passed.detcd" time="end"')}
      <script>seen = []; a.addEventListener('timeupdate', () => seen.push(a.currentTime))</script>`,
    );
    await figuresOf(page);
    expect(await page.evaluate('seen.at(-1) === a.duration')).toBe(true);
    await page.evaluate(`a.currentTime = 1; a.from = '3s'; a.to = '3.01s'; a.play()`);
    await expect.poll(() => page.evaluate('[a.currentTime, a.paused]')).toEqual([3.01, true]);
    expect(await page.evaluate('seen.filter((at) => at > 1 && at < 3)')).toEqual([]);
  });

  it('keeps its styles when it moves to another document', async () => {
    const { page } = await open(`${scripts}${figure('src="passed.detcd"')}<iframe id="frame"></iframe>`);
    await figuresOf(page);
    const heights = await page.evaluate(`((element) => [frame.contentDocument, document].map(({ body }) =>
      (body.append(element), element.offsetHeight)))(document.querySelector('detcd-run'))`);
    expect(heights).toEqual([400, 400]);
  });

  it('points at the right moment, and places its arrows, in a scaled slide', async () => {
    const steps = figure('src="failed.detcd" view="steps" style="width: 700px"');
    const { page } = await open(
      `${scripts}<div style="scale: 0.5">${figure('src="passed.detcd" from="2s" to="6s"')}${steps}</div>${steps}`,
    );
    await figuresOf(page);
    const { x = 0, y = 0, width = 0 } = (await page.locator('.overlay').boundingBox()) ?? {};
    await page.mouse.move(x + 0.75 * width, y + 50);
    await expect
      .poll(async () => parseFloat((await page.locator('text.cursor').textContent()) ?? ''))
      .toBeCloseTo(5, 1);
    const [scaled, plain] = await page.evaluate<string[]>(`[...document.querySelectorAll('[view=steps]')].map(
      ({ shadowRoot: root }) => Array.from(root.querySelectorAll('.lifeline'), (line) => Math.round(line.getBBox().x / 4)).join())`);
    expect(scaled).toBe(plain);
  });

  it('has a script that means the same in every encoding of a page', () => {
    expect(readFileSync(join(built, '../element/detcd-run.js'), 'utf8')).not.toMatch(/[^\p{ASCII}]/u);
  });

  it('has no violation of WCAG', async () => {
    const views = ['timeline', 'stage', 'steps'].map((view) =>
      figure(`src="failed.detcd" view="${view}" time="2s"`),
    );
    const { page } = await open(
      `<html lang="en"><title>post</title>${scripts}<main><h1>post</h1>${views.join('')}</main>`,
    );
    await figuresOf(page);
    expect(await axeViolations(page)).toEqual([]);
  });

  it("is the viewer's page in a low frame and with embed", async () => {
    const frames = ['#embed&t=1500000000', '#embed=timeline', '', '#from=0&to=1000000000'].map(
      (hash) => `<iframe src="report.html${hash}" width="720" height="400"></iframe>`,
    );
    const { page, errors } = await open(
      `${frames.join('')}<iframe src="report.html" width="1200" height="700"></iframe>`,
    );
    const frame = (at: number) => page.frameLocator(`iframe >> nth=${at}`);
    expect(await frame(0).locator('.stage-view + .figure-bar b').textContent()).toBe('1.500 s');
    await frame(1).locator('.timeline-view .lane-label.member').first().waitFor();
    await frame(2).locator('.steps-view .is-violation').waitFor();
    expect(await frame(3).locator('detcd-run').getAttribute('to')).toBe('1s');
    await frame(4).locator('.report').waitFor();
    expect(errors).toEqual([]);
  });

  it("shows Share's snippet for each view, with the trace that Share saves", async () => {
    const { page } = await viewer.browser.open(`${viewer.home}traces/report.html`);
    onTestFinished(() => page.close());
    const snippet = async (): Promise<string> => {
      const text = await page.getByRole('textbox', { name: /^Figure/ }).inputValue();
      await page.getByRole('button', { name: 'Close' }).click();
      return text;
    };
    await page.getByRole('button', { name: /^Share/ }).click();
    const saving = page.waitForEvent('download');
    await page.getByRole('button', { name: 'Save the trace' }).click();
    const saved = await saving;
    await saved.saveAs(join(viewer.files.folder, saved.suggestedFilename()));
    const snippets = [await snippet()];
    await page.evaluate(`location.hash = 'from=1000000000&to=1500000000'`);
    await useTool(page, /^Share/);
    snippets.push(await snippet());
    await page.evaluate(`location.hash = 'stage&t=1234500000'`);
    await page.getByRole('button', { name: /^Share this moment/ }).click();
    snippets.push(await snippet());
    expect(snippets.map((text) => / view=.*?(?=>)/.exec(text)?.[0])).toEqual([
      ' view="steps"',
      ' view="timeline" from="1s" to="1.5s"',
      ' view="stage" time="1.2345s"',
    ]);
    const post = await open(snippets.join(''));
    expect([await figuresOf(post.page), post.errors]).toEqual([['steps', 'timeline', 'stage'], []]);
  });
});
