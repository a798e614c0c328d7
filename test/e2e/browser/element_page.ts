/** Reads a page with `<detcd-run>` elements. */
import type { Page } from 'playwright-core';
import { expect } from 'vitest';
import { waitMsMax } from '../../support/timeouts.ts';

/** Returns the view of each element, or its error message, once all have drawn. */
export async function figuresOf(page: Page): Promise<string[]> {
  const read = (): Promise<string[]> =>
    page.evaluate(`Array.from(document.querySelectorAll('detcd-run'), ({ shadowRoot: root }) =>
      root?.querySelector('[role=alert]')?.textContent ??
      Object.entries({ timeline: '.lane-label', stage: '.ring-machines *', steps: '.lifeline' })
        .find(([, mark]) => root?.querySelector(mark))?.[0] ?? '')`);
  await expect.poll(async () => (await read()).indexOf(''), { timeout: waitMsMax }).toBe(-1);
  return read();
}

/** A policy that allows only the page's own scripts, style sheets and requests, and no markup from strings. */
export const strictPolicy = `<meta http-equiv="Content-Security-Policy" content="default-src 'none'; script-src 'self';
  style-src 'self'; connect-src 'self'; img-src 'self'; require-trusted-types-for 'script'">`;

/** A script that lists the violations of the policy in `window.refused`, including the caught ones. */
export const listRefusals = `window.refused = [];
  addEventListener('securitypolicyviolation', (event) => refused.push(event.violatedDirective), true);`;
