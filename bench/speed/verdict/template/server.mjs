// Stores notes in SQLite. Unless FIXED is 1, it acknowledges a note before that is on the disk.
import { mkdirSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import Fastify from 'fastify';

mkdirSync('/data', { recursive: true });
const db = new DatabaseSync('/data/notes.db');
db.exec(`PRAGMA journal_mode = WAL;
  PRAGMA synchronous = ${process.env.FIXED === '1' ? 'FULL' : 'NORMAL'};
  CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, name TEXT NOT NULL)`);
const insert = db.prepare('INSERT INTO notes (name) VALUES (?)');
const select = db.prepare('SELECT * FROM notes WHERE id = ?');

const app = Fastify({ logger: true });
const body = { type: 'object', required: ['name'], properties: { name: { type: 'string' } } };
app.post('/notes', { schema: { body } }, (request, reply) =>
  reply.code(201).send({ id: insert.run(request.body.name).lastInsertRowid }),
);
app.get('/notes/:id', (request, reply) => select.get(request.params.id) ?? reply.code(404).send());
await app.listen({ port: 3000, host: '0.0.0.0' });
