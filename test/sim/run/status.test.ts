/** The status that processes publish: its way to the consensus checks, to the nemesis and to explanations. */
import { describe, expect, it } from 'vitest';
import { callback, type Machine, type NodeStatus, type Scenario } from '../../../sim/api/browser.ts';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { runScenario } from '../../../sim/run/run.ts';
import type { RunInfo } from '../../../sim/trace/run_info.ts';
import { explain } from '../explain/support.ts';
import { simulated } from '../runtimes/node/project.ts';

/** The steps of a scripted cluster: at a time in ms, one member changes some fields of its status. */
type Steps = readonly (readonly [atMs: number, member: number, change: Partial<NodeStatus>])[];

function scripted(steps: Steps, more: Scenario = {}) {
  const program = ({ number, show, after, nowMs }: Machine) => {
    let status: NodeStatus = { role: 'follower', term: 0, vote: null, log: [], commitIndex: 0 };
    show(() => status);
    for (const [atMs, member, change] of steps)
      if (member === number && atMs > nowMs())
        after(atMs - nowMs(), () => (status = { ...status, ...change }));
    return {};
  };
  // The first group makes the members' numbers differ from those of their machines.
  const machines = {
    other: callback(() => ({}), { count: 2 }),
    raft: callback(program, { namePrefix: 'n' }),
  };
  return completeScenario({ machines, durationMs: 2000, *nemesis() {}, ...more }, import.meta.filename);
}

const elected: Steps = [
  [100, 1, { role: 'candidate', term: 1, vote: 1 }],
  [200, 2, { term: 1, vote: 1 }],
  [300, 1, { role: 'leader' }],
];
const run = (steps: Steps, more?: Scenario): RunInfo =>
  runScenario({ scenario: scripted(steps, more), seed: '1' }).info;
const raftChecksOf = ({ verdict }: RunInfo) => verdict.checks.filter(({ id }) => id.startsWith('raft/'));

describe("a callback program's status", () => {
  it('is checked after each event, and passes the boundaries that the nemesis waits for', () => {
    const seen: string[] = [];
    const info = run(elected, {
      *nemesis(nemesis) {
        const where = ({ machine, kind }: { machine: number; kind: string }) =>
          seen.push(`${machine} ${kind}`) < 0;
        yield* nemesis.untilBoundary({ kind: ['term', 'vote', 'lead'], where });
      },
    });
    expect(seen).toEqual(['3 term', '4 term', '4 vote', '3 lead']);
    expect(raftChecksOf(info).map(({ status }) => status)).toEqual(Array(9).fill('passed'));
  });

  it('gets no checks from an epoch', () => {
    const both = callback(({ show }) => (show({ role: 'leader', epoch: 1 }), {}));
    const info = run([], { machines: { both } });
    expect([info.verdict.passed, raftChecksOf(info)]).toEqual([true, []]);
  });

  it('is reported before the symptoms, with the rule that was broken', () => {
    const { violations } = run([...elected, [400, 3, { role: 'leader', term: 1, vote: 3 }]], {
      check: () => false,
    }).verdict;
    expect(violations.map(({ id }) => id)).toEqual([
      'raft/election-safety',
      'raft/election-quorum',
      'scenario/check',
    ]);
    expect(violations[0]).toMatchObject({
      fields: { first: 'n1', second: 'n3', term: 1 },
      details: [{ messageId: 'raft-rule/one-vote' }],
    });
  });

  it.each([
    [{ term: -1 }, '`term` in a status to be a whole number'],
    [{ term: undefined }, 'a status with `vote` also needs `term`'],
    [{ votedFor: 1 }, 'a status has no field `votedFor`'],
    [{ vote: 4 }, '`vote` to be from 1 to 3'],
    [{ log: [{ term: 1 }, undefined] }, 'each entry of a status'],
    [{ log: [{ Term: 1 }] }, 'in the field `term`, got {"Term": 1}'],
    [{ log: {} }, '`log` in a status to be an array'],
  ])('fails the process if it has %j', (change, text) => {
    const { violations } = run([[100, 1, change as Partial<NodeStatus>]]).verdict;
    expect(violations[0]).toMatchObject({ id: 'process/no-failure', message: expect.stringContaining(text) });
  });
});

