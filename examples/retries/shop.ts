// A request that times out may still have taken effect.
import { setTimeout as sleep } from 'node:timers/promises';
import retry from 'p-retry';

async function pay(order: string): Promise<void> {
  const response = await fetch('http://bank/payments', {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...(process.env.KEYS && { 'idempotency-key': order }) },
    body: JSON.stringify({ order }),
    signal: AbortSignal.timeout(1000),
  });
  if (!response.ok) throw new Error(await response.text());
}

for (;;) {
  const order = crypto.randomUUID();
  await retry(() => pay(order), { retries: Infinity, maxTimeout: 2000 });
  await sleep(500);
}
