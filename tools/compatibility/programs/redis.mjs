import { createClient } from 'redis';
import { serve } from './serve.cjs';

const redis = await createClient({ url: 'redis://redis' }).connect();
serve(async () => (await redis.set('k', 'hello')) && redis.get('k'));
