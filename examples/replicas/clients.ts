// Each client reads and writes two keys through random replicas.
import type { AsyncClient } from 'detcd';

export default async function (client: AsyncClient) {
  for (let i = 0; !client.over; i++) {
    const [replica, key] = [client.random.between(1, 3), client.random.pick(['x', 'y'])];
    const value = client.random.chance(1, 2) ? `${client.number}-${i}` : undefined;
    const input = value ? { f: 'write', key, value } : { f: 'read', key };
    await client.operation(input, async (signal) => {
      const request = { method: value ? 'PUT' : 'GET', body: JSON.stringify(value), signal };
      const response = await fetch(`http://store-${replica}/${key}`, request);
      if (!response.ok) throw new Error(`status ${response.status}`); // It may still take effect.
      return response.json();
    });
    await client.sleep(200);
  }
}
