// Bug: a rollback reloads the free list from its page, and panics if the database stores none
// (etcd-io/bbolt#152). Here a commit that cannot write causes the rollback.
import { unique } from 'detcd';
import { defineCase } from '../../shared.ts';
import { goProgram } from '../go_program.mjs';

export const isExpected = ({ id, fields }, { errors }) =>
  id === 'process/no-failure' &&
  errors.some(
    ({ text, stack }) => text === fields.text && stack.some((call) => call.includes('(*Tx).rollback')),
  );
export const variant = defineCase(import.meta.url, (_, isFixed) => ({
  machines: { app: goProgram(import.meta.dirname, isFixed) },
  eventually: { works: ({ logs, healedNs }) => logs('issued').at(-1)?.atMs > healedNs / 1e6 },
  check: ({ logs }) => unique(logs('issued'), 'n'),
}));
export default variant(false);

export function* script(nemesis) {
  yield* nemesis.sleep(1000);
  nemesis.fillDisk('app');
}
