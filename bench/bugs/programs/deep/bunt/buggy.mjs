// Bug: a full disk cuts an append short, and later commits follow the fragment. The next start cannot read the
// file (tidwall/buntdb#72).
import { none, unique } from 'detcd';
import { defineCase } from '../../shared.ts';
import { goProgram } from '../go_program.mjs';

export const isExpected = ({ id }) => id === 'always/survives-failed-updates';
export const variant = defineCase(import.meta.url, (_, isFixed) => ({
  machines: { app: goProgram(import.meta.dirname, isFixed) },
  // A tail that a power loss has torn ends the program too, but that is another bug.
  always: {
    'survives-failed-updates': ({ logs }) =>
      logs('update failed').length === 0 || none(logs('invalid database')),
  },
  eventually: { works: ({ logs, healedNs }) => logs('issued').at(-1)?.atMs > healedNs / 1e6 },
  check: ({ logs }) => unique(logs('issued'), 'n'),
}));
export default variant(false);

export function* script(nemesis) {
  nemesis.extendFaults(40_000);
  yield* nemesis.sleep(1000);
  nemesis.diskFaults('app', { fullAtBytes: 4096 });
  yield* nemesis.untilLog(/update failed/);
  nemesis.diskFaults('app', {});
  yield* nemesis.sleep(1000);
  nemesis.kill('app');
}
