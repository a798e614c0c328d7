/** Compares a file's offsets, size, times, mode and link count with the host's kernel. */
import { compareWithKernel } from './harness.ts';

/** `changes` returns the times of `path` that `action` changes: 'm' for mtime and 'c' for ctime. */
const changes = `
  const changes = async (path, action) => {
    const before = fs.statSync(path);
    await sleep(25);
    action();
    const after = fs.statSync(path);
    return (after.mtimeMs > before.mtimeMs ? 'm' : '') + (after.ctimeMs > before.ctimeMs ? 'c' : '') || '-';
  };`;

compareWithKernel([
  {
    name: 'a truncation keeps the offset, and the old bytes do not come back',
    manual: 'truncate(2)',
    program: `
      const file = fs.openSync('f', 'w');
      fs.writeSync(file, 'abcdef');
      fs.truncateSync('f', 2);
      fs.writeSync(file, 'g');
      fs.ftruncateSync(file, 9);
      return fs.readFileSync('f', 'hex');`,
    allowed: ['616200000000670000'],
  },
  {
    name: 'only a write without a position moves the offset, also with O_APPEND',
    manual: 'pread(2), write(2)',
    program: `
      fs.writeFileSync('f', 'abcd');
      const file = fs.openSync('f', 'a+');
      const read = (position) => {
        const byte = Buffer.from('-');
        fs.readSync(file, byte, 0, 1, position);
        return byte;
      };
      const bytes = [read(null), read(3), read(null)];
      fs.writeSync(file, 'e', 0);
      bytes.push(read(null));
      fs.writeSync(file, 'f');
      return [bytes, read(null)];`,
    allowed: ['a,d,b,c,-'],
  },
  {
    name: 'a write of no bytes changes nothing',
    manual: 'write(2)',
    program: `${changes}
      const file = fs.openSync('f', 'w');
      return [await changes('f', () => fs.writeSync(file, Buffer.alloc(0), 0, 0, 100)), fs.statSync('f').size];`,
    allowed: ['-,0'],
  },
  {
    name: 'a descriptor allows only the calls of its mode and type',
    manual: 'read(2), write(2), truncate(2)',
    program: `
      const [writer, reader, directory] = [fs.openSync('f', 'w'), fs.openSync('f'), fs.openSync('.')];
      return codesOf([
        () => fs.readSync(writer, Buffer.alloc(1)),
        () => fs.writeSync(reader, 'x'),
        () => fs.ftruncateSync(reader, 0),
        () => fs.fsyncSync(reader),
        () => fs.readSync(directory, Buffer.alloc(1)),
        () => fs.openSync('.', 'r+'),
        () => fs.openSync('.', fs.constants.O_CREAT),
      ]);`,
    allowed: ['EBADF,EBADF,EINVAL,ok,EISDIR,EISDIR,EISDIR'],
  },
  {
    name: 'a change of contents sets mtime, and one of the inode only ctime',
    manual: 'inode(7)',
    program: `${changes}
      const file = fs.openSync('f', 'w');
      return [
        await changes('f', () => fs.openSync('f', 'w')),
        await changes('f', () => fs.writeSync(file, 'x')),
        await changes('f', () => fs.chmodSync('f', 0o600)),
        await changes('f', () => fs.linkSync('f', 'g')),
        await changes('f', () => fs.renameSync('g', 'h')),
        await changes('f', () => fs.unlinkSync('h')),
        await changes('f', () => fs.fsyncSync(fs.openSync('f', 'a'))),
      ];`,
    allowed: ['mc,mc,c,c,c,c,-'],
  },
  {
    name: "a directory's times change with its entries, and not with their contents",
    manual: 'inode(7)',
    program: `${changes}
      for (const path of ['d', 'e']) fs.mkdirSync(path);
      return [
        await changes('d', () => fs.writeFileSync('d/f', 'a')),
        await changes('d', () => fs.writeFileSync('d/f', 'b')),
        await changes('d', () => fs.renameSync('d/f', 'e/f')),
        await changes('d', () => fs.renameSync('e/f', 'd/f')),
        await changes('d', () => fs.unlinkSync('d/f')),
      ];`,
    allowed: ['mc,-,mc,mc,mc'],
  },
  {
    name: 'explicit times keep their fraction, and survive a rename and a sync',
    manual: 'utimensat(2)',
    program: `
      fs.writeFileSync('f', 'text');
      fs.symlinkSync('f', 'link');
      fs.utimesSync('link', 1000.5, 2000.03125);
      fs.lutimesSync('link', 1, 2);
      const link = fs.lstatSync('link').mtimeMs;
      fs.renameSync('f', 'g');
      fs.fsyncSync(fs.openSync('g'));
      const { atimeMs, mtimeNs, ctimeMs } = fs.statSync('g', { bigint: true });
      return [atimeMs, mtimeNs, ctimeMs > mtimeNs / 1_000_000n, link];`,
    allowed: ['1000500,2000031250000,true,2000'],
  },
  {
    name: 'the umask applies only to the creation of a file',
    manual: 'umask(2), open(2), chmod(2)',
    program: `
      const modeOf = (path) => fs.lstatSync(path).mode.toString(8);
      process.umask(0o027);
      fs.writeFileSync('f', '', { mode: 0o666 });
      fs.writeFileSync('f', '', { mode: 0o600 });
      fs.mkdirSync('d', 0o1777);
      fs.symlinkSync('f', 'link');
      const created = ['f', 'd'].map(modeOf);
      fs.chmodSync('link', 0o666);
      return [created, ['f', 'link'].map(modeOf)];`,
    allowed: ['100640,41750,100666,120777'],
  },
  {
    name: 'a replaced file or directory keeps its inode while it is open, and has no links',
    manual: 'rename(2), stat(2)',
    program: `
      fs.writeFileSync('f', 'old');
      fs.writeFileSync('g', 'new');
      fs.mkdirSync('d');
      const [file, directory, { ino }] = [fs.openSync('f', 'r+'), fs.openSync('d'), fs.statSync('g')];
      fs.renameSync('g', 'f');
      fs.rmdirSync('d');
      fs.writeSync(file, 'OLD');
      const [old, now] = [fs.fstatSync(file), fs.statSync('f')];
      const sync = await codeOf(() => fs.fsyncSync(directory));
      return [fs.readFileSync('f'), now.ino === ino, old.ino === ino, old.nlink, fs.fstatSync(directory).nlink, sync];`,
    allowed: ['new,true,false,0,0,ok'],
  },
]);
