/** A process's standard streams, warnings and uncaught errors. */
import { expect, it } from 'vitest';
import { simulated } from './project.ts';

function outputOf(program: string, env: Record<string, string> = {}): string[] {
  const { lines, violations } = simulated({ 'a.js': program }, (node) => ({
    machines: { a: node('a.js', { env, restart: 'never' }) },
    durationMs: 1000,
  }));
  expect(violations).toEqual([]);
  return lines;
}

it('a stream that is piped into stdout or stderr does not end it', () => {
  const program = `for (const name of ['stdout', 'stderr'])
    require('stream').Readable.from(['piped\\n']).pipe(process[name]).on('unpipe', (source) =>
      process[name].write(name + '\\n'));`;
  expect(outputOf(program)).toEqual(['piped', 'piped', 'stdout', 'stderr']);
});

it('stdout still works after a pipeline into it has failed', () => {
  const program = `require('stream').pipeline(require('fs').createReadStream('none'), process.stdout, ({ code }) =>
    setTimeout(() => process.stdout.write(code + '\\n'), 1));`;
  expect(outputOf(program)).toEqual(['ENOENT']);
});

it('a character may span two writes to stdout', () => {
  const program = `for (const byte of Buffer.from('€\\n')) process.stdout.write(Buffer.of(byte));`;
  expect(outputOf(program)).toEqual(['€']);
});

it("a child's binary output reaches its parent unchanged", () => {
  const program = `const code = 'process.stdout.write(Buffer.of(255, 0)); require("fs").writeSync(1, Buffer.of(128))';
    require('child_process').execFile('node', ['-e', code], { encoding: 'hex' }, (_, out) => console.log(out));`;
  expect(outputOf(program)).toEqual(['ff0080']);
});

it("a stack that is written to stderr is logged without Node's and detcd's frames", () => {
  expect(outputOf(`process.stderr.write(new Error('x').stack + '\\n')`)).toEqual([
    'Error: x',
    expect.stringContaining('/app/a.js:1'),
  ]);
});

it('--no-warnings also applies in NODE_OPTIONS', () => {
  expect(outputOf(`process.emitWarning('old')`, { NODE_OPTIONS: '--no-warnings' })).toEqual([]);
});

it('an uncaughtException handler gets an Error for a rejection with another value', () => {
  const program = `process.on('uncaughtException', ({ code }, origin) => console.log(code, origin));
    Promise.reject();`;
  expect(outputOf(program)).toEqual(['ERR_UNHANDLED_REJECTION unhandledRejection']);
});

it("an error in a crypto function's callback is an uncaught exception, and not a rejection", () => {
  const program = `for (const name of ['uncaughtException', 'unhandledRejection']) process.on(name, () => console.log(name));
    require('crypto').pbkdf2('a', 'b', 1, 8, 'sha1', () => null.x);`;
  expect(outputOf(program)).toEqual(['uncaughtException']);
});

it('a child that runs the code of --eval can fork a module', () => {
  const program = `if (process.send) process.send('forked', () => process.disconnect());
    else require('child_process').spawn('node', ['-e',
      'process.send || require("child_process").fork("a.js").on("message", console.log)'], { stdio: 'inherit' });`;
  expect(outputOf(program)).toEqual([expect.stringMatching(/^forked/)]);
});

it("the callback of a message to a child does not depend on the thread's previous write", () => {
  // Node's own HTTP/2 and TLS code leaves the result of its last write in a shared array.
  const program = `if (process.send) process.on('message', () => process.disconnect());
    else {
      const http2 = require('http2');
      http2.createServer().on('stream', (stream) => stream.resume()).listen(80);
      http2.connect('http://localhost').on('connect', function () {
        this.request({ ':method': 'POST' }).write('x');
        require('child_process').fork(__filename).send(1, () => console.log('sent'));
      });
    }`;
  expect(outputOf(program)).toEqual(['sent']);
});

it('an optional argument may be undefined', () => {
  const program = `process.argv.push('--port=1');
    console.log(require('util').parseArgs({ args: undefined, strict: false }).values.port);
    console.log(require('crypto').randomInt(1, undefined));`;
  expect(outputOf(program)).toEqual(['1', '0']);
});

it('WeakRef and FinalizationRegistry have their names, and their methods on the prototype', () => {
  const program = `console.log(WeakRef.prototype.deref.call(new WeakRef([7]))[0], WeakRef.name, String(new WeakRef({})));
    console.log(typeof FinalizationRegistry.prototype.register, FinalizationRegistry.name);`;
  expect(outputOf(program)).toEqual(['7 WeakRef [object WeakRef]', 'function FinalizationRegistry']);
});
