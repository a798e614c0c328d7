/** The confirmations of docs/concepts/real-bugs.md, which run on real Node. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { install } from '../../../tools/setup.ts';
import { hasEtcd } from '../../support/etcd_process.ts';
import { root } from '../../tidy/sources.ts';

const node = (...args: string[]) => spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' });

beforeAll(() => install(join(root, 'bench/bugs/programs')));

it.for([
  ['etcd-watch', '1 5'],
  ['qos2', 'pubrel, publish B'],
  ['split-utf8', '\ufffd\ufffd\ufffd€'],
  ['lost-ack', 'pending'],
  ['atomic-rename', 'fsync, rename'],
])('%s is a bug outside detcd too', ([name, actual], { skip }) => {
  skip(name === 'etcd-watch' && !hasEtcd);
  const { stdout, status } = node(`bench/bugs/programs/libraries/${name}/real.mjs`);
  expect({ status, actual: /^actual: +(.*)/m.exec(stdout)?.[1] }).toEqual({ status: 0, actual });
});
