import { expect, it } from 'vitest';
import { findScenario } from '../../../scenarios/catalogue.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { describePage } from './viewer_fixture.ts';

describePage('running scenarios in the viewer', (stage) => {
  it('produces the same digest as Node for the same scenario, seed and options', async () => {
    const scenario = findScenario('leader-isolated');
    if (scenario === undefined) throw new Error('no such scenario');
    const inNode = runScenario({ scenario, seed: '5', bugs: [], members: 3, durationMs: 6000 });
    const { page, errors } = await stage.browser.open(
      `${stage.home}#scenario=leader-isolated&seed=5&members=3&durationMs=6000`,
    );
    await page.waitForSelector('.run');
    expect(await page.locator('.facts code').first().textContent()).toBe(inNode.info.digest);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('is offered on the page of scenarios, and an unknown scenario shows an error', async () => {
    const { page, errors } = await stage.browser.open(`${stage.home}#scenarios`);
    await page.waitForSelector('.try a');
    expect(await page.locator('.try a').allTextContents()).toContain('leader-isolated');
    await page.goto(`${stage.home}#scenario=no-such-scenario`);
    await page.waitForSelector('.error');
    expect(await page.locator('.error').textContent()).toMatch(
      /no-such-scenario.*there are .*leader-isolated/s,
    );
    expect(errors).toEqual([]);
    await page.close();
  });
});
