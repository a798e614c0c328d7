const { Pool } = require('pg');
const { serve } = require('./serve.cjs');

const pool = new Pool({ connectionString: process.env.DATABASE_URL });
serve(async () => {
  await pool.query('create table greetings (text text)');
  return (await pool.query('insert into greetings values ($1) returning text', ['hello'])).rows[0].text;
});
