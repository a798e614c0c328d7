import { expect, it } from 'vitest';
import { catalogue } from '../../scenarios/catalogue.ts';
import { runScenario } from '../../sim/etcd/run.ts';
import { describePage } from './page_stage.ts';

const durationMs = 5000;

describePage('determinism: Chromium finds the digest that Node finds', (stage) => {
  it.each(catalogue.map((scenario, i) => ({ ...scenario, seed: String(1 + (i % 5)) })))(
    '$name, seed $seed',
    async ({ seed, ...scenario }) => {
      const { page, errors } = await stage.browser.open(
        `${stage.home}#scenario=${scenario.name}&seed=${seed}&durationMs=${durationMs}`,
      );
      // The page's worker runs it at the same time.
      const inNode = runScenario({ scenario, seed, durationMs });
      await page.waitForSelector('.run');
      expect(await page.locator('.facts code').first().textContent()).toBe(inNode.info.digest);
      expect(errors).toEqual([]);
      await page.close();
    },
  );

  it('also with a planted bug', async () => {
    const [scenario] = catalogue.filter(({ name }) => name === 'power-failure');
    if (scenario === undefined) throw new Error('no such scenario');
    const inNode = runScenario({ scenario, seed: '1', durationMs, bugs: ['respond-before-fsync'] });
    const { page } = await stage.browser.open(
      `${stage.home}#scenario=power-failure&seed=1&durationMs=${durationMs}&bugs=respond-before-fsync`,
    );
    await page.waitForSelector('.run');
    expect(await page.locator('.facts code').first().textContent()).toBe(inNode.info.digest);
    await page.close();
  });
});
