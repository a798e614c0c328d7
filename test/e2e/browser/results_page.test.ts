import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it } from 'vitest';
import { detcdIn } from '../../cli/run_here.ts';
import { project } from '../../sim/runtimes/node/project.ts';
import { resultsText } from '../../viz/results/results.ts';
import { accessProblems } from './access.ts';
import { describePage } from './viewer_fixture.ts';
import { serve } from '../../cli/debugged_run.ts';
import { shopFiles } from '../../cli/shop_project.ts';
import { resultsIn } from '../../sim/report/saved_page.ts';
import { axeViolations } from './axe.ts';

describePage('the results page', (stage) => {
  function testedProject(): string {
    const folder = project(shopFiles);
    spawnSync(process.execPath, ['shop.test.mjs'], {
      cwd: folder,
      env: { ...process.env, VITEST: undefined },
    });
    return folder;
  }

  it("opens a test's passing seed by keyboard under `detcd view`, and its failure", async () => {
    const { page, errors } = await stage.browser.open((await serve(testedProject(), 'runs')).url.href);
    await page.getByRole('searchbox').fill('passed');
    await page.locator('.subjects summary:visible').press('Enter');
    expect(await page.getByRole('row', { name: /^pause/ }).textContent()).toMatch(/not tested.*2 tries$/);
    const figures = page.locator('.figures');
    expect(await figures.textContent()).toMatch(/^[\d.]+%: .* served\. Longest outage: [\d.]+ m?s/);
    const [seed = ''] = /seed \d+/.exec((await figures.getByRole('button').textContent()) ?? '') ?? [];
    await figures.getByRole('button').press('Enter');
    await page.waitForSelector('.debugger');
    expect(await page.title()).toContain(seed);
    await page.goBack();
    await page.locator('.leading').click();
    expect(await page.locator('.report-message').textContent()).toContain('sold out');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('is accessible as a saved file, shows the command of a pass, and links to a report', async () => {
    const { href } = pathToFileURL(join(testedProject(), 'runs/index.html'));
    for (const [query, width, title] of [
      ['theme=light', 1280, 'Findings'],
      ['theme=dark&lang=zh', 360, '发现'],
    ] as const) {
      const { page, errors, requests } = await stage.browser.open(`${href}?${query}`);
      await page.setViewportSize({ width, height: 800 });
      expect(await page.locator('h2').first().textContent()).toBe(title);
      expect(await page.locator('h3').textContent()).toContain('</script><img src=x>');
      expect(await page.locator('.subjects b').allTextContents()).toEqual(['breaks', 'holds']);
      await page.locator('.subjects summary').last().click();
      expect(await page.locator('.figures button').textContent()).toMatch(/command|命令/);
      await page.locator('.figures button').click();
      expect(await page.locator('dialog pre').textContent()).toMatch(/^DETCD_SEED=\d node --test/);
      await page.keyboard.press('Escape');
      expect([...(await axeViolations(page)), ...(await accessProblems(page))]).toEqual([]);
      expect(requests).toHaveLength(1);
      await page.locator('.leading').click();
      expect(await page.locator('.report-message').textContent()).toContain('sold out');
      expect(errors).toEqual([]);
      await page.close();
    }
  });

  it("shows a comparison's differences, and opens a run of its second variant", async () => {
    const folder = project(shopFiles);
    detcdIn(folder, ...'compare ./shop.mjs --vary warmUpMs=500,1500 --seeds 10 --jobs 1'.split(' '));
    expect(resultsIn(join(folder, 'runs/compare/results.html')).campaign?.isComparison).toBe(true);
    const { page, errors } = await stage.browser.open((await serve(folder, 'runs/compare')).url.href);
    const outages = page.getByRole('figure', { name: 'longest outage' });
    expect(await outages.textContent()).toMatch(
      /=500.*=1500.*worst, seed.*higher in 10 of 10 seedspaired difference \+.*\[\+/,
    );
    expect(await page.locator('.results-verdict').textContent()).toMatch(
      /Requests served: [\d.]+% with warmUpMs=500.*warmUpMs=1500 raises the longest outage by/,
    );
    expect(await page.getByRole('figure', { name: 'p50 latency' }).count()).toBe(0);
    const plot = outages.getByRole('slider').last();
    await plot.press('ArrowLeft');
    expect(await plot.getAttribute('aria-valuetext')).toMatch(/^seed/);
    await plot.click();
    await page.waitForSelector('.debugger');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('opens from a file, groups failures, runs one on a click, and returns with Back', async () => {
    const path = stage.files.write('results.jsonl', resultsText());
    const { page, errors } = await stage.browser.open(stage.home);
    await page.waitForSelector('.entry-card');
    await page.locator('input[type=file]').first().setInputFiles(path);
    await page.waitForSelector('.finding');
    expect(await page.locator('.finding').count()).toBe(3);
    expect(await page.locator('h1').textContent()).toContain('failed');
    expect(await page.getByRole('row', { includeHidden: true, name: /canary/ }).textContent()).toContain(
      '1 of 1',
    );
    expect(await page.locator('.is-known').textContent()).toMatch(/lease\/expiry1 of 3 runsticket 7/);
    expect(await accessProblems(page)).toEqual([]);
    const seed = page.locator('.leading').first();
    expect(await seed.textContent()).toContain('seed 2');
    await seed.click();
    await page.waitForSelector('.run');
    expect(await page.locator('.run-name h1').textContent()).toBe('leader-isolated');
    expect(page.url()).toContain('seed=2&members=5&clients=4&durationMs=20000');
    await page.goBack();
    await page.waitForSelector('.finding');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('shows a fleet, and one click opens the stored run of a failure', async () => {
    const folder = project({
      'package.json': '{"name":"a","version":"1.0.0"}',
      'a.js': 'console.log("hello"); process.exit(3)',
      'mine.mjs': `import { node } from 'detcd'; export default { machines: { app: node('./a.js') } }`,
    });
    for (const line of [
      'submit mine.mjs --seeds 2',
      'work --shrink-attempts 10 --name here',
      'report --out site',
    ])
      detcdIn(folder, 'fleet', ...line.split(' '));
    const { page, errors } = await stage.browser.open(stage.home);
    await page.route('**/site/**', (route) =>
      route.fulfill({ path: join(folder, new URL(route.request().url()).pathname) }),
    );
    await page.goto(new URL('/site/index.html#results=fleet.json', stage.home).href);
    await page.waitForSelector('.finding');
    expect(await page.locator('main').textContent()).toMatch(/^failed.*exited with code 3.*2 of 2.*here/);
    expect(await accessProblems(page)).toEqual([]);
    await page.locator('.subjects summary').click();
    await page.getByRole('row', { name: /process\/no-failure 2/ }).waitFor();
    await page.locator('.leading').click();
    await page.waitForSelector('.report');
    // A failure with an explanation opens on its report.
    expect(await page.locator('.report-top').textContent()).toContain('mine');
    expect(await page.locator('.report-message').textContent()).toContain('exited with code 3');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('opens from a link, and reports an invalid file', async () => {
    stage.files.write('good.jsonl', resultsText());
    stage.files.write('bad.jsonl', `${resultsText([])}nonsense\n`);
    const { page } = await stage.browser.open(`${stage.home}#results=traces/good.jsonl`);
    await page.waitForSelector('.finding');
    await page.goto(`${stage.home}#results=traces/bad.jsonl`);
    const box = await page.waitForSelector('.error');
    expect(await box.textContent()).toContain('traces/bad.jsonl: line 2: expected a line of');
    await page.close();
  });
});
