/**
 * "Checked in this run" must be able to fail. Each step has a counterexample here: a run in which the step
 * still finds its events, but its claim is false. That is the lesson's other run, or its own with one fact changed.
 */
import { describe, expect, it } from 'vitest';
import { roleNames } from '../../../sim/trace/kinds.ts';
import type { MachineView } from '../../../sim/trace/machine_view.ts';
import { lessons } from '../../../viz/lessons/all_lessons.ts';
import {
  arg,
  becomes,
  begins,
  delivered,
  event,
  type EventFinder,
  injected,
  isolated,
  itsReturn,
  laneOf,
  lastBefore,
  leaderAt,
  operationOf,
  resolveScenes,
  returns,
  type Scene,
  sent,
  thereafter,
} from '../../../viz/lessons/lesson.ts';
import { Status } from '../../../viz/model/operations.ts';
import type { RunModel } from '../../../viz/model/run_model.ts';
import { EditedRun } from './edited_run.ts';
import { simulateRuns } from './simulate_runs.ts';

/** Returns the step's run with an edit, or else all runs of the lesson. */
type Counterexample = (edit: EditedRun, scene: Scene) => EditedRun | readonly RunModel[];

const otherRun: Counterexample = (_, { runs }) => runs.toReversed();
const runFails: Counterexample = (edit) => edit.verdict({ passed: false });
const higher =
  (name: string, by = 1): Counterexample =>
  (edit, { shown }) =>
    edit.raise(shown, name, by);
const later =
  (byMs: number): Counterexample =>
  (edit, { shown }) =>
    edit.delay(shown, byMs);
const reworded =
  (part: string | RegExp, replacement: string): Counterexample =>
  (edit, { shown }) =>
    edit.reword(shown, part, replacement);
const without =
  (find: EventFinder): Counterexample =>
  (edit, { at, shown }) =>
    edit.drop(find, at, shown);
/** The step starts at an invocation, and that operation ends with another status. */
const ends =
  (status: number): Counterexample =>
  (edit, { run, at }) =>
    edit.set(itsReturn(run, at), { status });
const shownFails: Counterexample = (edit, { shown }) => edit.set(shown, { status: Status.unknown });
const accepted: Counterexample = (edit, { shown }) => edit.set(shown, { reject: 0 });

const otherMember = ({ members }: RunModel, ...others: number[]): number =>
  members.find(({ id }) => !others.includes(id))?.id ?? expect.unreachable();
const shownElsewhere: Counterexample = (edit, { run, shown }) =>
  edit.move(shown, otherMember(run, laneOf(run, shown)));
const on = (lane: number, kind: Parameters<typeof event>[0]): EventFinder =>
  event(kind, (run, at) => laneOf(run, at) === lane);

/** Returns a view in which x is `value` wherever it was one of `instead`. */
const withX =
  (value: string, ...instead: (string | undefined)[]) =>
  (view: MachineView): MachineView =>
    view.data && instead.includes(view.data.values['x'])
      ? { ...view, data: { ...view.data, values: { x: value } } }
      : view;
const withLog =
  (change: (log: NonNullable<MachineView['log']>) => Partial<MachineView['log']>) =>
  (view: MachineView): MachineView => ({ ...view, log: view.log && { ...view.log, ...change(view.log) } });

/** Returns the return of the request that the next `requestDeliver` from `at` on delivers. */
const returnOfRequest = (run: RunModel, at: number): number =>
  run.operations.byId(arg(run, event('requestDeliver')(run, at - 1), 'requestDeliver', 'operation'))
    ?.returnEvent ?? -1;
const readSucceeds: Counterexample = (edit, { run, at }) =>
  edit.set(returnOfRequest(run, at), { status: Status.ok, text: '{"count":1}' });
const skipsRevision: Counterexample = (edit, { run, at }) =>
  edit.raise(on(laneOf(run, at), 'apply')(run, at), 'revision');
const writesBackend: Counterexample = (edit, { run, at }) =>
  edit.insert(at + 1, laneOf(run, at), 'write', { file: 'member/snap/db', bytes: 1 });
const storedPut = returns(({ method, status }) => method === 'put' && status === Status.ok);
const changes = event('watched', (run, at) => arg(run, at, 'watched', 'count') > 0);

