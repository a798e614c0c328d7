/**
 * Takes the pictures of the docs and the thumbnails of the lessons. `npm run pictures` writes them. As an
 * ordinary test, it checks that the viewer still shows what the docs say, and that no thumbnail is stale.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Page } from 'playwright-core';
import { expect, it, onTestFinished } from 'vitest';
import { write } from '../package/installed.ts';
import { root } from '../../tidy/sources.ts';
import { lessons } from '../../viz/lessons/course.ts';
import { drawn } from './browser.ts';
import { type DocPicture, docPictures, type ProjectSource } from './doc_pictures.ts';
import { differs } from './picture.ts';
import { smallPng } from './small_png.ts';
import { describePage } from './viewer_fixture.ts';

const isUpdate = process.env['DETCD_UPDATE'] === '1';
/** Narrow enough to be legible in the docs' column. */
const windowSize = { width: 1280, height: 720 };
const thumbnailWidth = 480;
const thumbnailColors = 48;

/** The element that holds a lesson's picture. */
const lessonPicture = '.ring-pictures:visible, .tiers:visible';

/** The step whose answer is a lesson's thumbnail, counted from 1. Default: the last one. */
const thumbnailSteps: Readonly<Record<string, number>> = {
  agree: 2,
  'one-dies': 1,
  term: 2,
  majority: 2,
  log: 2,
  election: 1,
  'split-vote': 2,
  prevote: 1,
  replication: 4,
  'log-conflict': 2,
  wal: 4,
  fsync: 2,
  snapshot: 2,
  membership: 1,
  'read-index': 1,
  mvcc: 2,
  isolation: 2,
  lease: 2,
  'v2-watch': 2,
  quota: 2,
  'figure-8': 3,
  redis: 1,
  zookeeper: 1,
  multiraft: 2,
  gossip: 2,
};

interface Size {
  readonly width: number;
  readonly height: number;
}

/** Takes screenshots of the window's top left corner until two in a row are the same. */
async function stillShot(page: Page, size: Size, scale = 1): Promise<Buffer> {
  const session = await page.context().newCDPSession(page);
  for (let last = ''; ;) {
    await drawn(page);
    const { data } = await session.send('Page.captureScreenshot', { clip: { x: 0, y: 0, ...size, scale } });
    if (data === last) return Buffer.from(data, 'base64');
    last = data;
  }
}

/** Runs a project's commands, and returns the URL of its report. */
function reportOf({ files, commands, report }: ProjectSource, folder: string): string {
  write(folder, { 'package.json': '{ "type": "module" }', ...files });
  let output = '';
  for (const command of commands) {
    // npm removes a link that it does not know.
    mkdirSync(join(folder, 'node_modules'), { recursive: true });
    rmSync(join(folder, 'node_modules/detcd'), { force: true });
    if (!command.startsWith('npm ')) symlinkSync(root, join(folder, 'node_modules/detcd'));
    const { stdout, stderr } = spawnSync(command.replace(/^detcd/, `node "${join(root, 'cli/detcd.mjs')}"`), {
      cwd: folder,
      shell: true,
      encoding: 'utf8',
      env: { ...process.env, VITEST: undefined, DETCD_UPDATE: undefined },
    });
    output = stdout + stderr;
  }
  const path =
    report ?? /report +(\S+\.html)/.exec(output)?.[1] ?? expect.unreachable(`no report in:\n${output}`);
  return pathToFileURL(join(folder, path)).href;
}

