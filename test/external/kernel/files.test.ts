/** Compares the file calls with the host's kernel. power_loss_rows.ts has the rows that lose power. */
import { expect, it } from 'vitest';
import { simulated } from '../../sim/runtimes/node/project.ts';
import { compareWithKernel, simulatedOutcomes } from './harness.ts';

const listing = {
  name: 'a directory is listed in any order, and the same each time',
  manual: 'readdir(3)',
  program: `
    const names = Array.from({ length: 20 }, (_, i) => 10 + ((7 * i) % 20) + '.log');
    for (const name of names) fs.writeFileSync(name, '');
    const list = async () => {
      const found = [];
      for await (const { name } of await fs.promises.opendir('.')) found.push(name);
      return found;
    };
    const [first, second, sorted] = [await list(), await list(), names.toSorted().join()];
    if (first.join() !== second.join() || first.toSorted().join() !== sorted) return 'other entries';
    if (fs.readdirSync('.').join() !== sorted) return 'libuv does not sort';
    return first.join() === sorted ? 'sorted' : first.join() === names.join() ? 'oldest first' : 'other order';`,
  allowed: ['sorted', 'oldest first', 'other order'],
  seeds: 12,
};

it('the seeds list a directory as ext4 does and as XFS does', { tags: 'slow' }, () => {
  expect(simulatedOutcomes(listing)).toEqual(['oldest first', 'other order']);
});

it('O_DIRECT warns that it is not simulated', () => {
  const source = `const fs = require('fs'); fs.openSync('/data/f', fs.constants.O_CREAT | fs.constants.O_DIRECT);`;
  expect(JSON.stringify(simulated({ 'app.cjs': source }).info)).toContain('node/direct-io');
});

compareWithKernel([
  listing,
  {
    name: 'a removed file stays readable while it is open',
    manual: 'unlink(2)',
    program: `
      fs.writeFileSync('f', 'text');
      const file = fs.openSync('f');
      fs.unlinkSync('f');
      return [fs.readFileSync(file), fs.fstatSync(file).nlink, await codeOf(() => fs.statSync('f'))];`,
    allowed: ['text,0,ENOENT'],
  },
  {
    name: 'O_APPEND overrides the offset of a write',
    manual: 'pwrite(2)',
    program: `
      fs.writeFileSync('f', 'ab');
      fs.writeSync(fs.openSync('f', 'a'), 'c', 0);
      return fs.readFileSync('f');`,
    allowed: ['abc'],
  },
  {
    name: 'O_EXCL and O_NOFOLLOW refuse a symbolic link, and O_DIRECTORY a file',
    manual: 'open(2)',
    program: `
      const { O_CREAT, O_EXCL, O_NOFOLLOW, O_DIRECTORY } = fs.constants;
      fs.symlinkSync('f', 'link');
      const codes = [];
      for (const flags of [O_CREAT | O_EXCL, O_NOFOLLOW, O_CREAT, O_DIRECTORY])
        codes.push(await codeOf(() => fs.openSync('link', flags)));
      return codes;`,
    allowed: ['EEXIST,ELOOP,ok,ENOTDIR'],
  },
  {
    name: 'O_PATH neither truncates nor allows a read or a sync',
    manual: 'open(2)',
    program: `
      fs.writeFileSync('f', 'text');
      const file = fs.openSync('f', 0o10000000 | fs.constants.O_RDWR | fs.constants.O_TRUNC);
      const codes = [await codeOf(() => fs.readSync(file, Buffer.alloc(1))), await codeOf(() => fs.fsyncSync(file))];
      return [fs.fstatSync(file).size, ...codes];`,
    allowed: ['4,EBADF,EBADF'],
  },
  {
    name: 'a device accepts a write with O_SYNC, but no fsync',
    manual: 'fsync(2)',
    program: `
      const file = fs.openSync('/dev/null', 'as');
      return [await codeOf(() => fs.writeSync(file, 'x')), await codeOf(() => fs.fsyncSync(file))];`,
    allowed: ['ok,EINVAL'],
  },
]);
