import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import { runScenario } from '../../../sim/run/run.ts';
import { allScenarios } from '../../../scenarios/catalogue.ts';
import type { RunInfo } from '../../../sim/trace/run_info.ts';
import { bin, detcdIn } from '../../cli/run_here.ts';
import { project } from '../../sim/runtimes/node/project.ts';
import { exampleStore, libraryGuide } from '../../sim/runtimes/callback/example.ts';
import { describePage } from './viewer_fixture.ts';

const oneOfEach = allScenarios.filter(({ name }) =>
  ['multiraft-coordinators', 'redis-failover', 'swim-slow', 'zookeeper'].includes(name),
);

describePage('other systems in the viewer', (stage) => {
  it.each(oneOfEach)('a link to $name produces the same digest as Node', async (scenario) => {
    const { page, errors } = await stage.browser.open(
      `${stage.home}#scenario=${scenario.name}&seed=2&durationMs=4000`,
    );
    await page.waitForSelector('.run');
    expect(await page.locator('.facts code').first().textContent()).toBe(
      runScenario({ scenario, seed: '2', durationMs: 4000 }).info.digest,
    );
    expect(errors).toEqual([]);
    await page.close();
  });

  it('an async program has the same digest as in Node', async () => {
    const folder = project(libraryGuide());
    const server = spawn(process.execPath, [bin, 'view', './cluster.ts'], { cwd: folder });
    onTestFinished(() => void server.kill());
    const [home] = /http[^\s#]+/.exec(String(await once(server.stdout, 'data'))) ?? [];
    const { page, errors } = await stage.browser.open(`${home}#scenario=cluster&seed=2`);
    await page.waitForSelector('.run');
    const { out } = detcdIn(folder, 'run', './cluster.ts', '--seed', '2', '--no-out', '--json');
    const { digest, summary } = JSON.parse(out) as RunInfo;
    expect(summary.operations.ok).toBeGreaterThan(0);
    expect(await page.locator('.facts code').first().textContent()).toBe(digest);
    expect(errors).toEqual([]);
    await page.close();
  });

  it('a user’s own system runs live, without etcd-only actions', async () => {
    const server = spawn(process.execPath, ['cli/detcd.mjs', 'view', exampleStore().file]);
    onTestFinished(() => void server.kill());
    const output = String(await once(server.stdout, 'data'));
    const { page, errors } = await stage.browser.open(/http\S+/.exec(output)?.[0] ?? output);
    // A live cluster opens on its stage.
    await page.waitForSelector('.ring-machines circle');
    await page.keyboard.press('s');
    await page.locator('.stage').click({ button: 'right', position: { x: 300, y: 90 } });
    await page.getByRole('menuitem').first().waitFor();
    const offered = (await page.getByRole('menuitem').allTextContents()).join('\n');
    expect(offered).toContain('power loss');
    expect(offered).not.toContain('put a key');
    expect(errors).toEqual([]);
    await page.close();
  });
});
