/** A saved failure that `detcd view` serves, for the tests of the viewer's debugger. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { installIn } from '../sim/search/swarm/my_scenario.ts';
import { bin } from './run_here.ts';

export const hostile = '<img src=x onerror=document.title=1>';
export const password = 'hunter2-of-the-till';

/** The response for the second of three items is lost, so the shop pays for that one twice. */
const files = {
  'package.json': '{ "type": "module" }',
  'unrelated.mjs': '// UNRELATED',
  'trap.mjs': '',
  'till.mjs': `import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';

const till = { total: 0, mark: '${hostile}' };
createServer((request, response) => {
  till.total += 5;
  writeFileSync('/data/till.json', JSON.stringify(till));
  console.log('paid', request.url, till.mark, process.env.PASSWORD);
  if (till.total < 0)
    throw new Error('never');
  response.end('ok');
}).listen(80);
// The last line.
`,
  'shop.mjs': `import { setTimeout as sleep } from 'node:timers/promises';

const pay = (item) => fetch('http://till/' + item, { signal: AbortSignal.timeout(100) });
for (let item = 1; item <= 3; ) {
  await sleep(400);
  await pay(item).then((response) => response.text()).then(() => item++, () => {});
}
`,
  'scenario.mjs': `import { etcd, node } from 'detcd';
import './trap.mjs';

export default {
  machines: {
    etcd: etcd({ members: 1 }),
    till: node('./till.mjs', { env: { PASSWORD: '${password}' } }),
    shop: node('./shop.mjs'),
  },
  durationMs: 5000,
  *nemesis(nemesis) {
    yield* nemesis.sleep(700);
    nemesis.partitionOneWay('till', 'shop');
    yield* nemesis.sleep(400);
    nemesis.heal();
  },
  check({ file }) {
    const { total } = JSON.parse(file('till', '/data/till.json'));
    return total === 15 || 'the till has ' + total;
  },
};
`,
};

/** Writes the project into `folder`, and saves its failure in the directory `run`. */
export function saveFailure(folder: string): void {
  installIn(folder);
  mkdirSync(join(folder, 'temp'));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  const { stdout, stderr } = spawnSync(process.execPath, [bin, 'run', './scenario.mjs', '--out', 'run'], {
    cwd: folder,
    encoding: 'utf8',
  });
  expect(stdout + stderr).toContain('the till has 20');
}

/** Makes the scenario run `code` while it loads, until the test ends. */
export function setTrap(folder: string, code: string): void {
  writeFileSync(join(folder, 'trap.mjs'), code);
  onTestFinished(() => writeFileSync(join(folder, 'trap.mjs'), ''));
}

/** Runs `detcd view` until the test ends. Its temporary directory is `temp`. */
export async function serve(folder: string, ...args: string[]): Promise<{ url: URL; server: ChildProcess }> {
  const env = { ...process.env, TMPDIR: join(folder, 'temp') };
  const server = spawn(process.execPath, [bin, 'view', ...args], { cwd: folder, env });
  onTestFinished(() => void server.kill());
  return { url: new URL(/http\S+/.exec(String(await once(server.stdout, 'data')))?.[0] ?? ''), server };
}
