/** Small failing systems for the tests of the viewer and the report. */

/** Retries a request that timed out, although it may have taken effect. */
const buyer = `import { setTimeout as sleep } from 'node:timers/promises';

for (let item = 1; item <= 3; ) {
  await sleep(400);
  try {
    const response = await fetch('http://counter/take', {
      method: 'POST',
      headers: { 'x-mark': process.env.MARK ?? 'REQUEST-HEADER' },
      body: JSON.stringify({ item, mark: process.env.MARK ?? 'REQUEST-BODY' }),
      signal: AbortSignal.timeout(500),
    });
    await response.json();
    item += 1;
  } catch {}
}
`;

const counter = `import { createServer } from 'node:http';

let stock = 3;
function take(item) {
  stock -= 1;
  if (stock < 0 && process.env.STRICT) throw new RangeError('stock is negative');
  console.log('taken', { item, stock, ...(process.env.MARK && { mark: process.env.MARK }) });
}
createServer((request, response) => {
  let body = '';
  request.on('data', (part) => (body += part));
  request.on('end', () => {
    take(JSON.parse(body).item);
    response.end(process.env.MARK ?? JSON.stringify({ stock, mark: 'RESPONSE-BODY' }));
  });
}).listen(80);
`;

export const shop = { 'counter.mjs': counter, 'buyer.mjs': buyer };

/** The source of a scenario file in which the response for the second item is lost. */
export function lostResponse(check: string, env: Readonly<Record<string, string>> = {}): string {
  return `import assert from 'node:assert/strict';
import { node, scenario, unique } from 'detcd';

const env = ${JSON.stringify(env)};
export default scenario({
  machines: { counter: node('./counter.mjs', { env }), buyer: node('./buyer.mjs', { env }) },
  durationMs: 1500,
  *nemesis(nemesis) {
    yield* nemesis.sleep(700);
    nemesis.partitionOneWay('counter', 'buyer');
  },
  check: ({ logs }) => ${check},
});
`;
}

export const writer = `import { Etcd3 } from 'etcd3';

const etcd = new Etcd3({ hosts: 'etcd:2379' });
await etcd.put('colour').value('green');
console.log('stored');
etcd.close();
`;
