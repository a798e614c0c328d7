/** The report of a failing run, opened from a file as a user would. */
import { spawnSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Page } from 'playwright-core';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { bin } from '../../cli/run_here.ts';
import { lostResponse, shop, writer } from '../../sim/report/programs.ts';
import { installIn } from '../../sim/search/swarm/my_scenario.ts';
import { root } from '../../tidy/sources.ts';
import { accessProblems } from './access.ts';
import { axeViolations } from './axe.ts';
import { drawn } from './browser.ts';
import { billingProject } from './doc_pictures.ts';
import { describePage } from './viewer_fixture.ts';
import { testMsMax } from '../../support/timeouts.ts';

const laptop = { width: 1366, height: 768 };
const phone = { width: 390, height: 844 };
const isUnique = "unique(logs('taken'), 'item')";
const hostile = '</script><img src=x onerror=document.title=1><svg/onload=document.title=1>';

const goodPut = `import { etcd, node } from 'detcd';
export default { machines: { etcd: etcd({ members: 1 }), writer: node('./writer.mjs') }, durationMs: 1000, nemesis: { faults: [] }, check: () => false };
`;

const text = async (page: Page, selector: string): Promise<string> =>
  (await page.locator(selector).allInnerTexts()).map((each) => each.replaceAll(/\s+/g, ' ')).join('\n');

/** Searches the timeline, selects the first hit and returns the inspector's text. */
async function find(page: Page, query: string): Promise<string> {
  await page.locator('.search-input').fill(query);
  await page.keyboard.press('Enter');
  expect(await text(page, '.search-count'), query).toMatch(/\d of \d/);
  return text(page, '.inspector-body');
}

