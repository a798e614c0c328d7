// Each client reads and writes two keys. It stays with a member for as long as that member serves it.
import type { AsyncClient } from 'detcd';

export default async function (client: AsyncClient) {
  let member = client.random.between(1, 3);
  for (let i = 0; !client.over; i++) {
    const key = client.random.pick(['x', 'y']);
    const value = client.random.chance(1, 2) ? `${client.number}-${i}` : undefined;
    const input = value ? { f: 'write', key, value } : { f: 'read', key };
    const { status } = await client.operation(input, async (signal) => {
      const request = { method: value ? 'PUT' : 'GET', body: value, signal };
      const response = await fetch(`http://store-${member}/${key}`, request);
      const body = await response.text();
      if (response.status === 421) return client.refused;
      if (!response.ok) throw new Error(body); // A write may still take effect.
      return body;
    });
    if (status !== 'ok') member = client.random.between(1, 3);
    await client.sleep(100);
  }
}
