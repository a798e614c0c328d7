// Bug: the program writes, syncs, renames and acknowledges, but never syncs the directory.
// Fix: sync the directory.
const fs = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');

const isFixed = process.env.FIXED === '1';
const file = '/data/state.json';

async function issueIds() {
  let { count } = JSON.parse(fs.readFileSync(file, 'utf8'));
  for (;;) {
    await fs.promises.writeFile(`${file}.new`, JSON.stringify({ count: ++count }), { flush: true });
    await fs.promises.rename(`${file}.new`, file);
    if (isFixed) {
      const directory = await fs.promises.open('/data');
      await directory.sync();
      await directory.close();
    }
    console.log('ok', { id: count });
    await sleep(300);
  }
}

void issueIds();
