/** Mistakes that everybody makes once: none passes green, and each is one sentence with its line. */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { Scenario } from '../../scenarios/api.ts';
import { runSimTest } from '../../scenarios/cli/sim_test.ts';
import { project } from '../programs/project.ts';
import { detcdHere } from './run_here.ts';

const usual =
  "name: 'mine', sentence: 'Mine.', members: 1, clients: 1, durationMs: 100, sometimes: [], *nemesis() {}";

const ran = (text: string) => detcdHere('run', join(project({ 'a.mjs': text }), 'a.mjs'), '--no-out');

it.each([
  ["*workload(client) { client.put('a', '1'); }", 'put(...) does nothing without yield*'],
  ["*workload({ etcd }) { for (;;) etcd.get('a'); }", 'get(...) does nothing without yield*'],
  ["*workload(client) { yield client.put('a', '1'); }", 'put(...) does nothing without yield*'],
  [
    '*workload() {}, *nemesis(story) { story.sleep(100); story.crash(1); }',
    'sleep(...) does nothing without yield*',
  ],
  ["async workload(client) { await client.put('a', '1'); }", 'to be a function* that waits by yield*'],
  ["*workload({ etcd }) { yield* etcd.put('ключ', '1'); }", "found text: write bytes('ключ')"],
  ["*workload({ etcd }) { yield* etcd.txn({ compare: [{ key: '键' }] }); }", "found text: write bytes('键')"],
  ["*workload({ etcd }) { yield* etcd.put('a', Buffer.from('1')); }", 'expected a byte string'],
  ["*workload(client) { yield* client.put('a', 1); }", 'put(...): expected text, found 1'],
])('%s', (script, sentence) => {
  const { err, code } = ran(`export default { ${usual},\n${script} }`);
  expect(err).toMatch(/^\S+a\.mjs:2\b.*\n$/);
  expect([code, err]).toEqual([2, expect.stringContaining(sentence)]);
});

it('a scenario that is exported by its name alone', () => {
  expect(ran(`\nexport const mine = { ${usual}, *workload() {} }`).err).toMatch(
    /a\.mjs:2: .*add `export default mine;`/,
  );
});

it.each(['', 'program: () => ({}),'])('a script of one’s own without yield* is red: %s', (system) => {
  const busy = system === '' ? "client.put('a', '1')" : 'client.ask(1, {})';
  const text = (star: string): string =>
    `function* work(client) { yield* ${busy}; }
    export default { ${usual}, ${system} *workload(client) { ${star} work(client); yield* client.sleep(5); } }`;
  expect(ran(text(''))).toMatchObject({ code: 1, out: expect.stringContaining('is a yield* missing') });
  expect(ran(text('yield*')).out).not.toContain('is a yield* missing');
});

it('a test tells them, too', async () => {
  const scenario: Scenario = {
    name: 'mine',
    sentence: 'Mine.',
    members: 1,
    clients: 1,
    durationMs: 100,
    sometimes: [],
    nemesis: (story) => story.sleep(1),
    *workload(client) {
      client.put('a', '1');
      yield* client.sleep(1);
    },
  };
  await expect(runSimTest('a', { seeds: 1 }, scenario, join(project({}), 'a.test.ts'))).rejects.toThrow(
    /first_hour\.test\.ts:\d+:\d+: put\(...\) does nothing without yield\*/,
  );
});
