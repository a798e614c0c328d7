import { expect, it } from 'vitest';
import { PortTable } from '../../../sim/world/ports.ts';

it('the most specific of the addresses that share a port receives', () => {
  const table = new PortTable<string>();
  const address = { machine: 1, port: 80 };
  for (const ip of ['127.0.0.1', '0.0.0.0', '::']) table.bind(address, ip, { ip, isShared: true });
  const receivers = ['127.0.0.1', '127.0.0.2', '::1'].map((ip) => table.findClosest({ ...address, ip }));
  expect(receivers).toEqual([['127.0.0.1'], ['0.0.0.0'], ['::']]);
  expect(table.findClosest({ ...address, ip: '127.0.0.1' }, (ip) => ip !== '127.0.0.1')).toEqual(['0.0.0.0']);
});

it('two Unix sockets that were bound to one path stay apart', () => {
  const table = new PortTable<string>();
  const address = { machine: 1, port: '/run/s' };
  expect([table.bind(address, 'old', { inode: 2 }), table.bind(address, 'new', { inode: 3 })]).toEqual([
    true,
    true,
  ]);
  expect([2, 3, 4].map((inode) => table.find({ ...address, inode }))).toEqual([['old'], ['new'], []]);
});
