// The forms of `async` that compile_async.ts must keep. The lines without a semicolon are so on purpose.
exports.events = require('events');
const crypto = 'a file may have its own';

class Base {
  name() {
    return this.suffix;
  }
}

class Derived extends Base {
  suffix = 'derived'
  async ['name'](first, second = 2) {
    await null;
    return [super.name(), arguments.length, first, second, await (async () => this.suffix)()];
  }
  static async *items() {
    try {
      yield* [1, Promise.resolve(2)];
      return Promise.reject(new Error('returned'));
    } catch ({ message }) {
      yield message;
    }
  }
}

async function* closing(seen) {
  try {
    yield 1;
    yield 2;
  } finally {
    seen.push(await 'closed');
  }
}

exports.syntax = async function () {
  const seen = [crypto]
  await 1
  for await (const each of Derived.items()) seen.push(each);
  let last;
  for await (last of closing(seen)) break;
  try {
    for await (const each of closing(seen)) throw new Error(each);
  } catch ({ message }) {
    seen.push(message);
  }
  const object = { async method(a) { var a; return a; }, arrow: async ({ a }) => ({ a }), short: async a => await a + 1 };
  seen.push(await new Derived().name(1), await object.method(3), await object.short(1), object.arrow.length);
  seen.push(await object.arrow(null).catch(({ name }) => name), last);
  return [seen, /required\.cjs:(\d+)/.exec(new Error().stack)[1]];
};
