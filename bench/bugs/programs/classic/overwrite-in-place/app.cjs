// Bug: the state is overwritten in place, and flushed. A kill between the truncation and the write empties it.
// Fix: write another file and rename it.
const fs = require('node:fs');

const isFixed = process.env.FIXED === '1';
const file = '/data/state.json';

let state = { count: 0 };
const text = fs.readFileSync(file, 'utf8');
try {
  state = JSON.parse(text);
} catch {
  console.log('wrong: the state file is unreadable after a restart');
}
setInterval(() => {
  state.count++;
  fs.writeFileSync(isFixed ? `${file}.new` : file, JSON.stringify(state).padEnd(64), { flush: true });
  if (isFixed) fs.renameSync(`${file}.new`, file);
  console.log('ok');
}, 100);
