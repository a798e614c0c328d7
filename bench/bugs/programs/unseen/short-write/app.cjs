// Bug: the program ignores how many bytes writeSync wrote. On a disk that is nearly full, that is only a part.
// Fix: write until every byte is written.
const { randomUUID } = require('node:crypto');
const fs = require('node:fs');

const fd = fs.openSync('/data/log', 'a');

setInterval(() => {
  const id = randomUUID();
  const record = Buffer.from(`<${id}${'.'.repeat(6000)}${id}>`);
  try {
    let written = fs.writeSync(fd, record);
    if (process.env.FIXED === '1')
      while (written < record.length) written += fs.writeSync(fd, record, written);
    fs.fsyncSync(fd);
    console.log('ok', { id });
  } catch (error) {
    console.log('failed', { code: error.code });
  }
}, 500);
