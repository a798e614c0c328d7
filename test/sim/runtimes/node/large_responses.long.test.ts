import { expect, it } from 'vitest';
import { etcd } from '../../../../sim/api/library.ts';
import { simulated } from './project.ts';

it('etcd sends large responses deterministically', () => {
  const files = {
    'a.mjs': `import { Etcd3 } from 'etcd3';
      const client = new Etcd3({ hosts: 'etcd:2379' });
      await client.put('k').value('x'.repeat(600_000));
      const response = await fetch('http://etcd:2379/v3/kv/range', { method: 'POST', body: '{"key":"aw=="}' });
      console.log((await response.json()).kvs[0].value.length, (await client.get('k')).length);
      client.close();`,
  };
  const run = () =>
    simulated(files, (node) => ({ machines: { etcd: etcd({ members: 1 }), a: node('a.mjs') } }));
  const first = run();
  expect([first.lines, first.violations]).toEqual([['800000 600000'], []]);
  expect(run().info.digest).toEqual(first.info.digest);
});
