const knex = require('knex')({ client: 'pg', connection: process.env.DATABASE_URL });
const { serve } = require('../serve.cjs');

serve(async () => {
  await knex.transaction((inside) => inside('greetings').insert({ text: 'hello' }));
  return (await knex('greetings').first()).text;
});
