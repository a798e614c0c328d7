import { describe, expect, it } from 'vitest';
import type { FaultAction } from '../../sim/faults/schedule.ts';
import { cutSpans } from './page_model.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';
import { etcdLanes, flagText } from './lanes.ts';

const ms = 1_000_000;
const links = { from: [1], to: [2, 3] };

const cases: readonly (readonly [FaultAction, string, string, boolean])[] = [
  [
    { kind: 'partition', ...links, only: ['MsgApp', 'MsgVote'] },
    'partition MsgApp MsgVote n1 \u2192 n2 n3',
    'partition MsgApp MsgVote n1 (outgoing)',
    false,
  ],
  [
    { kind: 'letThrough', ...links, how: 'reversed' },
    'let through, reversed: messages held n1 \u2192 n2 n3',
    'let through, reversed',
    true,
  ],
  [
    { kind: 'letThrough', ...links, how: 'lost', only: ['MsgApp'] },
    'lose: MsgApp held n1 \u2192 n2 n3',
    'lose',
    false,
  ],
  [
    { kind: 'repeat', ...links, type: 'MsgApp', last: 2 },
    'deliver again: last 2 MsgApp n1 \u2192 n2 n3',
    'repeat MsgApp',
    false,
  ],
  [
    { kind: 'link', ...links, settings: { corruptPer10k: 150, queueBytes: 9 } },
    'links n1 \u2192 n2 n3: corrupt 1.5 %, queue 9 bytes',
    'corrupt 1.5 %',
    false,
  ],
  [
    { kind: 'link', ...links, settings: {} },
    'links n1 \u2192 n2 n3 are back to normal',
    'normal links',
    true,
  ],
  [{ kind: 'clog', ...links, forNs: 0 }, 'links n1 \u2192 n2 n3 are unclogged', 'unclog', true],
  [{ kind: 'kill', member: 2 }, 'kill n2', 'kill n2', false],
  [{ kind: 'stop', member: 2 }, 'stop n2', 'stop n2', false],
  [{ kind: 'clockDrift', member: 2, ppm: -30 }, 'clock of n2 runs 30 ppm slow', '30 ppm slow n2', false],
  [{ kind: 'clockDrift', member: 2, ppm: 0 }, 'clock of n2 runs at normal speed', 'no drift', true],
  [{ kind: 'clockFreeze', member: 2 }, 'clock of n2 is frozen', 'freeze clock n2', false],
  [{ kind: 'clockThaw', member: 2 }, 'clock of n2 is thawed', 'thaw clock n2', true],
  [{ kind: 'slowClient', client: 3, takeEveryMs: 50 }, 'c3 does not read its watches', 'slow c3', false],
  [{ kind: 'slowClient', client: 3, takeEveryMs: 0 }, 'c3 reads its watches again', 'c3 reads', true],
  [{ kind: 'flood', member: 2, count: 40 }, 'flood n2 with 40 proposals', 'flood n2', false],
  [{ kind: 'hostile', client: 3, first: 7, count: 3 }, 'c3: hostile requests 7 to 9', 'hostile c3', false],
  [{ kind: 'deafClient', client: 3, deaf: true }, 'c3 reads no responses', 'deaf c3', false],
  [{ kind: 'deafClient', client: 3, deaf: false }, 'c3 reads responses again', 'c3 reads', true],
  [{ kind: 'vanish', client: 3 }, 'c3 died during a call', 'c3 gone', false],
  [{ kind: 'comeBack', client: 3 }, 'c3 is a new process', 'c3 back', true],
  [
    { kind: 'forge', from: 1, to: 2, type: 'MsgApp', last: 1, reaches: 3, percent: 50 },
    'forged: MsgApp n1 \u2192 n2 replayed to n3, truncated to 50 %',
    'forged MsgApp',
    false,
  ],
  [
    { kind: 'switchBug', member: 1, bug: 'local-reads', on: true },
    'n1 runs with local-reads from its next start on',
    'n1 with local-reads',
    false,
  ],
  [{ kind: 'disarm', member: 1 }, 'failpoints of n1 are disarmed', 'disarm n1', true],
  [
    { kind: 'disk', member: 2, syncMinNs: 400 * ms, syncMeanNs: 100 * ms, lyingSync: false },
    'fsync takes 500 ms on n2',
    'fsync 500 ms',
    false,
  ],
];

describe('fault descriptions', () => {
  it.each(cases)('%j', (action, long, short, repairs) => {
    expect(flagText([action])).toEqual({ long, short });
    expect(builtInFaults.isRepair(action)).toBe(repairs);
  });

  it("include a clog's duration and a clock step's size", () => {
    expect(flagText([{ kind: 'clog', ...links, forNs: 300 * ms }]).long).toMatch(/clogged for .*300/);
    expect(flagText([{ kind: 'clockStep', member: 1, byNs: -300 * ms }]).long).toMatch(/300.* back$/);
  });

  it('a cut of only some message types is not a partition', () => {
    expect(
      cutSpans([{ atNs: 5, kind: 'partition', from: [1], to: [2], only: ['MsgApp'] }], etcdLanes(3), 100),
    ).toEqual([]);
  });
});
