const { AsyncLocalStorage } = require('node:async_hooks');
const crypto = require('node:crypto');
const timers = require('node:timers/promises');
const { promisify } = require('node:util');

process.on('uncaughtException', (error, origin) => console.log(origin, error.message));
process.once('beforeExit', () => setTimeout(console.log, 1, 'once more'));
setInterval(() => console.log('never'), 5000).unref();
clearTimeout(+setTimeout(() => console.log('cleared')));
setTimeout(() => {
  setImmediate(() => console.log('immediate'));
  queueMicrotask(() => console.log('microtask'));
  process.nextTick(() => console.log('tick'));
  Promise.reject(new Error('rejected'));
  new AsyncLocalStorage().run(1, () => setImmediate(rest));
});

async function rest() {
  const storage = new AsyncLocalStorage();
  console.log(await storage.run('mine', () => new Promise((resolve) => setTimeout(() => resolve(storage.getStore())))));
  console.log(await timers.setTimeout(5000, 0, { signal: AbortSignal.timeout(5) }).catch(({ name, cause }) => `${name} ${cause.name}`));
  console.log((await promisify(crypto.pbkdf2)('a', 'b', 10, 8, 'sha1')).toString('hex'));
  console.log(Buffer.from(await crypto.subtle.digest('SHA-1', Buffer.alloc(1))).toString('hex'));
  globalThis.mine = 7;
  console.log(mine, require.main === module, (await import('node:path')).basename(__filename), new Date(0) instanceof Date);
  setTimeout(() => { throw new Error('thrown'); });
}
