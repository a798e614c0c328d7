import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type BrowserContext, type Page, chromium } from 'playwright-core';
import { describe, it } from 'vitest';
import { chromiumPath, chromiumRequired, firefoxPath, missingBrowser } from './chromium.ts';
import { waitMsMax } from '../../support/timeouts.ts';

/** `describe` for browser tests. Without a browser they are skipped, or fail if DETCD_REQUIRE_ORACLES=1. */
export function describeInBrowser(name: string, tests: () => void): void {
  if (missingBrowser === null) {
    describe(name, tests);
    return;
  }
  if (chromiumRequired) {
    describe(name, () => {
      it('has a browser', () => {
        throw new Error(missingBrowser ?? '');
      });
    });
    return;
  }
  describe.skip(`${name} (SKIPPED: ${missingBrowser})`, tests);
}

export interface Opened {
  readonly page: Page;
  /** Console errors and uncaught exceptions. Tests expect this to stay empty. */
  readonly errors: string[];
  /** The URL of every request. */
  readonly requests: string[];
}

/** Runs before each document of a page, and acts before the first. about:blank has no storage. */
const forgetLearner = `try {
  if (sessionStorage.isOpen === undefined)
    for (const key of Object.keys(localStorage)) if (/lesson|language/.test(key)) localStorage.removeItem(key);
  sessionStorage.isOpen = true;
} catch {}`;

const launchOptions = { headless: true, timeout: waitMsMax, viewport: { width: 1600, height: 900 } };

/**
 * Drives an ordinary Firefox through WebDriver BiDi. That takes Playwright 1.64, because later releases need
 * `emulation.setMediaFeaturesOverride`, which Firefox ESR 153 lacks.
 */
async function launchFirefox(executablePath: string, profile: string): Promise<BrowserContext> {
  const { firefox } = await import('playwright-for-firefox');
  const context = await firefox.launchPersistentContext(profile, {
    ...launchOptions,
    channel: 'moz-firefox',
    executablePath,
    firefoxUserPrefs: {
      // Without DNS and a proxy, it reaches no remote service.
      'network.dns.disabled': true,
      'network.trr.mode': 5,
      'network.proxy.type': 0,
      'network.captive-portal-service.enabled': false,
      'dom.push.connection.enabled': false,
      // A page cannot emulate this.
      'ui.prefersReducedMotion': 1,
    },
  });
  return context as unknown as BrowserContext;
}

/** A headless browser with a temporary profile, which `close` removes. */
export class TestBrowser {
  private readonly context: BrowserContext;
  private readonly profile: string;

  private constructor(context: BrowserContext, profile: string) {
    this.context = context;
    this.profile = profile;
    context.setDefaultTimeout(waitMsMax);
  }

  static async launch(): Promise<TestBrowser> {
    const profile = mkdtempSync(join(tmpdir(), 'detcd-browser-'));
    if (firefoxPath !== undefined) return new TestBrowser(await launchFirefox(firefoxPath, profile), profile);
    const context = await chromium.launchPersistentContext(profile, {
      ...launchOptions,
      executablePath: chromiumPath,
      args: [
        '--no-sandbox',
        '--disable-gpu',
        '--disable-quic',
        '--no-first-run',
        '--disable-background-networking',
        '--disable-component-update',
        '--disable-sync',
        // A name that is not loopback, as under `detcd view --host`.
        '--host-resolver-rules=MAP classroom.test 127.0.0.1',
      ],
    });
    return new TestBrowser(context, profile);
  }

  /**
   * Opens a page. Media preferences are applied before it loads. The visitor has no language and no progress
   * in the lessons from earlier pages, unless `isReturning`.
   */
  async open(
    url: string,
    {
      isReturning = false,
      ...media
    }: { readonly reducedMotion?: 'reduce'; readonly isReturning?: boolean } = {},
  ): Promise<Opened> {
    const page = await this.context.newPage();
    if (!isReturning) await page.addInitScript(forgetLearner);
    await page.emulateMedia(media);
    const errors: string[] = [];
    const requests: string[] = [];
    page.on('console', (message) => {
      if (message.type() === 'error') errors.push(message.text());
    });
    page.on('pageerror', (error) => errors.push(String(error)));
    page.on('request', (request) => requests.push(request.url()));
    await page.addInitScript(
      'window.longTasks = []; new PerformanceObserver((list) => { for (const entry of list.getEntries()) window.longTasks.push(entry.duration); }).observe({ entryTypes: ["longtask"] });',
    );
    await page.goto(url);
    return { page, errors, requests };
  }

  /** Adds a script that runs first in every page opened afterwards. */
  async runFirst(script: string): Promise<void> {
    await this.context.addInitScript(script);
  }

  async close(): Promise<void> {
    await this.context.close();
    rmSync(this.profile, { recursive: true, force: true });
  }
}

/** Counts the different colours on the lanes' canvas. A blank one has 1. */
export function laneColors(page: Page): Promise<number> {
  return page.evaluate(`(() => {
    const canvas = document.querySelector('canvas.lanes');
    const { data } = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
    const words = new Uint32Array(data.buffer);
    const seen = new Set();
    for (let i = 0; i < words.length; i += 7) seen.add(words[i]);
    return seen.size;
  })()`);
}

/** A fingerprint of the lanes' pixels, to see whether a picture changed. */
export function lanePixels(page: Page): Promise<number> {
  return page.evaluate(`(() => {
    const canvas = document.querySelector('canvas.lanes');
    const { data } = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
    let sum = 0;
    for (let i = 0; i < data.length; i += 4) sum = (Math.imul(sum, 31) + data[i] + data[i + 1] * 3 + data[i + 2] * 7) | 0;
    return sum;
  })()`);
}

/** Resolves after pending rendering has finished. */
export async function drawn(page: Page): Promise<void> {
  await page.evaluate('new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))');
}

/** Selects an entry of the run page's Tools menu. */
export async function useTool(page: Page, name: string | RegExp): Promise<void> {
  await page.getByRole('button', { name: 'Tools' }).click();
  await page.locator('.tool-menu').getByRole('button', { name }).click();
}
