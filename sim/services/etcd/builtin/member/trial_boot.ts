/** Boots a member on a copy of its disk, to learn what a start would recover. The run is not affected. */
import { AssertionError } from '../../../../../core/base/assert.ts';
import { type Disk, noFailpoint, type Random } from '../../../../../core/ports.ts';
import { bootMember } from '../../../../../core/server/boot.ts';
import type { MemberConfig } from '../../../../../core/server/config.ts';
import { isExternalError } from '../../../../../core/server/member.ts';
import type { RecoveryFacts } from '../../../../../core/server/observer.ts';
import { Tokens } from '../../../../../core/server/ports.ts';
import { ConsistentIndex } from '../../../../../core/storage/backend/backend.ts';
import type { RecoveredState } from '../../invariants/ordering_invariants.ts';

/** Returns the recovered state, or the error message. The boot writes to `disk`, so that must be a copy. */
export function trialBoot(
  disk: Disk,
  random: Random,
  config: MemberConfig,
): (RecoveredState & Pick<RecoveryFacts, 'snapshotTerm' | 'entries'>) | string {
  const plain = { ...config, failpoint: noFailpoint, forceNewCluster: false };
  const ports = { disk, random, log: { enabled: () => false, line() {} } };
  try {
    const backend = new ConsistentIndex();
    const { snapshot, entries } = bootMember(plain, ports, new Tokens(), backend);
    const snapshotIndex = snapshot?.metadata.index ?? 0;
    return {
      snapshotIndex,
      snapshotTerm: snapshot?.metadata.term ?? 0,
      entries,
      lastIndex: snapshotIndex + entries.length,
      consistentIndex: backend.position.index,
    };
  } catch (error) {
    if (!isExternalError(error) && !(error instanceof AssertionError)) throw error;
    return error.message;
  }
}
