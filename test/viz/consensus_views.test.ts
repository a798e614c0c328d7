import { describe, expect, it } from 'vitest';
import { withDefaults } from '../../sim/load/scenario_schema.ts';
import { summarizeCommand } from '../../sim/run/machines/consensus_views.ts';
import type { NodeStatus } from '../../sim/run/machines/status.ts';
import { type RunRequest, runScenario } from '../../sim/run/run.ts';
import { callback, type Machine, type Program } from '../../sim/runtimes/callback/callback.ts';
import { openRecordLog } from '../../sim/runtimes/callback/record_log.ts';
import type { MachineView } from '../../sim/trace/machine_view.ts';
import { describeTerm } from '../../viz/model/describe_event.ts';
import { advancePlayback } from '../../viz/panels/stage_pace.ts';
import { runWithViews } from '../../viz/worker/requests.ts';
import { modelOf } from './page_model.ts';

/** The group comes second, so that its members' numbers differ from their machines'. */
function requestOf(program: (machine: Machine) => Program, durationMs = 500): RunRequest {
  const machines = { other: callback(() => ({}), { count: 1 }), own: callback(program, { count: 3 }) };
  return { scenario: withDefaults({ machines, durationMs, *nemesis() {} }, 'own'), seed: '1', bugs: [] };
}

/** Returns the views of the group's first member. */
const viewsOf = (program: (machine: Machine) => Program, durationMs?: number): MachineView[] =>
  runWithViews(requestOf(program, durationMs)).views.flatMap(({ lane, view }) => (lane === 2 ? view : []));

/** Member 1 asks member 2 for its vote, and stays a candidate. */
const election =
  (afterVoting: (machine: Machine) => void, meanwhile?: (machine: Machine) => void) =>
  (machine: Machine): Program => {
    let status: NodeStatus = { role: 'follower', term: 0, vote: null };
    machine.show(() => status);
    meanwhile?.(machine);
    if (machine.number === 1)
      machine.after(200, () => {
        status = { role: 'candidate', term: 1, vote: 1 };
        machine.send(2, 'ask');
      });
    return {
      onMessage(message) {
        if (message !== 'ask') return;
        status = { role: 'follower', term: 1, vote: 1 };
        afterVoting(machine);
      },
    };
  };

const respond = (machine: Machine): void => machine.send(1, 'granted');

describe('the votes of a candidate', () => {
  const votesOf = (program: (machine: Machine) => Program): string[] =>
    viewsOf(program).flatMap(({ votes }) => (votes === undefined ? [] : `${votes.granted} of ${votes.cast}`));

  it('are first cast, and count as granted once the response arrives', () => {
    expect(votesOf(election(respond))).toEqual(['1 of 1', '1 of 2', '2 of 2']);
    expect(viewsOf(election(respond)).at(-1)?.voters).toBe(3);
  });

  it('are followed through a sync', () => {
    const afterSync = (machine: Machine): void => {
      const records = openRecordLog(machine);
      records.append('vote');
      records.sync(() => respond(machine));
    };
    expect(votesOf(election(afterSync)).at(-1)).toBe('2 of 2');
  });

  it('are not granted by another message of the voter', () => {
    const ping = (machine: Machine): void => {
      if (machine.number === 2) machine.after(300, () => machine.send(1, 'ping'));
    };
    expect(votesOf(election(() => undefined, ping))).toEqual(['1 of 1', '1 of 2']);
  });

  it('are gone after a restart, while the program has published nothing', () => {
    const views = viewsOf((machine) => {
      if (machine.number !== 1 || machine.disk.list().length > 0) return {};
      machine.disk.write('started', '');
      machine.show({ role: 'candidate', term: 1, vote: 1 });
      machine.after(100, () => machine.exit(1));
      return {};
    }, 1500);
    expect(views.map(({ votes }) => votes?.granted)).toEqual([1, undefined]);
  });

  it('do not change the run', () => {
    const request = requestOf(election(respond));
    expect(runWithViews(request).file.info.digest).toBe(runScenario(request).info.digest);
  });

  it('play in slow motion, in a term and not in an epoch', () => {
    const model = modelOf(runScenario(requestOf(election(respond))));
    const [sentNs = 0] = model.messages.sentNs;
    expect(advancePlayback(model, sentNs, 100)).toBeLessThan(model.messages.endNs[0] as number);
    expect([1, 2].map((lane) => describeTerm(model, lane, 1))).toEqual(['epoch 1', 'term 1']);
  });
});

describe('a published log', () => {
  const log = [
    { term: 1, command: { client: 2, sequence: 7, op: 'put', key: 'x', value: '1' } },
    { term: 2 },
  ];
  const publishing =
    (program: Program) =>
    (machine: Machine): Program => {
      machine.show({ role: 'follower', term: 2, log, snapshotIndex: 4, commitIndex: 5 });
      return program;
    };

  it('has its entries, its commit index and its snapshot, and makes no claim about the disk', () => {
    const entries = [
      { index: 5, term: 1, command: 'x = 1' },
      { index: 6, term: 2, command: '' },
    ];
    expect(viewsOf(publishing({}))).toEqual([
      { log: { entries, commitIndex: 5, compactedIndex: 4, durableIndex: null } },
    ]);
  });

  it('is merged with the fields of `inspect`, which take precedence', () => {
    const [timer, own] = [
      { startMs: 0, endMs: 300 },
      { entries: [], commitIndex: 0 },
    ];
    expect(viewsOf(publishing({ inspect: () => ({ timer, log: undefined }) }))).toMatchObject([
      { timer, log: { commitIndex: 5 } },
    ]);
    expect(viewsOf(publishing({ inspect: () => ({ log: own }) }))).toEqual([{ log: own }]);
  });

  it.each([
    [{ key: 'a', clientId: 3, seq: 1, type: 'get' }, 'get a'],
    [{ requestId: 9, request: { op: 'add', amount: 5 } }, 'add 5'],
    [{ op: 'append', key: 'a', value: 'a rather long value' }, 'a += a rather l\u2026'],
    [{ id: 12 }, '12'],
    [['set', 'x', 0], 'x = 0'],
    [new Uint8Array(3), '3 B'],
    [null, ''],
  ])('summarizes %j as "%s"', (command, summary) => expect(summarizeCommand(command)).toBe(summary));
});
