/** Operates a live cluster's page as a user does. */
import type { Page } from 'playwright-core';
import { expect } from 'vitest';
import { drawn } from './browser.ts';

export const click = (page: Page, name: string | RegExp) =>
  page.getByRole('button', { name, exact: true }).click();
export const choose = (page: Page, name: string | RegExp) =>
  page.getByRole('menuitem', { name }).first().click();
export const machine = (page: Page, label: string) =>
  page.locator(`.ring-machines [aria-label*="${label}"]`).first();
export const nameOf = async (page: Page, label: string): Promise<string> =>
  (await machine(page, label).getAttribute('aria-label'))?.split(':')[0] ?? '';
export const newest = (page: Page) => page.locator('.call-result').first();
export const clock = (page: Page) => page.locator('.ring-bar b').textContent();
export const labels = (page: Page) => page.locator('.ring-labels text').allTextContents();
export const param = (page: Page, name: string) =>
  new URLSearchParams(new URL(page.url()).hash.slice(1)).get(name);

export async function actOn(
  page: Page,
  name: string,
  ...entries: readonly (string | RegExp)[]
): Promise<void> {
  const before = param(page, 'acts');
  await (name === 'cluster' ? click(page, 'Inject fault \u2026') : machine(page, `${name}:`).click());
  for (const entry of entries) await choose(page, entry);
  await expect.poll(() => param(page, 'acts')).not.toBe(before);
}

export async function send(page: Page, request: 'put' | 'get'): Promise<void> {
  await page.locator('.ring-clients [data-lane]').first().click();
  await choose(page, `${request} a key`);
  await click(page, 'Send');
  await newest(page)
    .filter({ hasText: new RegExp(`${request} a`) })
    .waitFor();
}

/** Steps from message to message until `isThere` returns true. */
export async function stepTo(page: Page, isThere: () => Promise<boolean>): Promise<void> {
  while (!(await isThere())) {
    await click(page, /^Next message/);
    await drawn(page);
  }
}

/** Plays at the highest speed until `done` resolves. */
export async function playUntil(page: Page, done: Promise<unknown>): Promise<void> {
  await page.locator('.ring-bar select').selectOption('4');
  await click(page, 'Play');
  await done;
  await click(page, 'Pause');
}

/** Opens the first message in flight whose name matches. Returns false if there is none. */
export async function openMessage(page: Page, name: RegExp): Promise<boolean> {
  for (const head of await page.locator('[data-message]').all()) {
    await head.click({ force: true });
    if (name.test((await page.locator('.act-menu:not([hidden]) strong').allTextContents()).join()))
      return true;
    await page.locator('.ring-news').click();
  }
  return false;
}

/** Waits until the page has carried out every command. */
export async function settled(page: Page): Promise<void> {
  await page.locator('.ring-machines').waitFor();
  await page.locator('.live-bar:not([data-working=true])').waitFor();
  await drawn(page);
}
