/**
 * The harness for regression tests of rare conditions, which risk a false positive or expose a bug. Each
 * case steers a cluster into its condition step by step. A stored fault schedule cannot do that: it misses
 * the condition as soon as the members' timing changes, and the run then passes without the fix.
 */
import { expect, it } from 'vitest';
import type { ClientRequest } from '../../../../../core/api/rpcs.ts';
import { nodeId, requestId } from '../../../../../core/base/ids.ts';
import { nsPerMs } from '../../../../../core/limits.ts';
import type { Member } from '../../../../../core/server/member.ts';
import type { MemberState } from '../../../../../core/server/state.ts';
import { assertDefined } from '../../../../../core/base/assert.ts';
import { openRun, type Run } from '../../../../../sim/run/run.ts';
import type { Cluster } from '../../../../../sim/services/etcd/builtin/cluster.ts';
import type { MemberProcess } from '../../../../../sim/services/etcd/builtin/member/process.ts';
import { simulatorToken } from '../../../../../sim/services/etcd/builtin/member/transport.ts';
import { isCheckedRequest } from '../../../../../sim/services/etcd/checkers/history/etcd_history.ts';
import type { ClientActor } from '../../../../../sim/services/etcd/clients/client_actor.ts';
import {
  clusterOf,
  type EtcdNemesis,
  type EtcdOptions,
  type EtcdScenario,
} from '../../../../../sim/services/etcd/service.ts';
import { adminEndpoint } from '../../../../../sim/services/etcd/state/cluster_state.ts';
import type { WorkloadClient } from '../../../../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../../../../sim/world/script.ts';
import { runs } from '../../../../support/runs.ts';
import { authSetup, text } from '../../../../core/server/requests.ts';
import { earlyEtcd } from '../early_etcd.ts';

interface Regression {
  /** The condition that the run must reach, and pass in. */
  readonly condition: string;
  readonly etcd?: EtcdOptions;
  /** The default has one idle client. */
  readonly scenario?: Partial<Pick<EtcdScenario, 'clients' | 'links' | 'check' | 'windDownMs'>>;
  /** Drives the run from time 0, and returns whether the run's state or history shows the condition. */
  readonly reach: (run: DirectedRun) => boolean;
}

/** Declares a test for each case. With every seed, the run must reach the condition and pass. */
export function testRegressions(cases: readonly Regression[]): void {
  for (const { condition, etcd: options, scenario: settings, reach } of cases)
    it(`a run passes if ${condition}`, { tags: 'slow' }, () => {
      const scenario: EtcdScenario = {
        name: 'directed',
        description: condition,
        machines: { etcd: earlyEtcd(options) },
        clients: 1,
        durationMs: 0,
        *workload() {},
        sometimes: {},
        ...settings,
      };
      for (let seed = 1; seed <= runs(1, 3); seed++) {
        const run = openRun({ scenario, seed: String(seed), faultSchedule: [] });
        const reached = reach(new DirectedRun(run));
        const { violations, passed } = run.close().info.verdict;
        expect({ reached, passed, violations }, `seed ${seed}`).toEqual({
          reached: true,
          passed: true,
          violations: [],
        });
      }
    });
}

/** The virtual time after which `until` gives up. */
const patienceMs = 600_000;

/** A run whose virtual time advances only in the methods that wait. */
export class DirectedRun {
  readonly cluster: Cluster;
  readonly nemesis: EtcdNemesis;
  private readonly run: Run;

  constructor(run: Run) {
    this.run = run;
    this.cluster = clusterOf(run);
    this.nemesis = run.injector.createNemesis('etcd', 'directed') as EtcdNemesis;
  }

  get nowMs(): number {
    return this.run.nowNs / nsPerMs;
  }

  process(member: number): MemberProcess {
    return assertDefined(this.cluster.processes[member - 1], `n${member}`);
  }

  member(member: number): Member {
    return this.process(member).requireMember();
  }

  state(member: number): MemberState {
    return assertDefined(this.member(member).state ?? undefined, `the state of n${member}`);
  }

  client(client = 1): ClientActor {
    return assertDefined(this.cluster.clients[client - 1], `c${client}`);
  }

  sleep(ms: number): void {
    this.cluster.run(this.run.nowNs + Math.round(ms * nsPerMs));
  }

  /** Runs up to the first event after which `holds` is true. Fails the test if there is none. */
  until(holds: () => boolean): void {
    if (!holds()) this.cluster.run(this.run.nowNs + patienceMs * nsPerMs, holds);
    expect(holds(), String(holds)).toBe(true);
  }

  /** Makes n1 the first leader, and waits until the cluster serves requests. Heals the links. */
  electFirst(): void {
    const { nemesis } = this;
    if (nemesis.members.length > 1)
      nemesis.partitionOneWay(nemesis.others(1), nemesis.members, ['MsgPreVote']);
    this.until(() => nemesis.leader() === 1);
    nemesis.heal();
    this.until(() => this.state(1).membership.version !== null);
    this.sleep(500);
  }

  /** Starts a script on a client. Returns a function that waits for the script's result. */
  start<Result>(script: (client: WorkloadClient) => Script<Result>, client = 1): () => Result {
    const actor = this.client(client);
    let result: Result;
    function* keepResult(): Script {
      result = yield* script(actor.workloadClient);
    }
    actor.start(keepResult());
    return () => {
      this.until(() => actor.finished);
      return result;
    };
  }

  /** Runs a script on a client, and returns its result. */
  perform<Result>(script: (client: WorkloadClient) => Script<Result>, client = 1): Result {
    return this.start(script, client)();
  }

  /** Sends a request from c1 to a member, and waits for it to succeed. */
  call(request: ClientRequest, via = 1): void {
    const outcome = this.perform((client) => client.etcd.call(request, { endpoint: nodeId(via) }));
    expect(outcome).toEqual(expect.objectContaining({ status: 'ok' }));
  }

  /** Hands n1 a request from root at this instant. It is no fault, and the history has no response to it. */
  submit(request: ClientRequest): void {
    if (isCheckedRequest(request)) this.cluster.history.addInternalRequest('n1', request, this.run.nowNs);
    const operation = this.run.world.nextOperationId();
    const envelope = { client: adminEndpoint, call: requestId(0), operation, request, token: simulatorToken };
    this.process(1).request(envelope, -1);
  }

  /** Enables auth with the users of `authSetup`, and signs c1 in as root. */
  enableAuth(): void {
    for (const request of authSetup()) this.call(request);
    this.signIn('root', 1);
  }

  signIn(user: string, client: number): void {
    const outcome = this.perform((each) => each.etcd.authenticate(text(user), text('pw')), client);
    expect(outcome).toEqual(expect.objectContaining({ status: 'ok' }));
  }

  /** Runs the recovery phase, for a condition that arises in it. Returns its duration in milliseconds. */
  recover(): number {
    const startMs = this.nowMs;
    this.run.finish();
    return this.nowMs - startMs;
  }
}
