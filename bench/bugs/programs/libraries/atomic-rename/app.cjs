// Bug: write-file-atomic 6.0.0 does not sync the directory after its rename.
// Fix: sync the directory.
const { existsSync } = require('node:fs');
const fs = require('node:fs/promises');
const { setTimeout: sleep } = require('node:timers/promises');
const write = require('write-file-atomic');

async function issueIds() {
  let n = existsSync('/data/n') ? Number(await fs.readFile('/data/n', 'utf8')) : 0;
  for (; ; await sleep(300)) {
    try {
      await write('/data/n', String(n + 1));
      if (process.env.FIXED === '1') {
        const directory = await fs.open('/data');
        await directory.sync().finally(() => directory.close());
      }
      console.log('issued', { n: ++n });
    } catch (error) {
      console.log('failed', error.code);
    }
  }
}

void issueIds();
