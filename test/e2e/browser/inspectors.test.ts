import { gzipSync } from 'node:zlib';
import { beforeAll, expect, it } from 'vitest';
import { findScenario } from '../../../scenarios/catalogue.ts';
import { openRun, runScenario } from '../../../sim/run/run.ts';
import { clusterOf, type EtcdScenario } from '../../../sim/services/etcd/service.ts';
import { encodeRunFile, type RunFile } from '../../../sim/trace/codec.ts';
import { describePage } from './viewer_fixture.ts';

const request = {
  scenario: findScenario('lease-holders') as EtcdScenario,
  seed: '1',
  durationMs: 5000,
} as const;

describePage('inspecting members', (stage) => {
  let file: RunFile;

  beforeAll(() => {
    file = runScenario(request);
    stage.files.write('run.detcd', gzipSync(encodeRunFile(file)));
  });

  it('replays the recorded run and shows the same keys and leases as the simulator', async () => {
    const { trace, info } = file;
    const event = trace.timesNs.subarray(0, trace.length).findIndex((timeNs) => timeNs > 4e9);
    const { page, errors } = await stage.browser.open(`${stage.home}#trace=traces/run.detcd&sel=${event}`);
    await page.waitForSelector('.inspector.has-selection');
    await page.keyboard.press('i');
    await page.waitForSelector('.inside details');
    const run = openRun({ ...request, faultSchedule: info.faultSchedule });
    run.runUntil(trace.timesNs[event] as number);
    for (const [i, process] of clusterOf(run).processes.entries()) {
      await page.locator('.inside .choices button').nth(i).click();
      const { state } = process.requireMember();
      if (state === null) throw new Error('the member is still recovering from disk');
      await page.waitForFunction(
        `document.querySelector('.inside [role=status]')?.textContent.startsWith('n${i + 1} runs, after all events at 4.')`,
      );
      const text = (await page.locator('.inside').innerText()).replaceAll(/\s+/g, ' ');
      expect(text).toContain(`revision ${state.store.currentRevision}`);
      expect(text).toContain(`Leases (${state.lessor.list().length})`);
      for (const { id } of state.lessor.list()) expect(text).toContain(id.toString(16));
    }
    expect(errors).toEqual([]);
    await page.close();
  });

  it('reports a run that this build does not reproduce, and an unknown scenario', async () => {
    const other = { ...file, info: { ...file.info, seed: '2' } };
    stage.files.write('other.detcd', encodeRunFile(other));
    const unknown = { ...file, info: { ...file.info, scenario: 'long-forgotten' } };
    stage.files.write('unknown.detcd', encodeRunFile(unknown));
    for (const [name, message] of [
      ['other', 'This build does not reproduce the run'],
      ['unknown', 'there is no scenario "long-forgotten"'],
    ] as const) {
      const { page, errors } = await stage.browser.open(`${stage.home}#trace=traces/${name}.detcd&sel=2000`);
      await page.waitForSelector('.inspector.has-selection');
      await page.getByRole('button', { name: /^Replay to here/ }).click();
      await page.waitForFunction(
        `document.querySelector('.inside [role=status]')?.textContent.includes(${JSON.stringify(message)})`,
      );
      expect(await page.locator('.inside details').count()).toBe(0);
      expect(errors).toEqual([]);
      await page.close();
    }
  });

  it('shows what is in flight on the network', async () => {
    const { trace } = file;
    const send = trace.kinds.subarray(0, trace.length).lastIndexOf(11, Math.floor(trace.length / 2));
    const { page, errors } = await stage.browser.open(`${stage.home}#trace=traces/run.detcd&sel=${send}`);
    await page.waitForSelector('.inspector.has-selection');
    expect(await page.locator('.inspector').innerText()).toMatch(/\d+ in flight on \d+ links?/);
    expect(errors).toEqual([]);
    await page.close();
  });
});
