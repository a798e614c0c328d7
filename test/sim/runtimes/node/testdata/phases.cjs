// Prints what is the same in every run of the real Node: which orders are possible, and how timers behave.
const fs = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');

/** Whether `race` returned true never, sometimes or always. It stops as soon as it has seen both results. */
async function frequency(times, race) {
  const seen = new Set();
  for (let i = 0; i < times && seen.size < 2; i++) seen.add(await race());
  return seen.size === 2 ? 'sometimes' : seen.has(true) ? 'always' : 'never';
}

const timeoutWins = (enter) => () =>
  new Promise((resolve) => enter(() => (setTimeout(resolve, 0, true), setImmediate(resolve, false))));

async function main() {
  console.log('from an immediate', await frequency(100_000, timeoutWins(setImmediate)));
  console.log('from I/O', await frequency(50, timeoutWins((then) => fs.stat('/', then))));

  const order = [];
  setImmediate(() => (order.push('a'), process.nextTick(() => order.push('tick')), clearImmediate(cleared)));
  const cleared = setImmediate(() => order.push('cleared'));
  setImmediate(() => order.push('b'));
  await sleep(50);
  await new Promise(setImmediate);
  console.log(order.join());

  process.once('uncaughtException', (error) => console.log('caught', error.message));
  setTimeout(() => { throw new Error('first'); }, 5);
  await new Promise((resolve) => setTimeout(function () { resolve(console.log('second', this._idleTimeout)); }, 5));

  process.removeAllListeners('warning').once('warning', ({ name }) => console.log(name));
  await sleep(2 ** 31);
  const timer = setInterval(() => console.log('never'), 100_000);
  console.log(process.getActiveResourcesInfo().includes('Timeout'), timer.hasRef());
  timer[Symbol.dispose]();
}

main();
