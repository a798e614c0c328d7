import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { detcdIn } from '../../cli/run_here.ts';
import { installIn } from '../../sim/search/swarm/my_scenario.ts';
import { describePage } from './viewer_fixture.ts';

const program = `setInterval(async () => {
  const response = await fetch('http://etcd:2379/v3/kv/put', { method: 'POST', body: '{"key":"YQ=="}' });
  console.log('saved', response.status);
}, 900);
setTimeout((start) => { if (Date.now() - start > 60_000) throw new Error('out of invoices'); }, 4000, Date.now());
`;

/**
 * Returns the source of a scenario file that combines etcd, the given services, a callback protocol that the
 * clients use, and a service with a custom fault.
 */
const mixed = (services: string, faults = ''): string => `import { callback, etcd, node } from 'detcd';
import { defineFault, field } from 'detcd/extend';
const evict = defineFault({
  kind: 'evict',
  fields: { machine: field.machine },
  apply() {},
  describe: ({ machine }, nameOf) => 'evict the keys of ' + nameOf(machine),
});
const cache = {
  kind: 'cache',
  members: 1,
  faults: [evict],
  create: ({ spawn }) => ({ faultContext: spawn({ name: 'cache', start: (host) => (host.log('warm'), {}) }) }),
};
const store = callback(({ number, show, send }) => {
  show({ role: number === 1 ? 'leader' : 'follower', epoch: 7, leader: 1 });
  return { onRequest: (request, respond) => (send(3 - number, { type: 'copy' }), respond('ok')) };
}, { count: 2 });
export default {
  machines: { etcd: etcd(), ${services} store, cache },
  primary: 'store',
  clients: 2,
  durationMs: 8000,
  *workload(client) {
    for (;;) {
      yield* client.request(1, { op: 'get' });
      yield* client.sleep(400);
    }
  },
  *nemesis(nemesis) {
    yield* nemesis.sleep(500);
    nemesis.inject(evict, { machine: 'cache' });
    yield* nemesis.sleep(1500);
    nemesis.isolate('store-2');
    ${faults}
  },
};
`;

const etcdOnly = `import { etcd, scenario } from 'detcd';
import { mixedRegisters, registers } from 'detcd/etcd';
const members: number = 5;
export default scenario({ machines: { etcd: etcd({ members }) }, durationMs: 3000, workload: registers(mixedRegisters) });
`;

const labelOf = (page: Page, name: string) => page.locator('.lane-label', { hasText: name });

/** The entries of a lane's fault menu. */
async function menuOf(page: Page, name: string): Promise<string> {
  const { x = 0, y = 0, width = 0 } = (await labelOf(page, name).boundingBox()) ?? {};
  await page.mouse.click(x + width + 30, y + 8, { button: 'right' });
  await page.getByRole('menuitem').first().waitFor();
  const entries = await page.getByRole('menuitem').allTextContents();
  await page.keyboard.press('Escape');
  return entries.join('\n');
}

describePage('a run of several services', (stage) => {
  beforeAll(() => {
    installIn(stage.files.folder);
    stage.files.write('worker.mjs', program);
    stage.files.write(
      'mixed.mjs',
      mixed("worker: node('./worker.mjs', { count: 2 }),", "nemesis.clockStep('worker-1', 3_600_000);"),
    );
    stage.files.write('without-node.mjs', mixed(''));
    stage.files.write('etcd-only.ts', etcdOnly);
  });

  /** Starts `detcd view` and returns its address. */
  async function view(path: string): Promise<string> {
    const server = spawn(process.execPath, ['cli/detcd.mjs', 'view', join(stage.files.folder, path)], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    onTestFinished(() => void server.kill());
    return /http\S+/.exec(String(await once(server.stdout, 'data')))?.[0] ?? '';
  }

  it('shows every machine by name, a custom fault, and the location and evidence of a violation', async () => {
    const ran = detcdIn(stage.files.folder, 'run', './mixed.mjs', '--seed', '1');
    expect(ran.out + ran.err).toContain('process/no-failure');
    const { page, errors } = await stage.browser.open(await view('runs/mixed-1'), {
      reducedMotion: 'reduce',
    });
    await page.getByRole('link', { name: 'Full timeline' }).click();
    await page.waitForSelector('.lane-label');
    const names = (await page.locator('.lane-name').allTextContents()).filter(
      (name) => name !== '' && name !== 'calls',
    );
    expect(names.join(' ')).toBe('faults worker-1 worker-2 store-1 store-2 cache n1 n2 n3 c1 c2 throughput');
    expect(await page.locator('.violation-text p').innerText()).toMatch(
      /^process\/no-failure: .*\(worker\.mjs:5\)$/,
    );
    await page.getByRole('button', { name: /^Show it$/ }).click();
    expect(await page.locator('.event-description').innerText()).toContain('worker-');
    // A lane has a state once there is a current instant.
    await expect.poll(() => labelOf(page, 'cache').innerText()).toMatch(/running$/);
    expect(await labelOf(page, 'store-1').innerText()).toMatch(/leader e7$/);

    const find = async (query: string): Promise<string> => {
      await page.locator('.search-input').fill(query);
      await page.keyboard.press('Enter');
      return page.locator('.inspector').innerText();
    };
    expect(await find('kind:fault evict')).toContain('fault: evict the keys of cache');
    const follower = await find('node:store-2 kind:role');
    expect(follower).toContain('store-2 is follower of store-1 in epoch 7');
    expect(follower).not.toContain('commit index');
    expect(await find('node:n1 kind:commit')).toContain('commit index');
    expect(await find('node:worker-1 saved')).toMatch(/worker-1 at this moment\s+state\s+running/);

    await page.goto(`${page.url()}&stage`);
    await page.reload();
    await page.waitForSelector('.ring-machines circle');
    expect(await page.locator('.ring-machines circle').count()).toBe(8);
    expect(errors).toEqual([]);
    await page.close();
  });

  it("runs live, and offers etcd's faults only for etcd's members", async () => {
    const { page, errors } = await stage.browser.open(
      `${await view('without-node.mjs')}&at=4000000000&lanes=clients`,
      {
        reducedMotion: 'reduce',
      },
    );
    const etcdEntry = /elect this member|replicate only to/;
    expect(await menuOf(page, 'n1')).toMatch(etcdEntry);
    for (const menu of [await menuOf(page, 'store-2'), await menuOf(page, 'cache')]) {
      expect(menu).toContain('power loss');
      expect(menu).not.toMatch(etcdEntry);
    }
    expect(await menuOf(page, 'c2')).not.toContain('put a key');
    expect(errors).toEqual([]);
    await page.close();
  });

  it.each(['etcd-only.ts', 'without-node.mjs'])(
    '%s has the same digest in the viewer as in Node',
    async (file) => {
      const { page, errors } = await stage.browser.open((await view(file)).replace('live=on', 'seed=2'));
      const digest = await page.locator('.facts code').first().innerText();
      expect(digest).toMatch(/^\w{8,}$/);
      expect(detcdIn(stage.files.folder, 'run', `./${file}`, '--seed', '2').out).toContain(digest);
      expect(errors).toEqual([]);
      await page.close();
    },
  );

  it('refuses to run a scenario live if it needs Node', () => {
    stage.files.write(
      'reads.mjs',
      "import { hostname } from 'node:os';\nexport default { description: hostname() };",
    );
    expect(detcdIn(stage.files.folder, 'view', './reads.mjs').err).toContain('node:os');
    expect(detcdIn(stage.files.folder, 'view', './mixed.mjs').err).toContain("can't run in a browser");
  });
});
