const knex = require('knex')({ client: 'pg', connection: process.env.DATABASE_URL });

void knex.migrate.latest({ directory: `${__dirname}/migrations` }).finally(() => knex.destroy());