describe('the explanation of a consensus violation', () => {
  const explained = (steps: Steps, more?: Scenario) => {
    const { explanation } = explain({ scenario: scripted(steps, more) }, { replays: 0 });
    const [grid] = explanation.figures ?? [];
    return {
      steps: explanation.steps.flatMap(({ kind, label }) => (kind === 'service' ? label.message : [])),
      rows:
        grid?.kind === 'table'
          ? grid.rows.map(({ cells }) => cells.map(({ text }) => text.message).join('|'))
          : [],
    };
  };
  const log = [{ term: 1 }];
  const committed: Steps = [...elected, [400, 1, { log }], [500, 2, { log }], [600, 1, { commitIndex: 1 }]];

  it('follows the entry, and shows the logs at its commit and at the violation', () => {
    expect(explained([...committed, [700, 2, { log: [] }]])).toEqual({
      steps: [
        'becomes the leader of term 1',
        'appends entry 1 of term 1',
        'appends entry 1 of term 1',
        'commits up to entry 1, in term 1',
        'removes its entries from 1 on',
      ],
      rows: ['1|||1|||1|1|n1', '(1)||||||0|1|n1', '||||||0|0|'],
    });
  });

  it('follows the votes of an election through a restart', () => {
    const { steps } = explained(elected, {
      *nemesis(nemesis) {
        yield* nemesis.sleep(500);
        yield* nemesis.bounce('n2', 100);
      },
    });
    expect(steps).toEqual([
      'votes for itself in term 1',
      'votes for n1 in term 1',
      'becomes the leader of term 1',
      'starts in term 0, without a vote',
    ]);
  });

  it('shows no index and no vote for members that publish none', () => {
    const program = ({ show }: Machine) => {
      show(() => ({ role: 'follower', term: 4 }));
      return {};
    };
    const machines = { raft: callback(program, { count: 2 }) };
    expect(explained([], { machines, check: () => false }).rows).toEqual(['4', '4']);
  });

  it('shows the last index of only those members that publish a log', () => {
    const program = ({ show, number }: Machine) => {
      show(() => ({ role: 'follower', term: 4, ...(number === 1 && { log }) }));
      return {};
    };
    const machines = { raft: callback(program, { count: 2 }) };
    expect(explained([], { machines, check: () => false }).rows).toEqual(['(1)|1|4|', '||4|']);
  });

  it('has the grid for any other violation, too', () => {
    expect(explained(committed, { check: () => false }).rows).toEqual(['1|1|1|n1', '(1)|1|1|n1', '|0|0|']);
  });
});

describe('a status in a log line', () => {
  /** Runs three Node programs that log these lines, each an array of arguments to console.log. */
  const logging = (lines: Readonly<Record<number, readonly unknown[][]>>) =>
    simulated(
      {
        'app.mjs': `const lines = ${JSON.stringify(lines)}[process.env.HOSTNAME.at(-1)] ?? [];
          setInterval(() => {}, 1000);
          for (const [at, args] of lines.entries()) setTimeout(() => console.log(...args), 200 * (at + 1));`,
      },
      (node) => ({ machines: { app: node('app.mjs', { count: 3 }) }, durationMs: 2000 }),
    );

  it('can be an object, JSON or pairs, and needs only the fields that have changed', () => {
    const { violations, info } = logging({
      1: [[JSON.stringify({ level: 'info', msg: 'consensus-state', role: 'Leader', term: 2 })]],
      2: [
        ['2026/01/01 00:00:00 INFO consensus-state term=2'],
        ['time=0 level=INFO msg=consensus-state role=leader'],
      ],
      3: [['waiting for consensus-state role=leader term=2'], ['consensus-state', { term: 3 }]],
    });
    expect(violations).toMatchObject([
      { id: 'raft/election-safety', fields: { first: 'app-1', second: 'app-2' } },
    ]);
    expect(info.summary.elections).toBe(2);
  });

  it('can have votes by name or number, and a long log in parts', { tags: 'slow' }, () => {
    const start = {
      term: 1,
      vote: 'app-1',
      log: Array.from({ length: 150 }, () => ({ term: 1, command: { a: [1] } })),
    };
    const { violations } = logging({
      1: [
        ['consensus-state', start],
        ['consensus-state', { role: 'leader', commitIndex: 150 }],
        ['consensus-state', { firstIndex: 151, log: [{ term: 1 }], commitIndex: 151 }],
      ],
      2: [['consensus-state', { ...start, vote: 1 }]],
      3: [['consensus-state', { term: 0, vote: null, log: null }]],
    });
    expect(violations).toMatchObject([{ id: 'raft/commit-quorum', fields: { index: 151 } }]);
  });

  it('keeps its snapshot, steps down in a new term, and is not confused by its commands', () => {
    const log = [{ term: 1, command: 'set role=admin term=7' }];
    const lines = (...all: object[]) => all.map((fields) => ['consensus-state', fields]);
    const { violations, info } = logging({
      1: lines({ term: 1, snapshotIndex: 1 }, { log }, { role: 'leader' }, { term: 2 }),
      2: lines({ term: 1, log: [{ term: 1 }, ...log] }, { term: 2, role: 'leader' }),
    });
    expect([violations, info.summary.elections]).toEqual([[], 2]);
  });

  it.each(['preCandidate', 'PreCandidate', 'PRECANDIDATE'])('can have the role %s', (role) => {
    expect(logging({ 1: [['consensus-state', { role, term: 1 }]] }).violations).toEqual([]);
  });

  it('is a usage error if it is invalid', () => {
    expect(() => logging({ 1: [['consensus-state', { term: 1, log: [{ Term: 1 }] }]] })).toThrow(
      /field `term`/,
    );
    expect(() => logging({ 1: [['consensus-state', { term: 1, vote: 'db' }]] })).toThrow(
      /app-1 logged an invalid consensus-state line: expected `vote` to be a number from 1 to 3 or a name/,
    );
  });
});
