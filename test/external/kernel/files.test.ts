/** Compares the file calls with the host's kernel. */
import { compareWithKernel } from './harness.ts';

compareWithKernel([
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
]);
