import { describeLastLog } from '../../shared.ts';
import { goProgram } from '../go_program.mjs';

const names = ['raft-1', 'raft-2', 'raft-3'];

/** Every member applies entries again. Otherwise, the reason tells whether a leader refuses them. */
function allApply({ logs, healedNs }) {
  const applied = logs('applied');
  const lastMs = names.map((name) => applied.findLast((line) => line.machine === name)?.atMs ?? 0);
  if (Math.min(...lastMs) > healedNs / 1e6 + 2000) return true;
  return describeLastLog(
    logs('transferring').at(-1)?.atMs > Math.max(...lastMs) ? 'transferring' : 'applied',
  );
}

function membersAgree({ logs }) {
  const seen = new Map();
  for (const line of logs('applied')) {
    const first = seen.get(line.index) ?? line;
    if (first.hash !== line.hash)
      return { message: `the members disagree at index ${line.index}`, logs: [first, line] };
    seen.set(line.index, first);
  }
  return true;
}

/** The fields of a scenario in which three members run a replicated hash chain. */
export const hashChain = (isFixed, args, folder = import.meta.dirname) => ({
  machines: { raft: goProgram(folder, isFixed, { count: names.length, args }) },
  failover: { raft: true },
  eventually: { 'all-apply': allApply },
  check: membersAgree,
});
