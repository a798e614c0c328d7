import { defineCase, throws } from '../../shared.ts';

/** A power loss or a full disk also damages the file, and far more easily, so those do not count. */
export function isExpected(violation, { faultSchedule }) {
  const last = faultSchedule.findLast(
    ({ kind, atNs }) => atNs <= violation.atNs && ['kill', 'stop', 'crash'].includes(kind),
  );
  return throws('SyntaxError')(violation) && last?.kind === 'kill' && last.trigger?.kind === 'truncate';
}

/** Returns the scenario's fields for a program with this environment. */
export const savingWith = (env) => (program) => ({
  machines: { app: program('../kill-in-write/app.cjs', { env, files: { '/data/state.json': '{"n":0}' } }) },
});

export const variant = defineCase(import.meta.url, savingWith({}));
export default variant(false);
