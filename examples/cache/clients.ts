// A workload that uses Redis as a register, through ioredis and Sentinel.
import type { AsyncClient } from 'detcd';
import { Redis } from 'ioredis';

const sentinels = [1, 2, 3].map((i) => ({ host: `redis-${i}`, port: 26379 }));
const redis = new Redis({ name: 'mymaster', sentinels, commandTimeout: 1000 }).on('error', () => {});

export default async function (client: AsyncClient) {
  for (let i = 0; !client.over; i++) {
    const value = `${client.number}-${i}`;
    if (client.random.chance(1, 2))
      await client.operation({ f: 'write', value }, () => redis.set('k', value));
    else await client.operation({ f: 'read' }, () => redis.get('k'));
    await client.sleep(300);
  }
}

// Reads once more after recovery, because the old primary is demoted only after the workload has ended.
export async function finalReads(client: AsyncClient) {
  await client.operation({ f: 'read' }, () => redis.get('k'));
}
