// Bug: SIGKILL between the truncation and the write of writeFile leaves an empty file.
// Fix: write another file, flush it and rename it.
const fs = require('node:fs');

const path = '/data/state.json';
const state = JSON.parse(fs.readFileSync(path, 'utf8'));
const text = () => JSON.stringify({ n: ++state.n, pad: 'x'.repeat(2000) });

function saveAtomically() {
  try {
    fs.writeFileSync(`${path}.new`, text(), { flush: true });
    fs.renameSync(`${path}.new`, path);
  } catch (error) {
    console.log('failed', { code: error.code });
  }
}

setInterval(() => {
  if (process.env.FIXED === '1') saveAtomically();
  else if (process.env.ASYNC) fs.writeFile(path, text(), () => {});
  else fs.writeFileSync(path, text());
}, 1000);
