/** Rule 3 for rare rejections, which the baseline is too short to have. */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { run } from '../../../../sim/api/library.ts';
import { project } from '../../runtimes/node/project.ts';

/** The scenario of a server that responds with 404 if `rejects` holds. Its client repeats `step`. */
const sourceOf = (rejects: string, step: string): string => `import { callback } from 'detcd';
  export default {
    durationMs: 2000,
    clients: 1,
    machines: { api: callback(({ disk }) => {
      const isRestart = disk.readText('booted') === 'yes';
      disk.write('booted', 'yes');
      disk.sync('booted', () => {});
      let count = 0;
      return { onRequest({ method, url }, respond) {
        respond({ status: method === 'GET' && (++count, ${rejects}) ? 404 : 200 });
      } };
    }, { count: 1 }) },
    *workload(client) {
      const send = (method, url) => client.request(1, { method, url });
      for (let i = 1; ; i++, yield* client.sleep(150)) { ${step} }
    },
    *nemesis(nemesis) { yield* nemesis.sleep(700); yield* nemesis.bounce(1, 300); },
    check: ({ history }) => history().some(({ response }) => response?.status === 404),
  };`;

const read = "yield* send('GET', '/x');";
const afterRestart = 'isRestart && count % 20 === 0';

it.each([
  ['recurs only after a restart', afterRestart, read, ['workload/serves-again']],
  ['occurs once', 'isRestart && count === 20', read, []],
  ['recurs without faults too', 'count % (isRestart ? 20 : 100) === 0', read, []],
  ['may follow from a write', afterRestart, `yield* send('POST', '/x'); ${read}`, []],
  ['is for another key', afterRestart, "yield* send('GET', '/x/' + i);", []],
])('a rare 404 that %s', { tags: 'slow' }, (_, rejects, step, ids) => {
  const folder = project({ 'scenario.mjs': sourceOf(rejects, step) });
  const { passed, violations } = run(join(folder, 'scenario.mjs'), { seed: 1 });
  expect([passed, violations.map(({ id }) => id)]).toEqual([ids.length === 0, ids]);
});
