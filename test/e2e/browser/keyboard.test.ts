import type { Page } from 'playwright-core';
import { beforeAll, expect, it, vi } from 'vitest';
import { Kind } from '../../../sim/trace/kinds.ts';
import { commandKeys } from '../../viz/command_keys.ts';
import { syntheticRun } from '../../viz/synthetic_trace.ts';
import { drawn } from './browser.ts';
import { describePage } from './viewer_fixture.ts';
import { waitMsMax } from '../../support/timeouts.ts';

/** The observable state that a key press can change. */
interface ObservedState {
  readonly axis: string;
  readonly inspector: string;
  readonly announced: string;
  readonly focus: string;
  readonly theme: string;
  readonly table: boolean;
  readonly playing: string;
  readonly lanes: string;
  readonly dialog: string;
  readonly menu: boolean;
  readonly choosers: number;
  readonly address: string;
  readonly count: string;
  readonly scroll: string;
  readonly liveGo: string;
  readonly liveNow: string;
}

interface Check {
  /**
   * The kind of page on which to test the command: a trace file with a delivered append selected, a
   * replayable run, or a paused live run.
   */
  readonly on: 'trace' | 'run' | 'live';
  /** The fields of the observed state that the key press must change. */
  readonly changes: readonly (keyof ObservedState)[];
  /** How often to press the key. One step of a live run may be too short to change the displayed time. */
  readonly times?: number;
  /** Whether the lanes must not fit, and be scrolled to their middle. */
  readonly isLow?: boolean;
  /** The expected values afterwards. */
  readonly shows?: Partial<Record<keyof ObservedState, RegExp | boolean | string>>;
}

const run = { events: 20_000, seed: 7 };
const runLink = 'scenario=leader-isolated&seed=5&members=3&durationMs=4000&sel=300';
const moved: Check = { on: 'trace', changes: ['axis'] };
const jumped: Check = { on: 'trace', changes: ['inspector', 'announced'] };

/** The expected effect of each keyboard shortcut, indexed by its first key in `commands`. */
const checks: Readonly<Record<string, Check>> = {
  ArrowRight: jumped,
  ArrowLeft: jumped,
  ArrowDown: jumped,
  ArrowUp: jumped,
  Enter: { on: 'trace', changes: ['focus'], shows: { focus: /^inspector/ } },
  Space: { on: 'trace', changes: ['playing'], shows: { playing: 'Pause (Space)' } },
  'Shift+ArrowRight': moved,
  'Shift+ArrowLeft': moved,
  'Shift+ArrowDown': { on: 'trace', changes: ['scroll'], isLow: true },
  'Shift+ArrowUp': { on: 'trace', changes: ['scroll'], isLow: true },
  '+': moved,
  '-': moved,
  z: moved,
  '0': { ...moved, shows: { axis: /^0 s1 s/ } },
  '.': jumped,
  ',': jumped,
  m: jumped,
  '[': jumped,
  ']': jumped,
  e: { ...jumped, shows: { announced: /leader|campaign|candidate|elect/i } },
  E: { ...jumped, shows: { announced: /leader|campaign|candidate|elect/i } },
  f: jumped,
  F: jumped,
  v: jumped,
  V: jumped,
  '/': { on: 'trace', changes: ['focus'], shows: { focus: /search-input/ } },
  n: { ...jumped, changes: ['inspector', 'announced', 'count'] },
  N: { ...jumped, changes: ['inspector', 'announced', 'count'] },
  // debugger.test.ts has a run with a debugger.
  q: { on: 'trace', changes: ['announced'] },
  b: { on: 'trace', changes: ['table'], shows: { table: true } },
  d: { on: 'trace', changes: ['choosers'] },
  l: { on: 'trace', changes: ['announced', 'address'], shows: { address: /sel=\d+/ } },
  c: { on: 'trace', changes: ['announced', 'inspector'] },
  i: { on: 'run', changes: ['inspector'], shows: { inspector: /Inside a member/ } },
  Escape: { on: 'trace', changes: ['inspector', 'announced'], shows: { announced: /^Nothing selected$/ } },
  s: { on: 'trace', changes: ['focus'], shows: { focus: /^ring-view/ } },
  x: { on: 'trace', changes: ['dialog'], shows: { dialog: /^Save/ } },
  k: { on: 'trace', changes: ['lanes', 'announced'] },
  t: { on: 'trace', changes: ['theme'] },
  a: { on: 'run', changes: ['menu', 'focus'], shows: { menu: true } },
  p: { on: 'run', changes: ['dialog'], shows: { dialog: /^Send a client request/ } },
  r: { on: 'run', changes: ['dialog'], shows: { dialog: /^Runs and forks/ } },
  g: { on: 'live', changes: ['liveGo'] },
  y: { on: 'live', changes: ['liveNow'], times: 60 },
  o: { on: 'trace', changes: ['choosers'] },
  '?': { on: 'trace', changes: ['dialog'], shows: { dialog: /^Keys/ } },
};

