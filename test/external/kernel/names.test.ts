/** Compares the calls that resolve, create, move and remove names with the host's kernel. */
import { compareWithKernel } from './harness.ts';

compareWithKernel([
  {
    name: 'a rename between two links of one file keeps both',
    manual: 'rename(2)',
    program: `
      fs.writeFileSync('a', 'text');
      fs.linkSync('a', 'b');
      fs.renameSync('a', 'b');
      fs.renameSync('a', 'a');
      return [fs.readdirSync('.'), fs.statSync('b').nlink];`,
    allowed: ['a,b,2'],
  },
  {
    name: 'a directory replaces only an empty directory outside itself',
    manual: 'rename(2)',
    program: `
      for (const path of ['d/sub', 'full/sub', 'empty']) fs.mkdirSync(path, { recursive: true });
      fs.writeFileSync('f', '');
      const moves = [['d', 'full'], ['d', 'f'], ['f', 'empty'], ['d', 'd/sub/x'], ['d/sub', 'd'], ['d', 'empty']];
      return codesOf(moves.map(([from, to]) => () => fs.renameSync(from, to)));`,
    allowed: ['ENOTEMPTY,ENOTDIR,EISDIR,EINVAL,ENOTEMPTY,ok', 'EEXIST,ENOTDIR,EISDIR,EINVAL,ENOTEMPTY,ok'],
  },
  {
    name: 'a path with a trailing slash must be a directory',
    manual: 'path_resolution(7)',
    program: `
      fs.writeFileSync('f', 'text');
      return codesOf([
        () => fs.statSync('f/'),
        () => fs.unlinkSync('f/'),
        () => fs.renameSync('f', 'g/'),
        () => fs.openSync('new/', 'w'),
        () => fs.linkSync('f', 'h/'),
        () => fs.mkdirSync('d/'),
        () => fs.renameSync('d/', 'e/'),
      ]);`,
    allowed: ['ENOTDIR,ENOTDIR,ENOTDIR,EISDIR,ENOENT,ok,ok'],
  },
  {
    name: 'dot-dot is resolved after the component before it',
    manual: 'path_resolution(7)',
    program: `
      fs.mkdirSync('releases/1', { recursive: true });
      fs.symlinkSync('releases/1', 'current');
      fs.writeFileSync('releases/f', 'inner');
      fs.writeFileSync('f', 'outer');
      const codes = await codesOf(['missing/../f', 'f/../f'].map((path) => () => fs.statSync(path)));
      return [fs.readFileSync('current/../f'), codes];`,
    allowed: ['inner,ENOENT,ENOTDIR'],
  },
  {
    name: 'rmdir and unlink remove only their own kind of entry',
    manual: 'rmdir(2), unlink(2)',
    program: `
      fs.mkdirSync('d/sub', { recursive: true });
      fs.symlinkSync('d/sub', 'link');
      const codes = await codesOf([
        ...['d', 'link', 'd/sub/.', 'd/sub/..'].map((path) => () => fs.rmdirSync(path)),
        ...['d/sub', 'link'].map((path) => () => fs.unlinkSync(path)),
      ]);
      return [codes, fs.readdirSync('d')];`,
    allowed: ['ENOTEMPTY,ENOTDIR,EINVAL,ENOTEMPTY,EISDIR,ok,sub'],
  },
  {
    name: 'the working directory follows a rename, and takes no entry after its removal',
    manual: 'chdir(2), rmdir(2)',
    program: `
      const top = process.cwd();
      fs.mkdirSync('d');
      process.chdir('d');
      fs.renameSync(top + '/d', top + '/e');
      const moved = [await codeOf(() => fs.writeFileSync('f', '')), fs.readdirSync(top + '/e')];
      fs.rmSync(top + '/e', { recursive: true });
      fs.mkdirSync(top + '/d');
      return [moved, await codeOf(() => fs.writeFileSync('g', ''))];`,
    allowed: ['ok,f,ENOENT'],
  },
  {
    name: 'link replaces nothing, refuses a directory and does not follow a symbolic link',
    manual: 'link(2)',
    program: `
      fs.writeFileSync('f', '');
      fs.mkdirSync('d');
      fs.symlinkSync('f', 'link');
      fs.symlinkSync('missing', 'dangling');
      const links = [['f', 'dangling'], ['d', 'e'], ['link', 'second']];
      const codes = await codesOf(links.map(([from, to]) => () => fs.linkSync(from, to)));
      return [codes, fs.lstatSync('second').isSymbolicLink(), fs.lstatSync('link').nlink, fs.statSync('f').nlink];`,
    allowed: ['EEXIST,EPERM,ok,true,2,1'],
  },
  {
    name: 'a name has at most 255 bytes, and a path 4,095',
    manual: 'path_resolution(7)',
    program: `
      const paths = ['n'.repeat(255), 'n'.repeat(256), 'é'.repeat(128), './'.repeat(2048) + 'f', ''];
      return codesOf(paths.map((path) => () => fs.writeFileSync(path, '')));`,
    allowed: ['ok,ENAMETOOLONG,ENAMETOOLONG,ENAMETOOLONG,ENOENT'],
  },
  {
    name: 'a symbolic link stores any text, and is replaced as a name',
    manual: 'symlink(2), readlink(2)',
    program: `
      fs.mkdirSync('v1');
      fs.symlinkSync('v1', 'current');
      fs.symlinkSync('./é//v2/', 'next');
      fs.renameSync('next', 'current');
      fs.symlinkSync('loop', 'loop');
      const codes = await codesOf([
        () => fs.mkdirSync('current'),
        () => fs.readlinkSync('v1'),
        () => fs.statSync('loop'),
        () => fs.symlinkSync('', 'empty'),
      ]);
      return [fs.readlinkSync('current'), fs.lstatSync('current').size, codes];`,
    allowed: ['./é//v2/,9,EEXIST,EINVAL,ELOOP,ENOENT'],
  },
]);
