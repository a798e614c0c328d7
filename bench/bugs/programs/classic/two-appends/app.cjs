// Bug: the program starts two appends, and expects them to take effect in that order.
// Fix: await the first.
const fs = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');

const isFixed = process.env.FIXED === '1';
const file = '/data/journal';

async function writeJournals() {
  for (; ; await sleep(500)) {
    fs.writeFileSync(file, '');
    const first = fs.promises.appendFile(file, 'begin\n');
    if (isFixed) await first;
    await Promise.all([first, fs.promises.appendFile(file, 'commit\n')]);
    console.log(
      fs.readFileSync(file, 'utf8') === 'begin\ncommit\n' ? 'ok' : 'wrong: commit comes before begin',
    );
  }
}

void writeJournals();
