// Bug: a transaction's callback outlives its connection. Its remaining statements run on the next connection,
// so half of the transaction is committed (porsager/postgres#1216).
import { none, postgres } from 'detcd';
import { defineCase } from '../../shared.ts';

export const isExpected = ({ subject }) => subject?.kind === 'unexpectedItem';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: {
    db: postgres({ setup: { sql: 'create table bookings (id text, amount int)' } }),
    app: program('app.mjs'),
  },
  check({ logs, services }) {
    logs('ok');
    none(services.db.query('select id from bookings group by id having sum(amount) <> 0'));
  },
}));
export default variant(false);

export function* script(nemesis) {
  for (let i = 0; i < 10; i++) {
    yield* nemesis.untilLog(/^ok/);
    yield* nemesis.sleep(50);
    nemesis.resetConnections('app', 'db');
  }
}
