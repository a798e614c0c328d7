import { describe, expect, it } from 'vitest';
import type { ClientResponse } from '../../../core/api/rpcs.ts';
import { hasEtcd } from '../../support/etcd_process.ts';
import { profiles } from './arbitraries/sequences.ts';
import { MemberSide } from './member_side.ts';
import { runDifferential } from './run.ts';
import { testSeed as seed } from '../../support/seed.ts';

const callsMin = 20_000;
/**
 * The size of the test: `runs` random sequences for each kind of sequence (profile), with `stepsMax / 2`
 * steps on average.
 */
const amount = { seed, runs: 38, stepsMax: 200 };

describe.runIf(hasEtcd)('the same calls to detcd and to a real etcd', () => {
  it(`get the same responses, over at least ${callsMin} calls`, async () => {
    const started = performance.now();
    const tally = await runDifferential(amount);
    const perSecond = Math.round((tally.calls / (performance.now() - started)) * 1000);
    const kinds = [...tally.byKind].map(([kind, count]) => `${kind} ${count}`).join(', ');
    process.stderr.write(
      `${tally.calls} calls in ${profiles.length} profiles, ${perSecond} a second\n${kinds}\n`,
    );
    process.stderr.write(`documented differences:\n${tally.differences.lines.join('\n')}\n`);
    expect(tally.calls).toBeGreaterThanOrEqual(callsMin);
    // A rare rule can miss one round by chance. An obsolete rule misses all of them.
    let { unused } = tally.differences;
    for (let round = 1; round < 3 && unused.length > 0; round++) {
      const { differences } = await runDifferential({ ...amount, seed: seed + round });
      unused = unused.filter((name) => differences.unused.includes(name));
    }
    expect(unused, 'an unused rule could hide a real difference').toEqual([]);
  });

  it('detect a member that misreports a deletion, and report a minimal sequence', async () => {
    const run = runDifferential({
      // Shrinking has a budget, so it does not reach the shortest sequence from every seed.
      seed: 1,
      runs: 20,
      stepsMax: 60,
      only: ['keys and values'],
      makeOurs: ({ self }) => {
        if (self === null) throw new Error('a ready etcd must list itself as a member');
        return new Forgetful(self);
      },
    });
    await expect(run).rejects.toThrow(/after [23] steps[^]*put [^]*delete_range [^]*ours: [^]*theirs: /);
  });
});

class Forgetful extends MemberSide {
  override async call(...[request, token]: Parameters<MemberSide['call']>): Promise<ClientResponse> {
    const response = await super.call(request, token);
    if (response.kind !== 'delete_range' || response.delete_range.deleted === 0) return response;
    return { kind: 'delete_range', delete_range: { ...response.delete_range, deleted: 0 } };
  }
}
