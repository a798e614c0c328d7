import { PgBoss } from 'pg-boss';
import { serve } from './serve.cjs';

serve(async () => {
  const boss = await new PgBoss(process.env.DATABASE_URL).start();
  await boss.createQueue('greetings');
  await boss.send('greetings', { text: 'hello' });
  return new Promise((resolve) => void boss.work('greetings', async ([job]) => resolve(job.data.text)));
});
