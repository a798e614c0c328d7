/**
 * Tests that bugs are caught even if the client history looks valid, because all members share the bug or it
 * only makes a request fail. Each bug is injected into a scenario that passes without it.
 */
import { afterEach, expect, it, vi } from 'vitest';
import { errors } from '../../../../core/api/errors.ts';
import { Keepers } from '../../../../core/client/keepers.ts';
import { Compactor } from '../../../../core/server/maintenance.ts';
import {
  type Invocation,
  PeerLinks,
  Proposer,
  type RequestContext,
} from '../../../../core/server/pending.ts';
import { PeerRequests } from '../../../../core/server/requests.ts';
import { RunningMember } from '../../../../core/server/running.ts';
import { Alarms, Membership } from '../../../../core/server/state.ts';
import { findScenario } from '../../../../scenarios/catalogue.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import { withStoredFaults } from '../../../support/fault_schedules.ts';

afterEach(() => void vi.restoreAllMocks());

const armDeadline = Reflect.get(Keepers.prototype, 'armDeadline');
const onStored = Reflect.get(RunningMember.prototype, 'onStored');

/** Replaces a method, even a private one. */
function replace(
  { prototype }: { prototype: object },
  method: string,
  by: (this: never, ...all: never[]) => unknown,
): void {
  vi.spyOn(prototype as Record<string, () => unknown>, method).mockImplementation(by as () => unknown);
}

function refusingPromotions(error: typeof errors.notLeader): void {
  replace(PeerRequests, 'promote', function (this: { context: RequestContext }, invocation: Invocation) {
    this.context.respond(invocation, error);
  });
}

it.each<[scenario: string, expected: RegExp, inject: () => void, seed?: string]>([
  [
    'careless-operators',
    /the expected result of entry \d+ does not/,
    () => replace(Membership, 'usesPeerUrl', () => false),
  ],
  [
    'careless-operators',
    /rejects a member promote with ".*not leader"/,
    () => refusingPromotions(errors.notLeader),
  ],
  [
    'careless-operators',
    /rejects a member promote with ".*not found"/,
    () => refusingPromotions(errors.memberNotFound),
  ],
  [
    'careless-operators',
    /must reject with ".*(corrupt cluster|space exceeded)"/,
    () => replace(Alarms, 'has', () => false),
  ],
  [
    'calm-changes',
    /"etcdserver: unhealthy cluster", but that reason does not apply/,
    () => replace(PeerLinks, 'connectedSince', () => false),
  ],
  ['auto-compaction', /was never compacted/, () => replace(Compactor, 'compact', () => undefined)],
  [
    'auto-compaction',
    /was compacted after only \d+ ms/,
    () =>
      replace(Compactor, 'sample', function (this: { compact(revision: number): void }, revision: number) {
        this.compact(revision);
      }),
  ],
  [
    'split-vote',
    /has not proposed the put that was waiting/,
    () =>
      replace(
        Proposer,
        'takeExpired',
        function (this: { pending: { id: number }[]; waiters: Map<number, unknown> }) {
          this.pending = this.pending.filter(({ id }) => !this.waiters.has(id));
          return [];
        },
      ),
    '2',
  ],
  [
    'lease-holders',
    /gave it up before it expired/,
    () =>
      replace(Keepers, 'armDeadline', function (this: Keepers, keeper: never) {
        armDeadline.call(this, keeper, 0);
      }),
  ],
  [
    'long-way-back',
    /reports its term of entry \d+ as 1, but actually has/,
    () =>
      replace(RunningMember, 'onStored', function (this: RunningMember) {
        onStored.call(this);
        this.applier.appliedTerm = 1;
      }),
  ],
])('%s: %s', (name, expected, injectBug, seed = '1') => {
  const scenario = findScenario(name) as EtcdScenario;
  const request = withStoredFaults({ scenario, seed });
  const found = (): string[] => runScenario(request).info.verdict.violations.map((each) => each.message);
  expect(found()).toEqual([]);
  injectBug();
  expect(found().join('\n')).toMatch(expected);
});
