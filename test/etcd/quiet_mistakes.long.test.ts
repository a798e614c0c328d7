/** Mistakes that all members make alike, or that only make a request fail: no history shows them. Each is put into a story that is green without it. */
import { afterEach, expect, it, vi } from 'vitest';
import { errors } from '../../core/api/errors.ts';
import { Keepers } from '../../core/client/keepers.ts';
import { Compactor } from '../../core/server/maintenance.ts';
import { type Invocation, PeerLinks, Proposer, type RequestContext } from '../../core/server/pending.ts';
import { PeerRequests } from '../../core/server/requests.ts';
import { Running } from '../../core/server/running.ts';
import { Alarms, Membership } from '../../core/server/state.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { EtcdScenario } from '../../sim/services/etcd/service.ts';
import { withStoredFaults } from '../fault_schedules.ts';

afterEach(() => void vi.restoreAllMocks());

const onStored = Reflect.get(Running.prototype, 'onStored');

/** Of any method, private ones too. */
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
    /what follows from entry \d+ has not/,
    () => replace(Membership, 'usesPeerUrl', () => false),
  ],
  [
    'careless-operators',
    /refuses a member promote with ".*not leader"/,
    () => refusingPromotions(errors.notLeader),
  ],
  [
    'careless-operators',
    /refuses a member promote with ".*not found"/,
    () => refusingPromotions(errors.memberNotFound),
  ],
  [
    'careless-operators',
    /must refuse with ".*(corrupt cluster|space exceeded)"/,
    () => replace(Alarms, 'has', () => false),
  ],
  [
    'calm-changes',
    /"etcdserver: unhealthy cluster", which is not so/,
    () => replace(PeerLinks, 'connectedSince', () => false),
  ],
  ['auto-compaction', /is never compacted/, () => replace(Compactor, 'compact', () => undefined)],
  [
    'auto-compaction',
    /is gone after \d+ ms/,
    () =>
      replace(Compactor, 'look', function (this: { compact(revision: number): void }, revision: number) {
        this.compact(revision);
      }),
  ],
  [
    'split-vote',
    /does not propose the put that has waited/,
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
    /gives that up before its time/,
    () =>
      replace(Keepers, 'onRenew', function (this: Keepers, id: number) {
        this.onDeadline(id);
      }),
  ],
  [
    'long-way-back',
    /tells as its term of entry \d+ 1, and has/,
    () =>
      replace(Running, 'onStored', function (this: Running) {
        onStored.call(this);
        this.applier.appliedTerm = 1;
      }),
  ],
])('%s: %s', (name, sentence, mistake, seed = '1') => {
  const scenario = findScenario(name) as EtcdScenario;
  const request = withStoredFaults({ scenario, seed });
  const found = (): string[] => runScenario(request).info.verdict.violations.map((each) => each.message);
  expect(found()).toEqual([]);
  mistake();
  expect(found().join('\n')).toMatch(sentence);
});
