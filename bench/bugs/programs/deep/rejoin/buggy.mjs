// Bug: during a long partition, each side forgets the other. The cluster stays split after the network has
// healed (hashicorp/memberlist#222, metallb/metallb#589).
// Workaround: join again whenever a member is missing.
import { defineCase } from '../../shared.ts';
import { goProgram } from '../go_program.mjs';

const names = ['gossip-1', 'gossip-2', 'gossip-3'];

const allSeeAll = ({ logs }) =>
  names.every((name) => logs('members').findLast((line) => line.machine === name)?.count === names.length);

export const isExpected = ({ subject }) => subject?.kind === 'missedDeadline';
export const variant = defineCase(import.meta.url, (_, isFixed) => ({
  machines: { gossip: goProgram(import.meta.dirname, isFixed, { count: names.length }) },
  // The members exchange their whole state every 30 s.
  eventually: { converges: { withinMs: 120_000, holds: allSeeAll } },
}));
export default variant(false);

export function* script(nemesis) {
  yield* nemesis.sleep(5000);
  nemesis.isolate('gossip-1');
  nemesis.extendFaults(70_000);
}
