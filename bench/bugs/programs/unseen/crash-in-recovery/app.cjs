// Bug: at startup the program folds its journal into a snapshot, but empties the journal first. A second crash
// in between loses the journal.
// Fix: make the snapshot durable first.
const fs = require('node:fs');

function saveSnapshot(last) {
  fs.writeFileSync('/data/snapshot.new', `[${last}]`, { flush: true });
  fs.renameSync('/data/snapshot.new', '/data/snapshot');
  const directory = fs.openSync('/data', 'r');
  fs.fsyncSync(directory);
  fs.closeSync(directory);
}

const idsIn = (path) =>
  Array.from(fs.readFileSync(path, 'utf8').matchAll(/\[(\d+)\]/g), ([, id]) => Number(id));
const emptyJournal = () => fs.writeFileSync('/data/journal', '', { flush: true });

let last = Math.max(...idsIn('/data/snapshot'), ...idsIn('/data/journal'));
if (process.env.FIXED !== '1') emptyJournal();
saveSnapshot(last);
if (process.env.FIXED === '1') emptyJournal();

setInterval(() => {
  fs.appendFileSync('/data/journal', `[${++last}]`, { flush: true });
  console.log('ok', { id: last });
}, 300);
