import { createClient } from 'redis';
import { serve } from './serve.cjs';

const redis = await createClient({ url: 'redis://redis' }).connect();
const subscriber = await redis.duplicate().connect();
serve(async () => {
  let received;
  const message = new Promise((resolve) => (received = resolve));
  await subscriber.subscribe('news', received);
  await redis.multi().set('k', 'hello').publish('news', 'k').exec();
  return redis.get(await message);
});
