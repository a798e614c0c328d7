// Part of `npm run lint`: fails if gofmt would change a file of the Go overlay. Without Go, it checks nothing.
import { spawnSync } from 'node:child_process';
import { fail, root } from './setup.ts';

const folder = 'sim/runtimes/go/overlay';
const { error, status, stdout, stderr } = spawnSync('gofmt', ['-l', folder], { cwd: root, encoding: 'utf8' });
if (error === undefined && (status !== 0 || stdout !== ''))
  fail(`run \`gofmt -w ${folder}\`, which rejects these files:\n${stdout}${stderr}`);
