// Uses the classes and helpers of fs, and prints only what must be the same in the real Node.
import { once } from 'node:events';
import fs from 'node:fs';
import fsp from 'node:fs/promises';
import http2 from 'node:http2';
import { tmpdir } from 'node:os';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import zlib from 'node:zlib';

const folder = fs.realpathSync(fs.mkdtempSync(`${tmpdir()}/detcd-`));
process.chdir(folder);
const print = (...values) => console.log(JSON.stringify(values));
const codeOf = (call) => Promise.resolve().then(call).then(String, (error) => error.code);

// A FileHandle outlives its file's names.
const file = await fsp.open('open', 'w+');
await file.writev([Buffer.from('hel'), Buffer.from('lo')]);
await file.write('J', 0);
await fsp.rename('open', 'moved');
await file.sync();
await fsp.unlink('moved');
print(String((await file.read(Buffer.alloc(5), 0, 5, 0)).buffer), (await file.stat()).nlink);
await file.close();
print(await codeOf(() => file.stat()));

// Streams
await fsp.writeFile('long', Readable.from(['abc'.repeat(200_000), '\nend']));
await pipeline(fs.createReadStream('long'), zlib.createGzip(), zlib.createGunzip(), fs.createWriteStream('copy'));
print(fs.statSync('copy').size, fs.readFileSync(new URL(import.meta.url), 'utf8').length);
for await (const line of (await fsp.open('copy')).readLines()) print(line.length);
const web = await fsp.open('copy');
let bytes = 0;
for await (const chunk of web.readableWebStream()) bytes += chunk.byteLength;
await web.close();
print(bytes, await (await fs.openAsBlob('copy')).slice(-3).text());

// Trees
fs.mkdirSync('one/two', { recursive: true });
fs.writeFileSync('one/two/file', 'x', { mode: 0o600 });
fs.symlinkSync('two/file', 'one/link');
fs.cpSync('one', 'deep/sync', { recursive: true, verbatimSymlinks: true });
fs.cpSync('long', 'deep/sync/two/file');
await fsp.cp('one', 'deep/async', { recursive: true, dereference: true });
print(fs.readdirSync('deep', { recursive: true }).sort(), fs.readlinkSync('deep/sync/link'));
print(fs.statSync('deep/sync/link').size, fs.lstatSync('deep/async/link').mode);
for (const [from, to] of [['one', 'one'], ['one', 'one/in'], ['one', 'long'], ['long', 'one'], ['none', 'x']])
  print(await codeOf(() => fs.cpSync(from, to, { recursive: true })));
for await (const entry of await fsp.opendir('one/two')) print(entry.name, entry.isFile());
print(fs.globSync?.('deep/*/two/*').sort(), await promisify(fs.exists)('one'), fs.statfsSync('.').bavail > 0);
fs.writeFileSync(Buffer.from('one/two/\xff\xc3', 'latin1'), '');
print(fs.readdirSync('one/two', 'hex').sort(), fs.readdirSync('one/two').sort());

// Devices
fs.writeFileSync('/dev/null', 'x');
print(fs.readFileSync('/dev/null', 'utf8'), fs.readSync(fs.openSync('/dev/urandom'), Buffer.alloc(9)));

// Watchers
fs.mkdirSync('watched');
const events = [];
const watcher = fs.watch('watched', (...event) => events.push(event.join(' ')));
fs.writeFileSync('watched/a', 'x');
fs.renameSync('watched/a', 'watched/b');
fs.unlinkSync('watched/b');
fs.mkdirSync('watched/last');
while (!events.includes('rename last')) await sleep(5);
watcher.close();
print(events);
const polled = fs.watchFile('later', { interval: 5 }, () => undefined);
print((await once(polled, 'change')).map(({ size }) => size));
fs.renameSync('long', 'later');
print((await once(polled, 'change')).map(({ size }) => size));
fs.unwatchFile('later');

// HTTP/2 serves files natively.
const server = http2.createServer().listen(0);
server.on('stream', (stream, { ':path': path }) => {
  const onError = (error) => (stream.respond({ ':status': 404 }), stream.end(error.code));
  if (path === '/fd') stream.respondWithFD(fs.openSync('copy'), {}, { offset: 1, length: 4 });
  else stream.respondWithFile(path.slice(1), {}, { onError });
});
await once(server, 'listening');
const session = http2.connect(`http://localhost:${server.address().port}`);
for (const path of ['/one/link', '/none', '/one', '/fd']) {
  const request = session.request({ ':path': path });
  const [[headers], body] = await Promise.all([once(request, 'response'), text(request)]);
  print(headers[':status'], headers['content-length'], body);
}
session.close();
server.close();

await fsp.rm('deep', { recursive: true });
fs.rmSync(folder, { recursive: true });
print(fs.existsSync(folder));
