// `list` runs on the real Node and hashes the code behind each name. `classify` runs in a simulated program,
// and compares what it finds there. `listShapes` and `shapesAt` do the same for the shape of each function.
const { hash } = require('node:crypto');
const EventEmitter = require('node:events');
const { isBuiltin } = require('node:module');
const { isAsyncFunction, isProxy } = require('node:util/types');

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
  // These are slots for the caller's values.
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

async function classOf({ heading, name, code }, stubs) {
  const value = programHolders(heading).map((holder) => read(holder, name)).find(isObject);
  if (value === undefined) return 'refused';
  // A stub can be inside a wrapper that gives it Node's shape, so the declared ones are called too.
  const isStub = /^function refuse/.test(codeOf(value, 0)) || stubs.includes(`${heading}: ${name}`);
  if (hash('sha1', codeOf(value)) !== code) return isStub ? `a stub that returns ${await value()}` : 'simulated';
  const getterOf = (key) => String(Object.getOwnPropertyDescriptor(globalThis, key)?.get);
  const isPrivate =
    heading === 'global globalThis' ? getterOf(name) === getterOf('process') : value !== read(threadHolder(heading), name);
  return isPrivate ? 'simulated' : 'harmless';
}

exports.classify = async (members, stubs) => {
  // A module asks for its bindings when it loads.
  for (const name of ['child_process', 'perf_hooks', 'fs/promises']) require(name);
  require('node:fs').opendirSync('/').closeSync();
  require('node:fs').watch('/').close();
  const classes = await Promise.all(members.map((member) => classOf(member, stubs).catch((error) => (error.code === 'ENOSYS' ? 'refused' : String(error)))));
  return { classes, privateBindings: Object.keys(spy.privateBindings), withRealTimers: spy.withRealTimers };
};

// --- Shapes

const labelOf = (key) => (typeof key === 'symbol' ? `[${key.description.replaceAll('.', ' ')}]` : key);
/** Programs cannot name the symbols that Node keeps to itself. */
const isPublic = (key) => typeof key === 'string' || Symbol.keyFor(key) !== undefined || /^(?:Symbol|nodejs)\./.test(key.description);
const isPrototype = (object) => Object.getOwnPropertyDescriptor(object, 'constructor')?.value?.prototype === object;
/** The properties that lead to the state of an instance, or of the survey itself. */
const stateKeys = ['_events', '_cache', 'cache', 'main', 'mainModule', '_stdout', '_stderr', 'stdin', 'stdout', 'stderr', 'arguments', 'caller'];

/** Returns the keys of an object's own and inherited properties by label, with the owner of each. */
const membersOf = cached((object) => {
  const parent = Object.getPrototypeOf(object);
  const all = new Map(roots.includes(parent) ? [] : membersOf(parent));
  for (const key of Reflect.ownKeys(object))
    if (isPublic(key) && !stateKeys.includes(key)) all.set(labelOf(key), { key, owner: object });
  return all;
});

/** Returns the value of a member. The getters of a prototype need an instance, and other getters may refuse. */
function childOf(holder, label) {
  try {
    const { key, owner } = membersOf(holder).get(label);
    return isPrototype(holder) ? Object.getOwnPropertyDescriptor(owner, key).value : holder[key];
  } catch {
    return undefined;
  }
}

function isConstructor(value) {
  try {
    return Boolean(Reflect.construct(Object, [], value));
  } catch {
    return false;
  }
}

/** Returns the shape of a member that is a function or a prototype's accessor, or else null. */
function shapeOf(holder, label) {
  if (!isObject(holder) || !membersOf(holder).has(label)) return null;
  // A lazy property turns into a data property when it is read.
  const value = childOf(holder, label);
  const { key, owner } = membersOf(holder).get(label);
  const descriptor = Object.getOwnPropertyDescriptor(owner, key);
  const property = ['enumerable', 'writable', 'configurable', 'get', 'set'].filter((flag) => descriptor[flag]).join(' ');
  if (typeof value !== 'function') return descriptor.get !== undefined && isPrototype(holder) ? { property } : null;
  const prototype = Object.getOwnPropertyDescriptor(value, 'prototype');
  const statics = new Set();
  for (let each = value; typeof each === 'function' && each !== Function.prototype; each = Object.getPrototypeOf(each))
    for (const name of Reflect.ownKeys(each)) if (!stateKeys.includes(name)) statics.add(labelOf(name));
  return {
    property,
    name: value.name,
    length: value.length,
    isConstructor: isConstructor(value),
    isClass: prototype?.writable === false,
    isAsync: isAsyncFunction(value),
    isOwnConstructor: prototype?.value?.constructor === value,
    keys: [...statics].sort().join(', '),
  };
}

const startOf = cached((name) => ({ globalThis, commonjs: { require } })[name] ?? childOf(holdersOf('modules', require)[0], name));

/** Returns the path and the shape of every function that properties lead to from a module, a global or `require`. */
function listShapes() {
  const paths = new Map();
  for (const name of [...membersOf(holdersOf('modules', require)[0]).keys(), 'globalThis', 'commonjs'])
    if (isObject(startOf(name)) && !paths.has(startOf(name))) paths.set(startOf(name), [name]);
  const shapes = [];
  for (const [holder, path] of paths)
    for (const [label, { owner }] of membersOf(holder)) {
      if (label === 'constructor' || (owner !== holder && isPrototype(holder) && paths.has(owner))) continue;
      const [value, shape] = [childOf(holder, label), shapeOf(holder, label)];
      if (shape !== null) shapes.push({ path: [...path, label], shape });
      const isState = Array.isArray(value) || (holder === globalThis && label.startsWith('['));
      if (isObject(value) && !isState && !paths.has(value)) paths.set(value, [...path, label]);
    }
  return shapes;
}

exports.shapesAt = (listed) =>
  listed.map(({ path: [start, ...labels] }) => shapeOf(labels.slice(0, -1).reduce(childOf, startOf(start)), labels.at(-1)));

if (require.main === module) console.log(JSON.stringify(process.argv[2] === 'shapes' ? listShapes() : list(process.argv.slice(2))));
