const { DataSource, EntitySchema } = require('typeorm');
const { serve } = require('./serve.cjs');

const Greeting = new EntitySchema({
  name: 'Greeting',
  columns: { id: { type: 'uuid', primary: true, generated: 'uuid' }, text: { type: 'citext' } },
});
const source = new DataSource({
  type: 'postgres',
  url: process.env.DATABASE_URL,
  entities: [Greeting],
  synchronize: true,
});
serve(async () => {
  await source.initialize();
  await source.transaction((manager) => manager.save(Greeting, { text: 'hello' }));
  return (await source.manager.findOneBy(Greeting, { text: 'HELLO' })).text;
});
