/** Rule 3 for the async boot of a callback program that no client calls. */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { run } from '../../../../sim/api/library.ts';
import { project } from '../node/project.ts';

/** The second replica restarts while its syncs fail. Each boot ends with `rest`, which can read `error`. */
const sourceOf = (rest: string): string => `import { callback } from 'detcd';
  export default {
    durationMs: 2000,
    clients: 1,
    failover: { s: false },
    machines: { s: callback(async ({ disk, number, log, sleep, exit }) => {
      const forever = new Promise(() => {});
      disk.append('f', 'x');
      const error = await new Promise((resolve) => disk.sync('f', resolve));
      if (error) log('failed');
      ${rest}
      return { onRequest: (_, respond) => respond('ok') };
    }, { count: 2 }) },
    *workload(client) { for (; ; yield* client.sleep(100)) yield* client.request(1, 'get'); },
    *nemesis(nemesis) {
      yield* nemesis.sleep(500);
      nemesis.diskFaults(2, { syncError: true });
      yield* nemesis.bounce(2, 100);
      yield* nemesis.sleep(300);
    },
    check: ({ logs }) => logs('failed').length > 0,
  };`;

const notReady = { id: 'service/ready', messageId: 'ready/not-again', fields: { process: 's-2' } };

it.each([
  ['hangs after an error', 'if (error) await forever;', [notReady]],
  ['exits after an error', 'if (error) exit(1);', []],
  ['is slow after an error', 'if (error) await sleep(20_000);', []],
  ['waits without faults too, as a standby', 'if (number === 2) await forever;', []],
])('a boot that %s', { tags: 'slow' }, (_, rest, expected) => {
  const { passed, violations } = run(join(project({ 'scenario.mjs': sourceOf(rest) }), 'scenario.mjs'), {
    seed: 1,
  });
  expect(violations).toMatchObject(expected);
  expect(passed).toBe(expected.length === 0);
});