const counterexamples: Readonly<Record<string, readonly Counterexample[]>> = {
  agree: [
    (edit) => edit.view(1, withX('1', undefined)),
    ends(Status.unknown),
    reworded('x = 1', 'x = 2'),
    ends(Status.ok),
  ],
  'one-dies': [ends(Status.unknown), (edit, { run, shown }) => edit.repeat(event('invoke')(run, -1), shown)],
  leader: [shownElsewhere, (edit, { at }) => edit.drop(sent('MsgHeartbeat'), at - 40, at)],
  term: [higher('term'), higher('term')],
  majority: [
    ends(Status.unknown),
    (edit, { run }) => edit.view(isolated(run), withX('2', '1')),
    (edit, { run }) =>
      edit.set(returns(({ label }) => label === 'put x = 3')(run, -1), { status: Status.unknown }),
  ],
  log: [
    (edit) =>
      edit.view(
        1,
        withLog(({ entries }) => ({ entries: entries.toReversed() })),
      ),
    (edit, { run, at }) =>
      edit.view(
        leaderAt(run, at),
        withLog(() => ({ commitIndex: Infinity })),
      ),
    (edit, { run, at }) =>
      edit.view(
        laneOf(run, at),
        withLog(() => ({ commitIndex: 0 })),
      ),
  ],
  election: [
    higher('term', -1),
    (edit, { run, at, shown }) => edit.repeat(delivered('MsgVoteResp')(run, at), shown),
    later(2000),
    (edit, { shown }) => edit.set(shown, { term: 2 }),
  ],
  'split-vote': [
    higher('term'),
    (edit, { run, shown }) => edit.repeat(becomes('leader')(run, shown), shown),
    (edit, { run, at, shown }) => edit.repeat(at, shown, {}, otherMember(run, laneOf(run, at))),
  ],
  prevote: [
    higher('term'),
    (edit, { at, shown }) => edit.repeat(at, shown, { term: 9 }),
    (edit, { run, shown }) => edit.move(shown, otherMember(run, laneOf(run, shown), isolated(run))),
    // With PreVote, the leader steps down and no other member is elected in time.
    (edit, { run, at, shown }) =>
      edit.insert(shown, leaderAt(run, at), 'role', { role: roleNames.indexOf('follower'), term: 2 }),
  ],
  replication: [
    (edit, { run, shown }) =>
      edit.insert(shown, laneOf(run, shown), 'syncDone', { file: 'member/wal/0.wal' }),
    (edit, { at }) => edit.repeat(at, at + 1),
    (edit, { run, shown }) => edit.raise(lastBefore(run, 'commit', laneOf(run, shown), shown), 'index', 5),
    (edit, { run, shown }) =>
      edit.repeat(lastBefore(run, 'commit', leaderAt(run, shown), shown), shown, {}, isolated(run)),
    // The partition was of the other follower.
    (edit, { run, shown }) =>
      edit.reword(
        injected('partition')(run, -1),
        `"from":[${isolated(run)}]`,
        `"from":[${otherMember(run, isolated(run), leaderAt(run, shown))}]`,
      ),
  ],
  'log-conflict': [
    (edit, { run, at }) => edit.drop(on(laneOf(run, becomes('leader')(run, -1)), 'append'), -1, at),
    accepted,
    accepted,
    (edit, { run, at, shown }) =>
      edit
        .drop(event('append'), at, shown - 1)
        .drop(event('logLoss'), at)
        .move(shown, laneOf(run, at)),
  ],
  'figure-8': [
    (edit, { run, at, shown }) => edit.insert(shown, leaderAt(run, at), 'commit', { index: 99, term: 2 }),
    (edit, { run, at, shown }) =>
      edit.repeat(on(laneOf(run, at), 'append')(run, at), shown, {}, otherMember(run, laneOf(run, at))),
    otherRun,
    (edit) => edit.verdict({ passed: true, violations: [] }),
    otherRun,
  ],
  wal: [
    (edit, { shown }) => edit.set(shown, { file: 'member/snap/db' }),
    without(event('syncDone')),
    // The meta page, at the start of the file, is written with the other pages.
    (edit, { run, at }) =>
      edit.set(event('write', (_, each) => run.trace.text(each, 0).endsWith('/db'))(run, at), { offset: 0 }),
    higher('entries'),
    writesBackend,
    (edit, { run, at }) => edit.raise(event('apply')(run, at), 'index', -1),
  ],
  fsync: [otherRun, otherRun, shownElsewhere, otherRun],
  snapshot: [
    higher('index'),
    (edit, { run, at }) => {
      const firstIndex = (run.facts.stateAt(isolated(run), at).lastIndex ?? 0) + 1;
      return edit.insert(at, isolated(run), 'append', { firstIndex, count: 1000, term: 2 });
    },
    (edit, { run, at, shown }) =>
      edit.set(shown, { index: run.facts.stateAt(isolated(run), at).lastIndex ?? 0 }),
    (edit, { at }) => edit.raise(at, 'firstIndex'),
  ],
  membership: [
    (edit, { run, at }) => edit.view(leaderAt(run, at), (view) => ({ ...view, voters: 4 })),
    (edit, { run, at, shown }) => edit.drop(on(laneOf(run, shown), 'commit'), -1, at),
    higher('term'),
  ],
  'read-index': [
    shownFails,
    (edit, { run }) =>
      edit.verdict({
        violations: run.info.verdict.violations.map((each) => ({
          ...each,
          operations: each.operations.slice(0, 1),
        })),
      }),
    without(delivered('MsgHeartbeatResp')),
    runFails,
  ],
  mvcc: [
    skipsRevision,
    writesBackend,
    skipsRevision,
    (edit, { run, at, shown }) => edit.insert(shown, laneOf(run, at), 'truncate', { file: 'member/snap/db' }),
    readSucceeds,
    shownElsewhere,
  ],
  isolation: [
    skipsRevision,
    (edit, { run, at }) => edit.set(returnOfRequest(run, at), { status: Status.fail, text: 'compacted' }),
    (edit, { run, at }) => edit.reword(returnOfRequest(run, at), 'false', 'true'),
    readSucceeds,
  ],
  watch: [
    higher('revision'),
    later(300),
    (edit, { run, shown }) => edit.repeat(changes(run, -1), shown),
    // One revision is skipped, and the next one arrives twice, so the total is still right.
    (edit, { run }) => edit.raise(changes(run, -1), 'revision'),
  ],
  lease: [later(500), later(2000), reworded('true', 'false')],
  redis: [reworded('false', 'true'), reworded('true', 'false'), reworded('false', 'true')],
  zookeeper: [reworded('false', 'true'), reworded('true', 'false'), without(sent('MsgReadIndex'))],
  multiraft: [
    without(event('log', (run, at) => run.trace.text(at, 1).includes('MsgVote'))),
    runFails,
    reworded('110', '100'),
  ],
  gossip: [
    reworded(/^\S+/, 'another'),
    (edit, { shown }) =>
      edit.insert(shown, 1, 'role', { role: roleNames.indexOf('leader'), term: 1, leader: 1 }),
    (edit, { at }) => edit.delay(at, 100),
  ],
  'v2-watch': [
    (edit, { at, shown }) => edit.repeat(at, shown),
    reworded(/"waitIndex":\d+/, '"waitIndex":1000'),
    reworded(/"waitIndex":\d+/, '"waitIndex":1'),
    higher('count', -1),
  ],
  quota: [
    // The first key is never written, and the second one twice as often.
    (edit, { run, at }) => {
      const puts = begins(({ key }) => key === operationOf(run, at)?.key);
      for (let put = puts(run, -1); put >= 0; put = puts(run, put)) edit.reword(put, /big\/\d+/g, 'big/2');
      return edit;
    },
    shownFails,
    (edit, { run, at, shown }) => {
      const compacted = returns(({ method }) => method === 'compact');
      return edit.drop(compacted, at, shown).repeat(compacted(run, at), shown);
    },
    (edit, { run, at }) => edit.repeat(thereafter(storedPut, storedPut)(run, -1), at + 1),
  ],
};

describe.for(lessons)('a claim of the lesson $id', { tags: 'slow' }, (lesson) => {
  it.for(lesson.steps.map(({ title }, at) => ({ title, at })))(
    'fails on a counterexample: $title',
    ({ at }) => {
      const runs = simulateRuns(lesson);
      const [step = expect.unreachable(), scene = expect.unreachable()] = [
        lesson.steps[at],
        resolveScenes(lesson, runs)[at],
      ];
      const made = (counterexamples[lesson.id]?.[at] ?? expect.unreachable('it needs a counterexample'))(
        new EditedRun(scene.run),
        scene,
      );
      const others = made instanceof EditedRun ? runs.with(step.run ?? 0, made.build()) : made;
      // The steps find their events again, so a claim that only repeats its finder cannot pass.
      const steps = lesson.steps.slice(0, at + 1).filter(({ run }) => run === step.run);
      const other = resolveScenes({ ...lesson, steps }, others).at(-1) as Scene;
      expect([step.assert.holds(scene), step.assert.holds(other)]).toEqual([true, false]);
    },
  );
});
