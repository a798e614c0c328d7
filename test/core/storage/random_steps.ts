import type { ClientRequest } from '../../../core/api/rpcs.ts';
import { type ByteString, fromText } from '../../../core/base/bytes.ts';
import type { RandomStream } from '../../../sim/world/random.ts';
import type { CrashTestMember } from './crash_test_member.ts';

function anyKey(random: RandomStream): ByteString {
  return fromText(`k${random.below(6)}`);
}

/**
 * Values are usually small, but some span sectors or pages. Some are all zeros, which looks like a lost
 * sector.
 */
function anyValue(random: RandomStream): ByteString {
  const size = random.chance(1, 8) ? random.between(500, 5000) : random.below(60);
  return fromText((random.chance(1, 4) ? '\0' : String.fromCharCode(97 + random.below(26))).repeat(size));
}

export function anyWrite(random: RandomStream): ClientRequest {
  const key = anyKey(random);
  const put = { key, value: anyValue(random) };
  const kind = random.below(8);
  if (kind === 0) return { kind: 'delete_range', delete_range: { key, range_end: fromText('k4') } };
  if (kind > 1) return { kind: 'put', put };
  const compare = { target: 'VERSION', result: 'GREATER', key, version: 1 } as const;
  return {
    kind: 'txn',
    txn: {
      compare: [compare],
      success: [
        { kind: 'put', put },
        { kind: 'delete_range', delete_range: { key: anyKey(random) } },
      ],
      failure: [{ kind: 'put', put: { key: anyKey(random), value: fromText('else') } }],
    },
  };
}

/** Performs one random step on a single-member leader. */
export function anyStep(node: CrashTestMember, random: RandomStream): void {
  const kind = random.below(20);
  if (kind < 9) node.request(anyWrite(random));
  else if (kind < 16) for (let i = random.below(6); i >= 0; i--) node.single.completeSync();
  else if (kind < 18) node.commitBackend();
  else if (kind < 19) node.single.tick();
  else node.purge();
}