describePage('the report of a failing run', (stage) => {
  const urls = new Map<string, string>();

  beforeAll(() => {
    const { folder } = stage.files;
    installIn(folder);
    symlinkSync(join(root, 'node_modules/etcd3'), join(folder, 'node_modules/etcd3'));
    const files = {
      ...shop,
      'package.json': '{ "type": "module" }',
      'writer.mjs': writer,
      ...billingProject,
      'good-put.ts': goodPut,
      'lost-response.ts': lostResponse(isUnique),
      'plain-assert.ts': lostResponse("assert.equal(logs('taken').length, 3)"),
      'throws.ts': lostResponse('true', { STRICT: '1' }),
      'hostile.ts': lostResponse(isUnique, { MARK: hostile }),
    };
    for (const [name, content] of Object.entries(files)) stage.files.write(name, content);
  });

  /**
   * Runs a failing scenario or test file, once, and opens its report. The page must log no error and load no
   * other file.
   */
  async function open(scenario: string, ...flags: string[]): Promise<Page> {
    if (!urls.has(scenario)) {
      const args = scenario.endsWith('.test.js')
        ? [scenario]
        : [bin, 'run', scenario, '--seed', '1', ...flags];
      const { stdout: out, stderr: err } = spawnSync(process.execPath, args, {
        cwd: stage.files.folder,
        env: { ...process.env, VITEST: undefined },
        encoding: 'utf8',
        timeout: testMsMax,
      });
      const path = /report +(\S+report\.html)/.exec(out)?.[1] ?? expect.unreachable(out + err);
      urls.set(scenario, pathToFileURL(resolve(stage.files.folder, path)).href);
    }
    const { page, errors, requests } = await stage.browser.open(urls.get(scenario) ?? '');
    onTestFinished(async () => {
      await page.close();
      expect(errors).toEqual([]);
      expect(requests.filter((url) => !/^(?:blob|data):|report\.html/.test(url))).toEqual([]);
    });
    await page.setViewportSize(laptop);
    await page.waitForSelector('.report');
    await drawn(page);
    return page;
  }

  it('shows the double charge on its first screen', async () => {
    const page = await open('billing.test.js');
    expect(await text(page, '.report-top')).toMatch(/an invoice is charged once seed 1/);
    expect(await text(page, '.report-headline')).toMatch(/occurred twice scenario\/check/);
    expect(await text(page, '.step.failing')).toMatch(
      /(worker-\d) → etcd [^\n]*lock[^]*FAULT[^]*\1 → etcd put charged[^]*expires[^]*(?!\1)(worker-\d) → etcd [^\n]*lock[^]*\2 LOG charged/,
    );
    const last = await page.locator('.step.failing').last().boundingBox();
    expect((last?.y ?? Infinity) + (last?.height ?? 0)).toBeLessThanOrEqual(laptop.height + 1);
    expect(await page.locator('.first-difference').count()).toBe(1);

    await page.getByRole('link', { name: 'Full timeline' }).click();
    expect(await find(page, 'lock')).toContain('lock');
    expect(await find(page, 'expire')).toContain('expires');
    expect(await find(page, 'worker.ts')).toMatch(/worker\.ts:\d+/);
  });

  it('shows the source, request and response of a step, and is used by keyboard', async () => {
    const page = await open('./lost-response.ts');
    expect(await text(page, '.step.failing.is-evidence')).toMatch(/^.*item: 2.*\n.*item: 2.*$/);
    expect(await text(page, '.step-details')).toMatch(/counter\.mjs:7.*Fields item 2/);
    while ((await page.locator('.step:focus').count()) === 0) await page.keyboard.press('Tab');
    await page.keyboard.press('Home');
    const seen: string[] = [];
    for (let left = await page.locator('.step.failing').count(); left > 0; left--) {
      seen.push(await text(page, '.step-details'));
      await page.keyboard.press('ArrowDown');
    }
    expect(seen.join('\n')).toMatch(/buyer\.mjs:6.*REQUEST-BODY.*REQUEST-HEADER.*RESPONSE-BODY/);
    expect(seen.at(-1)).toContain('scenario/check');
    await page.keyboard.press('ArrowRight');
    expect(await text(page, '.step-where')).toContain('passing run');
  });

  it('leads to a timeline that fits its steps and has nothing of Raft', async () => {
    const page = await open('./lost-response.ts');
    await page.getByRole('link', { name: 'In the timeline' }).press('Enter');
    await page.waitForSelector('.overlay rect.selection');
    expect(await text(page, '.event-description')).toContain('item: 2');
    expect(await text(page, '.legend, .gutter, .below, .inspector')).not.toMatch(
      /follower|term|vote|snapshot|fsync|commit|by key/,
    );

    const call = await find(page, 'kind:invoke item":2');
    expect(call).toMatch(/timeout.*request reached counter after.*buyer\.mjs:6.*REQUEST-BODY/);
    await drawn(page);
    const [frame, row] = [
      await page.locator('.overlay rect.selection').boundingBox(),
      await page.locator('.lane-label.client', { hasText: 'calls' }).boundingBox(),
    ];
    expect(Math.abs((frame?.y ?? 0) - (row?.y ?? Infinity))).toBeLessThan(5);

    await page.getByRole('button', { name: 'Show it', exact: true }).click();
    await drawn(page);
    expect(await page.locator('.overlay rect.selection').count()).toBe(1);
    await page.getByRole('link', { name: 'Report' }).click();
    await page.waitForSelector('.report');
    await page.goBack();
    await page.waitForSelector('.timeline');
  });

  it('names the member that answered a put', async () => {
    const page = await open('./good-put.ts');
    await page.goto(`${page.url()}#filter=colour`);
    expect(await find(page, 'kind:invoke colour')).toMatch(/status ok.*answered by n1 after [\d.]+ ms/);
  });

  it('shows what a plain assert has read', async () => {
    const page = await open('./plain-assert.ts');
    expect((await text(page, '.step.failing.is-log')).match(/taken/g)?.length).toBeGreaterThanOrEqual(4);
    await page.getByRole('link', { name: 'Full timeline' }).click();
    await page.getByRole('button', { name: 'Show it', exact: true }).click();
    expect(await text(page, '.event-description')).toContain('taken');
  });

  it('shows the lines around an uncaught error', async () => {
    const page = await open('./throws.ts');
    expect(await text(page, '.report-message')).toContain('counter threw RangeError');
    expect(await text(page, 'mark.source-line')).toMatch(/^6 .*throw new RangeError/);
  });

  it("explains etcd's own failures", async () => {
    const page = await open('bug-local-reads', '--bug', 'local-reads');
    expect(await text(page, '.report-message')).toMatch(/^A client saw a stale value of \w+\.$/);
    expect(await text(page, '.report-bug')).toContain('local-reads');
    expect(await text(page, '.report-reproduce')).toMatch(
      /npx detcd run bug-local-reads .*--bug local-reads/,
    );
    expect(await page.locator('.report-others li').first().isVisible()).toBe(false);
    expect(await text(page, '.sequence-columns')).toMatch(/n\d/);
    expect(await text(page, '.sequence')).toMatch(/responds from entry \d+, without the committed entry/);
    expect(await text(page, '.figure-bars .marked')).toMatch(/^\u2717 c\d: get\(x\)/);
    // By order, even a put of a few milliseconds is a bar and not a dot.
    const widths = await page.evaluate<number[]>(
      `[...document.querySelectorAll('.figure-bars i')].map((bar) => bar.offsetWidth)`,
    );
    expect(Math.min(...widths)).toBeGreaterThan(30);
  });

  it('draws a lease’s timers to scale', async () => {
    const page = await open('bug-checkpoints-end', '--bug', 'checkpoints-end');
    expect(await text(page, '.report-figure')).toContain('very short intervals are widened');
    expect(await text(page, '.figure-bars li:nth-child(2)')).toContain('other starts of the timer');
    const [granted = 0, , takenOver = 0] = await page.evaluate<number[]>(
      `[...document.querySelectorAll('.figure-bars i')].map((bar) => bar.offsetWidth)`,
    );
    expect(granted / takenOver).toBeCloseTo(15 / 11, 1);
  });

  it('keeps hostile bodies, headers and logs as text', async () => {
    const page = await open('./hostile.ts');
    const title = await page.title();
    let shown = '';
    for (const step of await page.locator('.step').all()) {
      await step.click();
      shown += await text(page, '.step-details');
      expect(await page.locator('img, [onload]').count()).toBe(0);
    }
    expect(shown).toContain(hostile);
    await page.getByRole('link', { name: 'Full timeline' }).click();
    expect(await find(page, 'onerror')).toContain(hostile);
    expect([await page.locator('img, [onload]').count(), await page.title()]).toEqual([0, title]);
  });

  const screens = [
    { colorScheme: 'light', ...laptop },
    { colorScheme: 'dark', ...laptop },
    { colorScheme: 'dark', ...phone },
  ] as const;

  it.for(screens)('is accessible in $colorScheme at $width px', async ({ colorScheme, ...size }) => {
    const page = await open('./lost-response.ts');
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize(size);
    await page.reload();
    await page.locator('.step.failing.is-message').first().click();
    expect(await page.getAttribute('html', 'data-theme')).toBe(colorScheme);
    expect((await page.locator('.step-head').boundingBox())?.y).toBeLessThan(size.height);
    expect([...(await axeViolations(page)), ...(await accessProblems(page))]).toEqual([]);
  });
});
