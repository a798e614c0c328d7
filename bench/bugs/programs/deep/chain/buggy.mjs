// Bug: a heartbeat raises the term while a deposed leader's main goroutine appends, so two different entries get
// the same index and term (hashicorp/raft#695).
// Workaround: handle heartbeats on the main goroutine.
import { defineCase, failsCheck } from '../../shared.ts';
import { hashChain } from '../raft/cluster.mjs';

export const isExpected = failsCheck;
export const variant = defineCase(import.meta.url, (_, isFixed) =>
  hashChain(isFixed, ['-bursts', '-successor=random']),
);
export default variant(false);

/** A paused leader resumes, and its main goroutine stalls just before it reads the term. */
export function* script(nemesis) {
  nemesis.extendFaults(30_000);
  for (;;) {
    const leader = yield* nemesis.untilLeader();
    nemesis.preempt(leader, {
      lines: ['raft.go:680', 'raft.go:682', 'raft.go:1245'],
      stallMs: 100,
      forMs: 5000,
    });
    yield* nemesis.sleepBetween(500, 1000);
    nemesis.pause(leader);
    yield* nemesis.untilLeader(5000, leader);
    yield* nemesis.sleep(300);
    nemesis.resume(leader);
  }
}
