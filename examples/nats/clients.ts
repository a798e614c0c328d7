// The client publishes orders to a replicated stream. At the end, the stream must have the acknowledged ones.
import { jetstream, jetstreamManager } from '@nats-io/jetstream';
import { connect } from '@nats-io/transport-node';
import type { AsyncClient } from 'detcd';

const connection = connect({
  servers: ['nats-1', 'nats-2', 'nats-3'],
  waitOnFirstConnect: true,
  maxReconnectAttempts: -1,
  pingInterval: 2000, // A server that loses power does not close its connections.
});
const streams = async () => (await jetstreamManager(await connection, { checkAPI: false })).streams;

export async function setup(client: AsyncClient) {
  const create = async () =>
    (await streams()).add({ name: 'orders', subjects: ['orders.*'], num_replicas: 3 });
  // It fails until the servers have elected a leader.
  while (!(await create().catch(() => false))) await client.sleep(500);
}

export default async function (client: AsyncClient) {
  const stream = jetstream(await connection);
  for (let i = 0; !client.over; i++) {
    const value = `orders.${client.number}-${i}`;
    await client.operation({ f: 'add', value }, async () => void (await stream.publish(value)));
    await client.sleep(1000);
  }
}

export async function finalReads(client: AsyncClient) {
  const read = () => client.operation({ f: 'read' }, subjects);
  for (let tries = 0; tries < 20 && (await read()).status !== 'ok'; tries++) await client.sleep(500);
}

async function subjects(): Promise<string[]> {
  const { state } = await (await streams()).info('orders', { subjects_filter: '>' });
  return Object.keys(state.subjects ?? {});
}
