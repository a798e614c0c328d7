import postgres from 'postgres';
import { serve } from './serve.cjs';

const sql = postgres(process.env.DATABASE_URL);
serve(async () => {
  await sql`create table greetings (text text)`;
  await sql.begin((inside) => [inside`insert into greetings values (${'hello'})`]);
  const notified = new Promise((resolve) => {
    void sql.listen('greetings', resolve, () =>
      sql`select pg_notify('greetings', text) from greetings`.execute(),
    );
  });
  return notified;
});
