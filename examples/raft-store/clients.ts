// Each client reads and writes two keys through random members.
import type { AsyncClient } from 'detcd';

export default async function (client: AsyncClient) {
  for (let i = 0; !client.over; i++) {
    const [member, key] = [client.random.between(1, 3), client.random.pick(['x', 'y'])];
    const value = client.random.chance(1, 2) ? `${client.number}-${i}` : undefined;
    const input = value ? { f: 'write', key, value } : { f: 'read', key };
    const perform = async (signal: AbortSignal) => {
      const request = { method: value ? 'PUT' : 'GET', body: value, signal };
      const response = await fetch(`http://store-${member}/${key}`, request);
      const body = await response.text();
      if (response.status === 409) return client.refused;
      if (!response.ok) throw new Error(body); // A write may still take effect.
      return body;
    };
    await client.operation(input, perform, { timeoutMs: 500 });
    await client.sleep(100);
  }
}
