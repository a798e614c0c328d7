/** Programs with a real etcd client across a restore. */
import { expect, it } from 'vitest';
import { etcd } from '../../../../sim/api/library.ts';
import type { EtcdNemesis } from '../../../../sim/services/etcd/service.ts';
import { hasGo } from '../../runtimes/go/support.ts';
import { simulated } from '../../runtimes/node/project.ts';

const withClient = (body: string): string => `
  import { Etcd3 } from 'etcd3';
  import { setTimeout as sleep } from 'node:timers/promises';
  const hosts = ['n1:2379', 'n2:2379', 'n3:2379'];
  const client = new Etcd3({ hosts });
  const watch = () => client.watch().prefix('k').create();
  ${body}`;

it.for([{}, ...(hasGo ? [{ version: '3.6' }] : [])])('names the programs with losses on %o', (options) => {
  const files = {
    'two.mjs': withClient(`await watch(); await watch(); await sleep(1000);
      console.log('save'); await sleep(500);
      await client.put('k').value('lost'); console.log('restore');`),
    'one.mjs': withClient('const first = await watch(); await watch(); await first.cancel();'),
  };
  const { info, violations } = simulated(files, (node) => ({
    machines: { etcd: etcd(options), two: node('two.mjs'), one: node('one.mjs'), dead: node('one.mjs') },
    durationMs: 9000,
    *nemesis(given) {
      const nemesis = given as EtcdNemesis;
      yield* nemesis.untilLog('save');
      yield* nemesis.saveSnapshot();
      yield* nemesis.untilLog('restore');
      yield* nemesis.sleep(200);
      nemesis.kill('dead');
      yield* nemesis.restoreSnapshot();
    },
  }));
  const [restore] = info.summary.restores ?? [];
  expect(violations).toEqual([]);
  expect(restore?.lostWrites).toMatchObject([{ client: 'two', keys: ['k'] }]);
  expect(restore?.staleWatchers.map(({ client }) => client).sort()).toEqual(['one', 'two', 'two']);
});

it('a request may wait forever if its token names an entry that the restore has lost', () => {
  const app = withClient(`
    await client.role('root').create();
    await (await client.user('root').create('secret')).addRole('root');
    for (let count = 0; count < 50; count++) await client.put('k').value(count);
    await client.auth.authEnable();
    const root = new Etcd3({ hosts, auth: { username: 'root', password: 'secret' } });
    for (const _ of hosts) await root.get('k');
    console.log('restore');
    await sleep(4000);
    console.log('sent');
    root.get('k').then(() => console.log('served'), () => console.log('failed'));
    await sleep(5000);
    console.log('waited');`);
  const { lines, violations } = simulated({ 'app.mjs': app }, (node) => ({
    machines: { etcd: etcd(), app: node('app.mjs') },
    durationMs: 14_000,
    *nemesis(given) {
      const nemesis = given as EtcdNemesis;
      yield* nemesis.untilLog('restore');
      yield* nemesis.saveSnapshot();
      yield* nemesis.restoreSnapshot();
    },
  }));
  expect([lines.slice(0, 3), violations]).toEqual([['restore', 'sent', 'waited'], []]);
});
