// `list` runs on the real Node and hashes the code behind each name. `classify` runs in a simulated program,
// and compares what it finds there.
const { hash } = require('node:crypto');
const EventEmitter = require('node:events');
const { isBuiltin } = require('node:module');
const { isProxy } = require('node:util/types');

const spy = globalThis[Symbol.for('spy')];
const isObject = (value) => Object(value) === value;
const roots = [null, Object.prototype, Function.prototype, EventEmitter.prototype];

function cached(compute, cache = new Map()) {
  return (key) => (cache.has(key) ? cache : cache.set(key, compute(key))).get(key);
}

/** Returns an object's own and inherited properties. */
const descriptorsOf = cached((object) => {
  if (roots.includes(object)) return { __proto__: null };
  const all = { __proto__: null, ...descriptorsOf(Object.getPrototypeOf(object)) };
  // These are slots for the caller's values. In Node 20, it is unsafe to read `onread` from a prototype.
  for (const name of Object.getOwnPropertyNames(object))
    if (!['constructor', 'onread', 'prepareStackTrace'].includes(name)) all[name] = Object.getOwnPropertyDescriptor(object, name);
  return all;
});

/** Returns the value, or the getter of a primitive or of an instance's property. A setting is a primitive. */
function read(holder, name, { get, set } = descriptorsOf(holder)[name] ?? {}) {
  if (get !== undefined && Object.hasOwn(holder, 'constructor')) return get;
  const value = holder[name];
  return isObject(value) || (set !== undefined && holder !== globalThis) ? value : get;
}

/** Returns the source of a function, and of the functions that are up to `depth` properties away. */
function codeOf(value, depth = 2) {
  if (!isObject(value) || value === globalThis || Array.isArray(value) || ArrayBuffer.isView(value)) return '';
  if (isProxy(value)) return 'proxy';
  const members = depth === 0 ? [] : Object.entries(descriptorsOf(value));
  const parts = members.map(([name, descriptor]) => codeOf(read(value, name, descriptor), depth - 1));
  return (typeof value === 'function' ? Function.prototype.toString.call(value) : '') + parts.join('');
}

/** Returns the objects that a heading of contract.yaml names. A binding can have several replacements. */
function holdersOf(heading, load, privateBindings = {}) {
  if (heading === 'modules') {
    const names = Object.keys(spy.internalBinding('builtins').natives).filter((name) => !name.startsWith('internal/') && isBuiltin(`node:${name}`));
    return [Object.create(null, Object.fromEntries(names.map((name) => [name, { get: () => load(`node:${name}`) }])))];
  }
  const [kind, name, ...path] = heading.split(/[ .]/);
  const bindings = () => privateBindings[name] ?? [spy.internalBinding(name)];
  const module = () => (isBuiltin(`node:${name}`) ? [load(`node:${name}`)] : []);
  const starts = kind === 'binding' ? bindings() : kind === 'module' ? module() : [globalThis[name]];
  return starts.flatMap((start) => path.reduce((object, key) => object?.[key], start) ?? []);
}

const list = (headings) =>
  headings.flatMap((heading) =>
    holdersOf(heading, require).flatMap((holder) =>
      Object.entries(descriptorsOf(holder)).flatMap(([name, descriptor]) => {
        const value = read(holder, name, descriptor);
        return isObject(value) ? [{ heading, name, code: hash('sha1', codeOf(value)) }] : [];
      }),
    ),
  );

// Only `child_process` has a private `pipe_wrap`. The thread's own is the one beneath `net`.
const programHolders = cached((heading) => holdersOf(heading, require, { ...spy.privateBindings, pipe_wrap: undefined }));
const threadHolder = cached((heading) => holdersOf(heading, spy.require)[0]);

function classOf({ heading, name, code }) {
  const value = programHolders(heading).map((holder) => read(holder, name)).find(isObject);
  if (value === undefined) return 'refused';
  if (value.name === 'refuse') return `a stub that returns ${value()}`;
  if (hash('sha1', codeOf(value)) !== code) return 'simulated';
  const getterOf = (key) => String(Object.getOwnPropertyDescriptor(globalThis, key)?.get);
  const isPrivate =
    heading === 'global globalThis' ? getterOf(name) === getterOf('process') : value !== read(threadHolder(heading), name);
  return isPrivate ? 'simulated' : 'harmless';
}

exports.classify = (members) => {
  // A module asks for its bindings when it loads.
  for (const name of ['child_process', 'perf_hooks', 'fs/promises']) require(name);
  require('node:fs').opendirSync('/').closeSync();
  require('node:fs').watch('/').close();
  const classes = members.map((member) => {
    try {
      return classOf(member);
    } catch (error) {
      return error.code === 'ENOSYS' ? 'refused' : String(error);
    }
  });
  return { classes, privateBindings: Object.keys(spy.privateBindings), withRealTimers: spy.withRealTimers };
};

if (require.main === module) console.log(JSON.stringify(list(process.argv.slice(2))));
