// Bug: the cache keeps entries that the store has failed to write, so a follower accepts the next ones. Its log
// has a gap, and it cannot start again (hashicorp/raft#429).
import { defineCase } from '../../shared.ts';
import { hashChain } from '../raft/cluster.mjs';

export const isExpected = ({ id, fields }) =>
  id === 'process/no-failure' && (fields.text ?? fields.reason) === 'panic: log not found';
export const variant = defineCase(import.meta.url, (_, isFixed) => ({
  ...hashChain(isFixed, [], import.meta.dirname),
  recoverWithinMs: 30_000,
}));
export default variant(false);

/** A follower's disk is full for one append, while the next is already on its way. */
export function* script(nemesis) {
  nemesis.extendFaults(30_000);
  const { machine: leader } = yield* nemesis.untilLog(/entering leader state/);
  const [follower] = nemesis.peers(leader);
  for (let i = 0; i < 10; i++) {
    yield* nemesis.sleep(500);
    nemesis.fillDisk(follower);
    yield* nemesis.untilLog(/failed to append/, 2000);
    nemesis.diskFaults(follower, {});
  }
  yield* nemesis.bounce(follower, 100);
}
