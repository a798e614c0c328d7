import type { Worker } from 'playwright-core';
import { expect, it } from 'vitest';
import { catalogue } from '../../../scenarios/catalogue.ts';
import { runScenario } from '../../../sim/run/run.ts';
import type { Opened } from './browser.ts';
import { describePage, type ViewerFixture } from './viewer_fixture.ts';
import { testSeed } from '../../support/seed.ts';

const durationMs = 5000;

/** Opens a page that reuses one simulator for all scenarios, because JIT warm-up takes longer than a run. */
async function openWithSimulator(stage: ViewerFixture): Promise<Opened> {
  const opened = await stage.browser.open(stage.home);
  const isSimulator = (worker: Worker): boolean => worker.url().includes('run_worker');
  const started = opened.page.waitForEvent('worker', isSimulator);
  await opened.page.evaluate(`location.hash = 'scenario=calm-days&durationMs=1000'`);
  await opened.page.evaluate(
    `void (window.simulator = new Worker('${(await started).url()}', { type: 'module' }))`,
  );
  await opened.page.waitForSelector('.run');
  return opened;
}

const runAndShow = (spec: object): string => `
  simulator.onmessage = ({ data }) => {
    if (data.type === 'error') throw new Error(data.text);
    if (data.type === 'result') location.hash = 'trace=' + URL.createObjectURL(new Blob([data.bytes]));
  };
  simulator.postMessage(${JSON.stringify({ type: 'run', ...spec })});`;

describePage('determinism: Chromium and Node produce the same digest', (stage) => {
  let opened: Opened | undefined;

  it.each(catalogue.map((scenario, i) => ({ ...scenario, seed: String(testSeed + (i % 5)) })))(
    '$name, seed $seed',
    async ({ seed, ...scenario }) => {
      const { page, errors } = (opened ??= await openWithSimulator(stage));
      await page.evaluate(runAndShow({ scenario: scenario.name, seed, options: { durationMs } }));
      // The viewer's worker runs the scenario concurrently.
      const { digest } = runScenario({ scenario, seed, durationMs }).info;
      await expect.poll(() => page.locator('.facts code').first().textContent()).toBe(digest);
      await page.evaluate('new Promise(requestAnimationFrame)');
      expect(errors.splice(0)).toEqual([]);
    },
  );

  it('also from a link, with an injected bug', async () => {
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
