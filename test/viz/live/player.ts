import type { FaultAction } from '../../../sim/faults/schedule.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { actsOn, shapeOf, type Target } from '../../../viz/live/acts.ts';
import { GrowingTrace } from '../../../viz/live/live_run.ts';
import { factsAt } from '../../../viz/live/moment.ts';
import { type FollowerLink, followerLinks, replicateOnly } from '../../../viz/live/replication.ts';
import { specOf } from '../../../viz/model/run_source.ts';
import type { LiveState, RunSpec } from '../../../viz/model/worker_protocol.ts';
import { LiveSession } from '../../../viz/worker/live_session.ts';
import { requestOf } from '../../../viz/worker/requests.ts';
import { runExported } from '../export_run.ts';
import '../languages.ts';
import { columnsOf, modelOfColumns, type RunModel } from '../page_model.ts';

export const ms = 1e6;
export const idle: RunSpec = {
  scenario: 'empty-cluster',
  seed: '1',
  options: { durationMs: 60_000 },
  faultSchedule: [],
};

/** A live run that is driven through its menus. */
export class Player {
  readonly session: LiveSession;
  model!: RunModel;
  nowNs = 0;
  private readonly trace = new GrowingTrace();

  constructor(spec = idle) {
    this.session = new LiveSession(spec, null);
    this.wait(1500);
  }

  get leader(): number {
    return factsAt(this.model, this.nowNs).leaders[0] ?? 0;
  }

  wait(forMs: number): LiveState {
    return this.take(this.session.advance(this.nowNs + forMs * ms));
  }

  act(actions: readonly FaultAction[]): LiveState {
    return this.take(this.session.act(actions));
  }

  /** The leader's links. */
  get links(): FollowerLink[] {
    const { faults } = factsAt(this.model, this.nowNs);
    return followerLinks(this.leader, shapeOf(this.model.info.lanes).etcdMembers, faults);
  }

  replicateOnly(followers: readonly number[]): FaultAction[] {
    return replicateOnly(this.leader, followers, this.links);
  }

  menu(target: Target) {
    return actsOn(target, shapeOf(this.model.info.lanes), factsAt(this.model, this.nowNs));
  }

  choose(target: Target, id: string): LiveState {
    return this.act(this.menu(target).find((act) => act.id === id)?.actions ?? []);
  }

  /** Returns the digests of the finished run, of its link and of its export. */
  digests(): Set<string> {
    const { info } = this.session.finish();
    return new Set(
      [info, runScenario(requestOf(specOf(info))).info, runExported(info)].map(({ digest }) => digest),
    );
  }

  private take(state: LiveState): LiveState {
    this.trace.append(state.slice);
    this.nowNs = state.nowNs;
    this.model = modelOfColumns(columnsOf(state.info, this.trace.columns()));
    return state;
  }
}
