/** Late requests and responses over TCP. The lab's mutants (test/scenarios/lab) cover datagrams. */
import { expect, it } from 'vitest';
import { simulated } from '../runtimes/node/project.ts';

/** Returns the numbers of the requests in the order in which the server got them. */
function arrivals(strategy: string, timeoutMs: number): number[] {
  const files = {
    'server.js': `require('net').createServer((socket) => {
  socket.on('error', () => {}).on('data', (data) => (console.log(data[0]), socket.end('k')));
}).listen(1);`,
    'client.js': `(function request(number) {
  const socket = require('net').connect(1, 'server', () => socket.write(Buffer.of(number)));
  const timer = setTimeout(() => (socket.destroy(), request(number)), ${timeoutMs});
  socket.on('error', () => (clearTimeout(timer), setTimeout(request, 100, number)));
  socket.on('data', () => (clearTimeout(timer), setTimeout(request, 200, number + 1)));
})(1);`,
  };
  const { lines, info } = simulated(files, {
    nemesis: { strategies: [strategy] },
    durationMs: 20_000,
    recoveryMs: 0,
  });
  expect(info.strategies).toEqual([strategy]);
  return lines.map(Number);
}

it.for([
  { strategy: 'late-request', timeoutMs: 300, isRepeated: true, isOvertaken: true },
  { strategy: 'late-response', timeoutMs: 300, isRepeated: true, isOvertaken: false },
  // The network itself duplicates nothing.
  { strategy: 'late-request', timeoutMs: 60_000, isRepeated: false, isOvertaken: false },
])(
  '$strategy, if the client retries after $timeoutMs ms',
  { tags: 'slow' },
  ({ strategy, timeoutMs, ...expected }) => {
    const numbers = arrivals(strategy, timeoutMs);
    expect({
      isRepeated: new Set(numbers).size < numbers.length,
      isOvertaken: numbers.some((number, at) => number < (numbers[at - 1] ?? 0)),
    }).toEqual(expected);
  },
);
