import { join } from 'node:path';
import { expect, it } from 'vitest';
import { detcdIn } from '../cli/run_here.ts';
import { project } from '../runtimes/node/project.ts';
import { resultsText } from '../viz/dashboard/results.ts';
import { accessProblems } from './access.ts';
import { describePage } from './viewer_fixture.ts';

describePage('the dashboard of a swarm', (stage) => {
  it('opens from a file, groups failures, runs one on a click, and returns with Back', async () => {
    const path = stage.files.write('results.jsonl', resultsText());
    const { page, errors } = await stage.browser.open(stage.home);
    await page.waitForSelector('.entry-card');
    await page.locator('input[type=file]').first().setInputFiles(path);
    await page.waitForSelector('.failure');
    expect(await page.locator('.failure').count()).toBe(2);
    expect(await page.locator('.swarm-verdict').textContent()).toContain('\u2717 Failed');
    expect(await page.locator('.figures').textContent()).toContain('1 of 1');
    expect(await page.getByRole('row', { name: /ticket 7/ }).innerText()).toMatch(
      /lease\/expiry: ticket 7\s+1/,
    );
    expect(await accessProblems(page)).toEqual([]);
    const seed = page.locator('.seed').first();
    expect(await seed.textContent()).toBe('leader-isolated 2');
    await seed.click();
    await page.waitForSelector('.run');
    expect(await page.locator('.run-name h1').textContent()).toBe('leader-isolated');
    await page.goBack();
    await page.waitForSelector('.failure');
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
    await page.goto(new URL('/site/index.html#fleet=fleet.json', stage.home).href);
    await page.waitForSelector('.failure');
    expect(await page.locator('main').textContent()).toMatch(
      /Open failures: 1.*exited with code 3.*2 of 2.*here/,
    );
    expect(await accessProblems(page)).toEqual([]);
    await page.locator('.seed').click();
    // A failure with an explanation opens on its report.
    expect(await page.locator('.report-top').textContent()).toContain('mine');
    expect(await page.locator('.report-message').textContent()).toContain('exited with code 3');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('opens from a link, and reports an invalid file', async () => {
    stage.files.write('good.jsonl', resultsText());
    stage.files.write('bad.jsonl', `${resultsText([])}nonsense\n`);
    const { page } = await stage.browser.open(`${stage.home}#swarm=traces/good.jsonl`);
    await page.waitForSelector('.failure');
    await page.goto(`${stage.home}#swarm=traces/bad.jsonl`);
    const box = await page.waitForSelector('.error');
    expect(await box.textContent()).toContain('traces/bad.jsonl: line 2: expected a line of');
    await page.close();
  });
});