describePage('the generated picture', (stage) => {
  async function open(url: string): Promise<Page> {
    const { page, errors } = await stage.browser.open('about:blank', { reducedMotion: 'reduce' });
    onTestFinished(async () => {
      await page.close();
      expect(errors).toEqual([]);
    });
    await page.setViewportSize(windowSize);
    await page.goto(url);
    // The machine that takes the picture may have no Chinese font.
    await page.addStyleTag({ content: '.language { display: none }' });
    return page;
  }

  /** Opens a lesson at a step's answer, with its picture alone in the window's top left corner. */
  async function openLesson(id: string, step: number, { width, height }: Size): Promise<Page> {
    const page = await open(`${stage.home}?theme=light#lesson=${id}&step=${step}&shown`);
    await page.locator('.lesson-answer').waitFor();
    await page
      .locator('[aria-busy="true"], :text-is("loading")')
      .filter({ visible: true })
      .first()
      .waitFor({ state: 'hidden' });
    const style = `inset: 0; border: 0; color: inherit; width: ${width}px; height: ${height}px; margin: 0;
      padding: 12px; overflow: hidden; background: var(--bg)`;
    // A popover is laid out in the window and above everything, whatever its ancestors are.
    await page.locator(lessonPicture).evaluate((element, text) => {
      element.setAttribute('style', text);
      element.setAttribute('popover', 'manual');
      element.showPopover();
    }, style);
    await drawn(page);
    return page;
  }

  async function lessonShot(id: string, shows: readonly RegExp[]): Promise<Buffer> {
    const size = { width: 960, height: 540 };
    const texts: string[] = [];
    for (const at of lessons.find((lesson) => lesson.id === id)?.steps.keys() ?? []) {
      const page = await openLesson(id, at + 1, size);
      const shot = await stillShot(page, size);
      const picture = page.locator(lessonPicture);
      const text = [...(await picture.locator('text').allTextContents()), await picture.innerText()].join(
        '|',
      );
      if (shows.every((pattern) => pattern.test(text))) return shot;
      texts.push(text);
      await page.close();
    }
    return expect.unreachable(
      `no step of the lesson "${id}" shows ${shows.join(' and ')}:\n${texts.join('\n')}`,
    );
  }

  async function pageShot(url: string, { shows, endsWith, only }: DocPicture): Promise<Buffer> {
    const page = await open(url);
    await page.waitForFunction(`document.querySelector('#app:empty, .loading') === null`);
    for (const pattern of shows)
      await expect.poll(() => page.locator('body').innerText(), { timeout: 60_000 }).toMatch(pattern);
    await drawn(page);
    if (only !== undefined) {
      await page.setViewportSize({ ...windowSize, width: 900 });
      return page.locator(only).screenshot();
    }
    if (endsWith === undefined) return stillShot(page, windowSize);
    await page.setViewportSize({ ...windowSize, height: 1600 });
    await drawn(page);
    const { y, height } = (await page.locator(endsWith).last().boundingBox()) ?? expect.unreachable(endsWith);
    return stillShot(page, { ...windowSize, height: Math.ceil(y + height) });
  }

  for (const [name, picture] of Object.entries(docPictures)) {
    const { source } = picture;
    // A project installs packages and may need a database engine. test/e2e/package runs the tutorials.
    it.runIf(isUpdate || !('commands' in source))(`docs: ${name}`, { timeout: 600_000 }, async () => {
      const shot = await ('lesson' in source
        ? lessonShot(source.lesson, picture.shows)
        : 'link' in source
          ? pageShot(`${stage.home}?theme=light#${source.link}`, picture)
          : pageShot(`${reportOf(source, join(stage.files.folder, name))}?theme=light`, picture));
      if (isUpdate) writeFileSync(join(root, `docs/pictures/${name}.png`), smallPng(shot));
    });
  }

  for (const { id, steps, view } of lessons) {
    it(`thumbnails: ${id}`, async () => {
      // A lesson's own picture does not adapt to a small space as the stage does.
      const size = view === undefined ? { width: 720, height: 450 } : { width: 960, height: 600 };
      const page = await openLesson(id, Math.min(thumbnailSteps[id] ?? Infinity, steps.length), size);
      for (const theme of ['light', 'dark']) {
        if (theme === 'dark') await page.keyboard.press('t');
        await page.locator(`html[data-theme="${theme}"]`).waitFor();
        const path = join(root, `viz/page/thumbnails/${id}-${theme}.png`);
        const shot = smallPng(await stillShot(page, size, thumbnailWidth / size.width), thumbnailColors);
        if (isUpdate) writeFileSync(path, shot);
        else expect.soft(differs(path, shot), `stale: run \`npm run pictures -- ${id}\``).toBeNull();
      }
    });
  }
});
