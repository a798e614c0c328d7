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
