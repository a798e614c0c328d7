import { once } from 'node:events';
import { createServer } from 'node:net';
import { Aedes } from 'aedes';
import mqtt from 'mqtt';
import { serve } from './serve.cjs';

createServer((await Aedes.createBroker()).handle).listen(1883);

const client = await mqtt.connectAsync('mqtt://app');
await client.subscribeAsync('greetings', { qos: 1 });
serve(async () => {
  client.publish('greetings', 'hello', { qos: 1 });
  return (await once(client, 'message'))[1];
});
