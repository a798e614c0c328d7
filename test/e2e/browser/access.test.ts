import { beforeAll, expect, it } from 'vitest';
import { accessProblems, focusOrder } from './access.ts';
import { axeViolations } from './axe.ts';
import { drawn } from './browser.ts';
import { addressOf, enterState, pageStates } from './page_states.ts';
import { swarmResults } from './swarm_results.ts';
import { describePage } from './viewer_fixture.ts';

describePage('accessibility', (stage) => {
  beforeAll(() => {
    stage.files.trace('small.detcd', { events: 8000, seed: 7 });
    stage.files.trace('other.detcd', { events: 8000, seed: 8 });
    stage.files.write('results.jsonl', swarmResults());
  });

  const widths = [1280, 800, 400];
  // The themes differ only in colour, so the dark theme is checked only against these colour-related axe
  // rules.
  const colorRules = ['color-contrast', 'link-in-text-block'];

  it.each(pageStates)('violates no rule in any theme or width: $name', async (state) => {
    const { page } = await stage.browser.open(addressOf(stage.home, state, 'light'));
    await page.setViewportSize({ width: 1280, height: 900 });
    await enterState(page, state);
    const problems: string[] = [];
    for (const theme of ['light', 'dark']) {
      await page.evaluate(`document.documentElement.dataset.theme = '${theme}'`);
      for (const width of widths) {
        await page.setViewportSize({ width, height: 900 });
        await drawn(page);
        const found = await axeViolations(page, theme === 'light' ? undefined : colorRules);
        if (theme === 'light') found.push(...(await accessProblems(page)));
        problems.push(...found.map((problem) => `${theme}, ${width} px: ${problem}`));
      }
    }
    expect(problems).toEqual([]);
    await page.close();
  });

  it('has the tab order search, buttons, lanes, inspector', async () => {
    const { page } = await stage.browser.open(`${stage.home}#trace=traces/small.detcd`);
    await page.waitForSelector('.run');
    const names = await focusOrder(page);
    const places = [/^Search events/, /^Tools$/, /^Timeline\./, /^Inspector$/].map((wanted) =>
      names.findIndex((name) => wanted.test(name)),
    );
    expect(places.every((place) => place >= 0)).toBe(true);
    expect(places).toEqual(places.toSorted((a, b) => a - b));
    await page.close();
  });

  it('runs no animations if the user prefers reduced motion', async () => {
    const { page } = await stage.browser.open(`${stage.home}#trace=traces/small.detcd`, {
      reducedMotion: 'reduce',
    });
    await page.waitForSelector('.run');
    const moving = await page.evaluate(
      `document.getAnimations().filter((a) => a.playState === 'running').map((a) => [a.constructor.name, a.transitionProperty ?? a.animationName, a.effect.target.tagName, a.effect.target.className, JSON.stringify(a.effect.getTiming())].join(' '))`,
    );
    expect(moving).toEqual([]);
    await page.close();
  });
});
