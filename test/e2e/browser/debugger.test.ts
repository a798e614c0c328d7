/** The viewer's debugger, under `detcd view` and in a saved report. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Page } from 'playwright-core';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { hostile, saveFailure, serve, setTrap } from '../../cli/debugged_run.ts';
import { detcdIn } from '../../cli/run_here.ts';
import { project } from '../../sim/runtimes/node/project.ts';
import { bin } from '../../cli/run_here.ts';
import { accessProblems } from './access.ts';
import { axeViolations } from './axe.ts';
import { describePage } from './viewer_fixture.ts';

const text = async (page: Page, selector: string): Promise<string> =>
  (await page.locator(selector).allInnerTexts()).join(' ').replaceAll(/\s+/g, ' ');
const shows = (page: Page, selector: string, wanted: string | RegExp) =>
  expect.poll(() => text(page, selector)).toMatch(wanted);
const openTab = (page: Page, name: string) => page.getByRole('tab', { name }).click();
const problemsOf = async (page: Page) => [...(await axeViolations(page)), ...(await accessProblems(page))];
const panel = '[role=tabpanel]';

async function press(page: Page, keys: string): Promise<void> {
  for (const key of keys.split(' ')) await page.keyboard.press(key);
}

describePage('the debugger', (stage) => {
  beforeAll(() => saveFailure(stage.files.folder));

  async function open(url: URL): Promise<Page> {
    const { page, errors } = await stage.browser.open(url.href, { reducedMotion: 'reduce' });
    onTestFinished(async () => {
      await page.close();
      expect(errors).toEqual([]);
    });
    await page.setViewportSize({ width: 1366, height: 768 });
    await page.waitForSelector('.debugger');
    return page;
  }

  const view = async (...flags: string[]): Promise<Page> =>
    open((await serve(stage.files.folder, 'run', ...flags)).url);

  const viewTimeline = async (): Promise<Page> =>
    open(new URL(`${(await serve(stage.files.folder, 'run')).url.href}&from=0`));

  it('opens on the first tab that has content', async () => {
    const folder = project({
      'api.cjs': "require('http').createServer((_, response) => response.end()).listen(80);",
      'quiet.mjs': `import { node } from 'detcd';
        export default { machines: { api: node('./api.cjs') }, durationMs: 500, *nemesis() {}, check: () => false,
          *workload(client) { yield* client.fetch('http://api/'); } };`,
      'temp/.keep': '',
    });
    detcdIn(folder, 'run', './quiet.mjs', '--out', 'run');
    const page = await open((await serve(folder, 'run')).url);
    expect(await page.locator('[role=tab][aria-selected=true]').textContent()).toBe('Requests');
  });

  it("shows a step's source, values and file as text, and steps through the line's hits", async () => {
    const page = await view();
    expect(page.url()).not.toContain('token');
    await page.locator('.step.failing', { hasText: '"total":15' }).click();
    await openTab(page, 'Files');
    await shows(page, panel, `{"total":15,"mark":"${hostile}"}`);
    await shows(page, '.debug-code', 'The last line.');
    await shows(page, '.debug-code [aria-selected]', /^7 writeFileSync/);
    await shows(page, '.debug-values', /hit 3 of 4.*total: 15/);
    expect(await text(page, '.debug-values')).toContain(hostile);
    expect(await problemsOf(page)).toEqual([]);

    await page.getByRole('button', { name: 'Previous hit' }).press('Enter');
    await shows(page, '.debug-values', /hit 2 of 4.*total: 10/);
    await shows(page, panel, '"total":5');
    await press(page, 'Tab Tab');
    await page.keyboard.type('request.url\n');
    await shows(page, '.debug-values .debug-list', /\/1.*\/2.*\/2.*\/3/);
    await openTab(page, 'Logs');
    expect(await page.locator('img').count()).toBe(0);
    await page.locator('#line-10').click();
    await shows(page, '.debug-values', 'Line 10 never ran.');
  });

  it('is used by keyboard on the timeline, and unfolds a request into its own effects', async () => {
    const page = await viewTimeline();
    await press(page, 'q Tab Tab Tab p a i d Tab Tab Home ArrowDown');
    await shows(page, '.event-description', 'paid /2');
    await press(page, 'Escape q ArrowRight Tab Tab Tab Tab Space Tab Enter');
    const effects = await text(page, '.debug-details .debug-row');
    expect(effects.match(/paid \/\d/g)).toEqual(['paid /2']);
    expect(effects).toMatch(/till\.json.*timeout/);
    expect(await problemsOf(page)).toEqual([]);

    await press(page, 'Escape');
    const moment = await text(page, '.debug-moment');
    await press(page, '.');
    expect(await text(page, '.debug-moment')).not.toBe(moment);
    await press(page, 'q ArrowRight ArrowRight');
    await shows(page, panel, 'Nothing.');
  });

  it('reruns the scenario without a fault and with a moved one, and opens that run', async () => {
    const page = await view();
    const faultSeconds = async () => Number(/[\d.]+/.exec(await text(page, '.fault-time'))?.[0]);
    const recorded = await faultSeconds();
    await page.locator('.to-what-if').press('Enter');
    await press(page, 'Space');
    await shows(page, '.what-if-verdict', 'passed');
    const [bar, track] = [
      await page.locator('.what-if-bar').boundingBox(),
      await page.locator('.what-if-track').boundingBox(),
    ];
    const { x = 0, y = 0 } = bar ?? {};
    await page.mouse.move(x + 5, y + 5);
    await page.mouse.down();
    await page.mouse.move(x + 5 + ((track?.width ?? 0) * 400) / 5000, y + 5);
    await page.mouse.up();
    await shows(page, '.what-if-verdict', 'failed the till has 20');
    expect(await problemsOf(page)).toEqual([]);
    await page.getByRole('button', { name: 'Open this run' }).press('Enter');
    await expect.poll(faultSeconds).toBeCloseTo(recorded + 0.4, 1);
    await page.getByRole('link', { name: 'Back to the recorded run' }).click();
    await expect.poll(faultSeconds).toBe(recorded);
  });

  it("forks the run from the timeline's menu", async () => {
    const page = await viewTimeline();
    await press(page, 'f a');
    await page.getByRole('menuitem', { name: /heal/ }).first().press('Enter');
    await shows(page, '.fork-dialog button', /^Run to the end Cancel$/);
    await press(page, 'Enter');
    await shows(page, '.verdict', /passed|hold/);
    await press(page, 'r');
    await shows(page, '.fork-list', /the run.*failed.*heal.*passed/);
  });

  it('stops a replay that hangs, and tries again', async () => {
    setTrap(stage.files.folder, 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);');
    const page = await view();
    await openTab(page, 'Files');
    await page.locator(panel).getByRole('button', { name: 'Stop' }).press('Enter');
    setTrap(stage.files.folder, '// An edit.');
    await press(page, 'Enter');
    await shows(page, panel, /Changed since the run was recorded: trap\.mjs.*"total"/);
  });

  it('says that --host replays nothing', async () => {
    const page = await view('--host', '127.0.0.1');
    await openTab(page, 'Files');
    await shows(page, panel, /npx detcd show run\/trace\.detcd file .*With --host/);
  });

  it('has logs, requests and stacks in a saved report, and commands that work for the rest', async () => {
    const cwd = stage.files.folder;
    const page = await open(pathToFileURL(join(cwd, 'run/report.html')));
    const runCommandIn = async (place: string): Promise<string> => {
      expect(await page.locator(place).locator('input:visible, button:visible').count()).toBe(0);
      const line = (await text(page, `${place} pre`)).replace('npx detcd', `"${process.execPath}" "${bin}"`);
      return spawnSync(line, { shell: true, cwd, encoding: 'utf8' }).stdout;
    };
    await openTab(page, 'Requests');
    await page.locator('.debug-row').first().click();
    await shows(page, '.debug-stack', 'shop.mjs:3 shop.mjs:6');
    await openTab(page, 'Logs');
    await page.locator('.debug-row', { hasText: 'paid /1' }).click();
    expect(await runCommandIn('.debug-values')).toContain('total: 5');
    await openTab(page, 'Files');
    expect(await runCommandIn(panel)).toContain('"total":5');
    await openTab(page, 'What if');
    expect(await runCommandIn(panel)).toContain('PASSED');

    await page.setViewportSize({ width: 390, height: 844 });
    await page.getByRole('button', { name: 'Light or dark' }).click();
    await openTab(page, 'Source');
    expect(await problemsOf(page)).toEqual([]);
    await page.getByRole('link', { name: 'Full timeline' }).click();
    await page.waitForSelector('.timeline');
    await press(page, 'a');
    await shows(page, '.work-error', `npx detcd view ${join(cwd, 'run')}`);
    expect(await page.getByRole('menuitem').count()).toBe(0);
  });
});
