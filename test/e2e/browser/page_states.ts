import type { Page } from 'playwright-core';
import { drawn } from './browser.ts';

/** One state of the UI. Add an entry to `pageStates` for each new part of the viewer. */
export interface PageState {
  readonly name: string;
  /** The URL fragment, without `#`. */
  readonly link: string;
  /** A selector that matches once the page has loaded. */
  readonly ready: string;
  /** Keys to press, in order. */
  readonly keys?: readonly string[];
  /** A selector that matches after the keys were pressed. */
  readonly waitsFor?: string;
  /** Any further setup. */
  readonly act?: (page: Page) => Promise<void>;
}

const trace = 'trace=traces/small.detcd';
const scenario = 'scenario=leader-isolated&seed=5&members=3&durationMs=4000';

async function waitFor(page: Page, selector: string): Promise<void> {
  await page.locator(selector).first().waitFor();
}

async function searchFor(page: Page, words: string): Promise<void> {
  await page.fill('.search-input', words);
  await page.keyboard.press('Enter');
}

/** Every UI state, for checks that apply to all of them. */
export const pageStates: readonly PageState[] = [
  { name: 'start page', link: '', ready: '.home-key' },
  { name: 'scenarios', link: 'scenarios', ready: '.try a' },
  { name: 'start page with an error', link: 'scenario=no-such-scenario', ready: '.error' },
  { name: 'run', link: trace, ready: '.facts' },
  {
    name: 'a chapter',
    link: trace,
    ready: '.chapter',
    act: (page) => page.locator('.chapter').last().click(),
  },
  { name: 'tools', link: trace, ready: '.facts', act: (page) => page.locator('.tools').click() },
  { name: 'event of a member', link: `${trace}&sel=700`, ready: '.inspector.has-selection' },
  { name: 'violation', link: trace, ready: '.violation', keys: ['v'], waitsFor: '.inspector.has-selection' },
  {
    name: 'violation explained',
    link: trace,
    ready: '.violation',
    act: (page) => page.locator('.violation summary').click(),
  },
  { name: 'table', link: `${trace}&sel=700`, ready: '.facts', keys: ['b'], waitsFor: '.event-table' },
  {
    name: 'search',
    link: trace,
    ready: '.facts',
    act: (page) => searchFor(page, 'node:n1 type:append'),
  },
  { name: 'search refused', link: trace, ready: '.facts', act: (page) => searchFor(page, 'colour:red') },
  { name: 'causal cone', link: `${trace}&sel=700`, ready: '.facts', keys: ['c'] },
  { name: 'comparison', link: `${trace}&cmp=traces/other.detcd`, ready: '.difference-text' },
  { name: 'help', link: trace, ready: '.facts', keys: ['?'], waitsFor: 'dialog.help[open]' },
  { name: 'saving', link: trace, ready: '.facts', keys: ['x'], waitsFor: 'dialog.export[open]' },
  { name: 'action menu', link: scenario, ready: '.facts', keys: ['a'], waitsFor: '.act-menu' },
  {
    name: 'a fork',
    link: scenario,
    ready: '.facts',
    keys: ['a'],
    waitsFor: '.act-menu',
    act: async (page) => {
      await page.keyboard.press('Enter');
      await waitFor(page, 'dialog.fork-dialog[open]');
    },
  },
  { name: 'runs and forks', link: scenario, ready: '.facts', keys: ['r'], waitsFor: 'dialog.forks[open]' },
  {
    name: 'inside a member',
    link: `${scenario}&sel=300`,
    ready: '.inspector.has-selection',
    keys: ['i'],
    waitsFor: '.inside table, .inside .facts, .inside-body > *',
  },
  {
    name: 'live run',
    link: 'live=on&seed=3&lanes=clients',
    ready: '.live-bar',
    act: (page) => waitFor(page, '.live-bar'),
  },
  {
    name: 'request form',
    link: 'live=on&seed=3&lanes=clients',
    ready: '.live-bar',
    keys: ['p'],
    waitsFor: 'dialog.call-dialog[open]',
  },
  {
    name: 'request result',
    link: 'live=on&seed=3&lanes=clients',
    ready: '.live-bar',
    keys: ['p', 'Enter'],
    waitsFor: '.call-result.ok',
  },
  {
    name: 'the end of a lesson',
    link: 'lesson=election&step=5',
    ready: '.lesson-live',
  },
  { name: 'lessons', link: 'lessons', ready: '.lesson-card' },
  { name: 'a lesson', link: 'lesson=election', ready: '.lesson' },
  {
    name: 'a lesson answered',
    link: 'lesson=election',
    ready: '.lesson .choice:enabled',
    act: async (page) => {
      await page.locator('.lesson .choice:enabled').first().click();
      await waitFor(page, '.lesson-answer');
    },
  },
  { name: 'a lesson for beginners', link: 'lesson=majority&step=2', ready: '.choice:enabled' },
  { name: 'the stage', link: `${trace}&stage&t=2000000000`, ready: '.ring-machines circle' },
  {
    name: 'sharing a moment',
    link: `${trace}&stage&t=2000000000`,
    ready: '.ring-machines circle',
    act: async (page) => {
      await page.getByRole('button', { name: /^Share this moment/ }).click();
      await waitFor(page, '.share-links');
    },
  },
  { name: 'known bugs', link: 'gallery', ready: '.exhibit' },
  {
    name: 'a known bug',
    link: 'scenario=recorded-leader-isolated&seed=34&bugs=local-reads&bug=local-reads',
    ready: '.bug-panel',
  },
  { name: 'report of a swarm', link: 'results=traces/results.jsonl', ready: '.results' },
];

/** Brings a page that was opened with the state's link into that state. */
export async function enterState(page: Page, { ready, keys, waitsFor, act }: PageState): Promise<void> {
  await waitFor(page, ready);
  // Keyboard shortcuts work only after the run has been drawn.
  await drawn(page);
  // oxlint-disable-next-line no-await-in-loop
  for (const key of keys ?? []) await page.keyboard.press(key);
  if (waitsFor !== undefined) await waitFor(page, waitsFor);
  await act?.(page);
  await drawn(page);
}

/** Returns the URL of a state. */
export function addressOf(home: string, { link }: PageState, theme: 'light' | 'dark'): string {
  return `${home}?theme=${theme}${link === '' ? '' : `#${link}`}`;
}
