// Bug: a transaction whose BEGIN fails never returns its connection, so the pool runs empty
// (drizzle-team/drizzle-orm#6114).
// Workaround: take the connection from the pool yourself, and release it.
import { postgres } from 'detcd';
import { defineCase, isStuckAt, worksAfterHealing } from '../../shared.ts';

/** If all leaked connections are closed, nothing keeps the process alive while it waits for the pool. */
export const isExpected = (violation) =>
  isStuckAt('exhausted')(violation) || violation.fields.text === 'a top-level await never settled';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: { db: postgres({ setup: { sql: 'create table orders (id serial)' } }), app: program('app.mjs') },
  eventually: { works: worksAfterHealing(['exhausted', 'failed']) },
}));
export default variant(false);

/** BEGIN fails once for each of the pool's ten connections. */
export function* script(nemesis) {
  for (let i = 0; i < 10; i++) {
    yield* nemesis.untilLog(/^ok/);
    nemesis.forgetConnections('app', 'db');
  }
}
