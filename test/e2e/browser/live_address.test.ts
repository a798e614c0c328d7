/** The places where a live run, a lesson and the view inside a member meet the address and the keys. */
import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { Kind } from '../../../sim/trace/kinds.ts';
import { packInjections } from '../../../viz/live/live_address.ts';
import { GrowingTrace } from '../../../viz/live/live_run.ts';
import { factsAt } from '../../../viz/live/moment.ts';
import { LiveSession } from '../../../viz/worker/live_session.ts';
import { columnsOf, modelOfColumns } from '../../viz/page_model.ts';
import { describePage } from './viewer_fixture.ts';

const still = { reducedMotion: 'reduce' } as const;
const hashOf = (page: Page): string => new URL(page.url()).hash;
const paste = (page: Page, fragment: string) => page.evaluate(`location.hash = '${fragment}'`);
const refused = async (page: Page): Promise<string[]> =>
  (await page.locator('.address-notice p').allTextContents()).map((text) => text.split(': ')[0] ?? '');

describePage('the address and the keys', (stage) => {
  it('move the stage of a live run, and report the values that the run cannot use', async () => {
    const acts = await packInjections([
      { atNs: 1e9, actions: [{ kind: 'crash', member: 1, mode: 'drop' }] },
      { atNs: 2e9, actions: [{ kind: 'restart', member: 2 }] },
    ]);
    const { page, errors } = await stage.browser.open(
      `${stage.home}#live=on&durationMs=9000&theme=dark&acts=${acts}&now=99000000000&t=5`,
      still,
    );
    await page.waitForSelector('.ring-machines circle');
    expect(await refused(page)).toEqual(['now=99000000000', 't=5']);
    expect(await page.textContent('.link-mismatch')).toContain('do not apply to this run: 1 of 2');

    await paste(page, 'live=on&theme=dark&now=1500000000');
    await page.locator('.ring-bar b', { hasText: '1.5 s' }).waitFor();
    await page.keyboard.press('y');
    await expect.poll(() => hashOf(page)).toMatch(/now=(?!1500000000)/);
    await page.keyboard.press('g');
    await page.locator('.ring-go', { hasText: 'Pause' }).waitFor();
    await page.keyboard.press('g');
    await page.locator('.ring-go', { hasText: 'Play' }).waitFor();
    expect(await page.textContent('.live-go')).toBe('Resume');

    await page.getByRole('button', { name: 'Finish and check' }).click();
    await page.waitForURL(/digest=/);
    expect(hashOf(page)).toContain('theme=dark');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('leave a lesson’s step its view, and offer no fault in it', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#lesson=election&step=2&sel=5`, still);
    await page.waitForSelector('.ring-machines circle');
    expect([await refused(page), hashOf(page)]).toEqual([['sel=5'], '#lesson=election&step=2']);
    expect(await page.locator('.ring-pictures [tabindex]').count()).toBe(0);
    await page.keyboard.press('p');
    await page.locator('.work-error', { hasText: 'cannot be changed' }).waitFor();
    await page.keyboard.press('l');
    await page.waitForURL(/theme=/);
    expect(hashOf(page)).not.toMatch(/sel=|from=/);

    await paste(page, 'lesson=election&step=5&sel=5');
    await page.waitForSelector('.lesson-over');
    await page.keyboard.press('l');
    await page.waitForURL(/from=/);
    expect([await refused(page), hashOf(page)]).toEqual([[], expect.stringContaining('sel=5&')]);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('follow the step inside a member, through a fork and back', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#inside&step=700`, still);
    await page.waitForSelector('[data-step=start]');
    expect(await refused(page)).toEqual(['step=700']);
    await page.getByRole('button', { name: 'Next step' }).click();
    await expect.poll(() => hashOf(page)).toMatch(/^#inside=n\d&step=1$/);
    const [before, title] = [hashOf(page), await page.textContent('.member-title')];
    await page.getByRole('button', { name: 'Cut the power' }).click();
    await page.waitForURL(/iv=/);
    await page.getByRole('button', { name: 'Undo' }).click();
    await expect.poll(() => hashOf(page)).toBe(before);
    await page.reload();
    await expect.poll(() => page.textContent('.member-title')).toBe(title);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('offer a fork on the timeline only the messages that were sent before it starts', async () => {
    const spec = { scenario: 'lesson-replication', seed: '1', options: {} };
    const live = new LiveSession(spec, null).advance(4e9);
    const trace = new GrowingTrace();
    trace.append(live.slice);
    const model = modelOfColumns(columnsOf(live.info, trace.columns()));
    const { kinds, lanes, timesNs } = model.trace;
    const isSending = (lane: number, atNs: number): boolean => {
      const { leaders, inFlight } = factsAt(model, atNs);
      return leaders.includes(lane) && inFlight.some(({ from }) => from === lane);
    };
    const event = kinds.findLastIndex((kind, at) => {
      const [lane, atNs] = [lanes[at] as number, timesNs[at] as number];
      return kind === Kind.append && isSending(lane, atNs) && !isSending(lane, atNs - 1);
    });
    expect(event).toBeGreaterThan(0);
    const { page } = await stage.browser.open(`${stage.home}#scenario=${spec.scenario}&sel=${event}`, still);
    await page.waitForSelector('.inspector.has-selection');
    await page.keyboard.press('a');
    await page
      .getByRole('menuitem', { name: /^crash/ })
      .first()
      .waitFor();
    expect(await page.getByRole('menuitem', { name: /before its messages leave/ }).count()).toBe(0);
    await page.close();
  });
});
