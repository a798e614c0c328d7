// Saves its state once at each start, either in place or by renaming a new file.
const fs = require('node:fs');

const how = process.argv[2];
const path = '/data/state.json';
const { count } = JSON.parse(fs.readFileSync(path, 'utf8'));
const text = JSON.stringify({ count: count + 1 });
if (how === 'in-place') fs.writeFileSync(path, text);
else {
  fs.writeFileSync(`${path}.new`, text, { flush: true });
  fs.renameSync(`${path}.new`, path);
}
console.log('saved');
