// Prints Node's next async id, which counts every tick, socket and request so far.
const { AsyncResource } = require('node:async_hooks');
const { inspect } = require('node:util');

const { stdout } = process;
const print = () => stdout.write(`${inspect([new AsyncResource('probe'), Promise.resolve()])}\n`);
setInterval(print, 1000).unref();
process.on('exit', print);