function see(page: Page): Promise<ObservedState> {
  return page.evaluate(`(() => {
    const text = (selector) => document.querySelector(selector)?.textContent ?? '';
    const shown = (selector) => { const element = document.querySelector(selector); return element !== null && !element.hidden; };
    return {
      axis: text('svg.axis'),
      inspector: text('.inspector'),
      announced: text('.live'),
      focus: document.activeElement?.className ?? '',
      theme: document.documentElement.dataset.theme,
      table: shown('.event-table'),
      playing: document.querySelector('.transport-go')?.title ?? '',
      lanes: [...document.querySelectorAll('.lane-choice [aria-pressed]')].map((button) => button.getAttribute('aria-pressed')).join(),
      dialog: text('dialog[open]'),
      menu: shown('.act-menu'),
      choosers: window.choosers,
      address: location.hash,
      count: text('.search-count'),
      scroll: document.querySelector('.lane-label')?.style.top ?? '',
      liveGo: text('.live-go'),
      liveNow: text('.live-now'),
    };
  })()`);
}

/**
 * Returns a function that produces links to a view in which a message delivery is selected. The delivery has
 * an effect, and has elections and faults before and after it, so that every navigation key has somewhere to
 * go. Each link differs, so that it triggers `hashchange`.
 */
function messageLinks(): () => string {
  const { trace } = syntheticRun(run);
  const causes = new Set(trace.causes.subarray(0, trace.length));
  const start = Math.floor(trace.length * 0.2035);
  for (let event = start; event < trace.length; event++) {
    if (trace.kinds[event] !== Kind.deliver || !causes.has(event)) continue;
    const atNs = trace.timesNs[event] as number;
    let links = 0;
    return () => `sel=${event}&from=${atNs - 1e8 - ++links}&to=${atNs + 1e8}`;
  }
  throw new Error('the synthetic run has no message that caused something');
}

describePage('the keyboard', (stage) => {
  const pages = new Map<Check['on'], Page>();
  const errors: string[][] = [];
  const nextLink = messageLinks();

  async function openPage(on: Check['on']): Promise<Page> {
    const known = pages.get(on);
    if (known !== undefined) return known;
    const links = { trace: 'trace=traces/small.detcd', run: runLink, live: 'live=on&seed=3&lanes=clients' };
    const opened = await stage.browser.open(`${stage.home}?theme=light#${links[on]}`);
    errors.push(opened.errors);
    const { page } = opened;
    await page.waitForSelector(on === 'live' ? '.live-bar' : '.facts');
    // Count clicks on file inputs, because a headless browser opens only one file dialog at a time.
    await page.evaluate(`window.choosers = 0; for (const input of document.querySelectorAll('input[type=file]'))
      input.addEventListener('click', (event) => { event.preventDefault(); window.choosers += 1; })`);
    pages.set(on, page);
    return page;
  }

  /**
   * Closes all dialogs and focuses the lanes. For the trace file, also sets a window, a selection and a
   * search.
   */
  async function prepare(on: Check['on']): Promise<Page> {
    const page = await openPage(on);
    await page.evaluate(`for (const dialog of document.querySelectorAll('dialog[open]')) dialog.close()`);
    if (await page.locator('.act-menu').isVisible()) await page.keyboard.press('Escape');
    if (await page.locator('.ring-view').isVisible()) await page.keyboard.press('s');
    if (on === 'trace') {
      await page.locator('.stage').focus();
      await page.keyboard.press('Escape');
      await page.evaluate(`new Promise((followed) => {
        addEventListener('hashchange', followed, { once: true });
        location.hash = 'trace=traces/small.detcd&filter=kind:deliver+type:append&${nextLink()}';
      })`);
    } else if (on === 'live' && (await page.locator('.live-go').textContent()) === 'Pause') {
      await page.locator('.live-go').click();
      await page.getByRole('button', { name: 'Resume', exact: true }).waitFor();
    }
    await page.locator('.stage').focus();
    await drawn(page);
    return page;
  }

  beforeAll(() => {
    stage.files.trace('small.detcd', run);
  });

  it('has exactly one check for each command', () => {
    expect(new Set(Object.keys(checks))).toEqual(new Set(commandKeys.map(({ keys }) => keys[0])));
    const all = commandKeys.flatMap(({ keys }) => keys);
    expect(new Set(all).size).toBe(all.length);
  });

  it.each(commandKeys)('handles "$keys": $description', async ({ keys }) => {
    const check = checks[keys[0] ?? ''] as Check;
    for (const key of keys) {
      const page = await prepare(check.on);
      if (check.isLow === true) {
        await page.setViewportSize({ width: 1600, height: 420 });
        await drawn(page);
        await page.locator('.stage').hover();
        for (const pixels of [-1000, 40]) await page.mouse.wheel(0, pixels);
        await expect.poll(async () => (await see(page)).scroll).toBe('-10px');
      }
      const before = await see(page);
      for (let i = 0; i < (check.times ?? 1); i++) await page.keyboard.press(key);
      const changed = async (): Promise<void> => {
        const after = await see(page);
        for (const name of check.changes) expect(after[name], `${key}: ${name}`).not.toBe(before[name]);
        for (const [name, wanted] of Object.entries(check.shows ?? {})) {
          const found = after[name as keyof ObservedState];
          if (wanted instanceof RegExp) expect(found, `${key}: ${name}`).toMatch(wanted);
          else expect(found, `${key}: ${name}`).toBe(wanted);
        }
      };
      await vi.waitFor(changed, waitMsMax);
      if (check.isLow === true) await page.setViewportSize({ width: 1600, height: 900 });
      if (keys[0] === 'b') await page.keyboard.press('b');
    }
    expect(errors.flat()).toEqual([]);
  });
});
