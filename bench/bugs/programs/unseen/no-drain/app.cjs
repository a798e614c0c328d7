// Bug: on SIGTERM the program starts to flush its buffered events, but exits without waiting.
// Fix: await the flush.
const fs = require('node:fs/promises');

const buffer = [];
let unwritten = 0;
let lastFlush = Promise.resolve();

function flush() {
  const events = buffer.splice(0);
  lastFlush = lastFlush
    .then(() => fs.appendFile('/data/events', events.join('')))
    .then(
      () => console.log('ok'),
      ({ code }) => console.log('failed', { code }),
    )
    .then(() => (unwritten -= events.length));
  return lastFlush;
}

const timers = [setInterval(() => (unwritten++, buffer.push('click\n')), 100), setInterval(flush, 1000)];

process.once('SIGTERM', async () => {
  timers.forEach(clearInterval);
  const flushed = flush();
  if (process.env.FIXED === '1') await flushed;
  process.exit(0);
});
process.on('exit', () => unwritten > 0 && console.log('wrong: a graceful shutdown lost events'));
