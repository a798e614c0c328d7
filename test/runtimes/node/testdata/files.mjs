import fs from 'node:fs';
import fsp from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import zlib from 'node:zlib';

const folder = fs.realpathSync(fs.mkdtempSync(`${tmpdir()}/detcd-`));
process.chdir(folder);
console.log(resolve('a') === `${folder}/a`);
let state = 1;
const pick = (list) => list[(state = (state * 48271) % 2147483647) % list.length];
const path = () => pick(['a', 'b', 'd', 'd/a', 'd/b']);
for (let i = 0; i < 600; i++) {
  const [name, ...args] = pick([
    ['writeFile', path(), `v${i}`, { flag: pick(['w', 'a', 'wx', 'r+']) }], ['readFile', path(), 'utf8'], ['mkdir', path()], ['rmdir', path()],
    ['unlink', path()], ['rename', path(), path()], ['readdir', path()], ['truncate', path(), 1], ['access', path()],
  ]);
  try {
    console.log(name, args[0], JSON.stringify(i % 2 ? fs[`${name}Sync`](...args) : await fsp[name](...args)));
  } catch (error) {
    console.log(name, args[0], name === 'rename' ? 'refused' : error.code);
  }
}
const file = await fsp.open('open', 'w+');
await file.write('hello');
await file.write(Buffer.from('J'), 0, 1, 0);
await fsp.rename('open', 'moved');
await file.sync();
await fsp.unlink('moved');
console.log(String((await file.read(Buffer.alloc(5), 0, 5, 0)).buffer), (await file.stat()).isFile());
await file.close();
fs.writeFileSync('long', 'abc'.repeat(100_000));
await pipeline(fs.createReadStream('long'), zlib.createGzip(), zlib.createGunzip(), fs.createWriteStream('copy'));
console.log(fs.statSync('copy').size, fs.readFileSync(new URL(import.meta.url), 'utf8').length);
fs.mkdirSync('one/two', { recursive: true });
for await (const entry of await fsp.opendir('one')) console.log(entry.name, entry.isDirectory());
fs.rmSync(folder, { recursive: true });
