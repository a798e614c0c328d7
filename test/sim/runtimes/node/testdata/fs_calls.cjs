// Makes the fs calls that its argument lists, in a new directory, and prints each result as one line.
const fs = require('node:fs');
const { tmpdir } = require('node:os');
const { promisify } = require('node:util');

// Root may do anything, and a simulated process is not root.
if (process.getuid() === 0) {
  process.setgid(1000);
  process.setuid(1000);
}
process.umask(0o022);
const root = fs.realpathSync(fs.mkdtempSync(`${tmpdir()}/detcd-`));
process.chdir(root);
/** The open descriptors, by slot. Their numbers differ between the two Nodes. */
const slots = [fs.openSync('a', 'w+'), fs.openSync('b', 'a+')];
const closed = 1 << 30;
fs.mkdirSync('d/e', { recursive: true });

const forms = {
  sync: (name, args) => fs[`${name}Sync`](...args),
  callback: (name, args) => promisify(fs[name])(...args),
  promise: (name, args) => (name in fs.promises && name !== 'open' ? fs.promises[name](...args) : forms.callback(name, args)),
};

function argumentOf(value) {
  if (value?.slot !== undefined) return slots[value.slot] ?? closed;
  return value?.bytes === undefined ? value : Buffer.alloc(value.bytes, 'xyz');
}

/** Leaves out what depends on the real filesystem or the time. */
function describe(value) {
  if (value?.isFile === undefined) return value;
  if (value instanceof fs.Dirent) return [value.name, value.isFile(), value.isDirectory(), value.isSymbolicLink()];
  return [value.mode.toString(8), ...(value.isDirectory() ? [] : [value.size, value.nlink].map(String))];
}

async function perform([form, name, ...given]) {
  const slot = name === 'open' ? given.shift() : given[0]?.slot;
  const args = given.map(argumentOf);
  const result = await forms[form](name, args);
  if (name === 'open' || name === 'close') return void (slots[slot] = result);
  if (name.endsWith('utimes')) return fs[name === 'utimes' ? 'statSync' : 'lstatSync'](args[0]).mtimeMs;
  return name === 'read' ? [result, args[1]] : result;
}

function unlock(path) {
  if (!fs.lstatSync(path).isDirectory()) return;
  fs.chmodSync(path, 0o700);
  for (const name of fs.readdirSync(path)) unlock(`${path}/${name}`);
}

async function main() {
  for (const call of JSON.parse(process.argv[2])) {
    const outcome = await perform(call).catch(({ message, errno, code, syscall, path, dest }) => [message, errno, code, syscall, path, dest]);
    const text = JSON.stringify([call, outcome], (_, value) => describe(value));
    console.log(text.replaceAll(root, ''));
  }
  unlock(root);
  fs.rmSync(root, { recursive: true });
}

void main();
