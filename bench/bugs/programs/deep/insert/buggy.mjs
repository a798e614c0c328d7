// Bug: if a connection ends cleanly before the response, the driver lets database/sql repeat a statement that
// has already been committed (lib/pq#939).
// Workaround: run the statement on a reserved connection, where database/sql never repeats it.
import { postgres, unique } from 'detcd';
import { defineCase } from '../../shared.ts';
import { goProgram } from '../go_program.mjs';

export const isExpected = ({ subject }) => subject?.kind === 'duplicate';
export const variant = defineCase(import.meta.url, (_, isFixed) => ({
  machines: {
    db: postgres({ setup: { sql: 'create table payments (id text)' } }),
    app: goProgram(import.meta.dirname, isFixed),
  },
  check: ({ services }) => unique(services.db.query('select id from payments'), 'id'),
}));
export default variant(false);

/** The server ends after a commit, and is back when the program notices. */
export function* script(nemesis) {
  yield* nemesis.sleep(1000);
  yield* nemesis.untilBoundary({ machine: 'db', kind: 'synced' });
  nemesis.pause('app');
  nemesis.kill('db');
  nemesis.restart('db');
  yield* nemesis.sleep(3000);
  nemesis.resume('app');
}
