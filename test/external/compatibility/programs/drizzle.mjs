import { eq, sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { pgTable, serial, text } from 'drizzle-orm/pg-core';
import { serve } from './serve.cjs';

const greetings = pgTable('greetings', { id: serial().primaryKey(), text: text() });
const db = drizzle(process.env.DATABASE_URL);
serve(async () => {
  await db.execute(sql`create table greetings (id serial primary key, text text)`);
  await db.transaction((inside) => inside.insert(greetings).values({ text: 'hello' }));
  return (await db.select().from(greetings).where(eq(greetings.id, 1)))[0].text;
});
