import { describe, expect, it } from 'vitest';
import { leaderIsolated } from '../../../../scenarios/etcd/leader_isolated.ts';
import { openRun, runScenario } from '../../../../sim/run/run.ts';
import type { ScheduledFault } from '../../../../sim/faults/schedule.ts';
import { builtInFaults } from '../../../../sim/services/etcd/faults/index.ts';
import { etcdLanes } from '../../../viz/lanes.ts';
import { UsageError } from '../../../../sim/base/input.ts';

const lanes = etcdLanes(3, 2);
const at = { atNs: 5 };

describe('a fault schedule', () => {
  it.each([
    ['text', 'expected an object, found "text"'],
    [{ ...at, kind: 'explode' }, 'The kinds are crash, restart,'],
    [{ ...at, kind: 'toString' }, 'The kinds are crash, restart,'],
    [{ kind: 'heal' }, '`atNs` to be a whole number from 0, found undefined'],
    [{ atNs: 1.5, kind: 'heal' }, '`atNs` to be a whole number from 0, found 1.5'],
    [{ ...at, kind: 'restart', member: 6 }, '`member` is 6, which is not a machine of this run'],
    [{ ...at, kind: 'restart' }, '`member` to be a number, found undefined'],
    [
      { ...at, kind: 'crash', member: 1, mode: 'hard' },
      '`mode` to be "keep", "drop", "tear" or "random", found "hard"',
    ],
    [
      { ...at, kind: 'partition', from: [1], to: [6] },
      '`to` is 6, which is not a machine of this run: use 1 (n1), 2 (n2), 3 (n3), 4 (c1), 5 (c2)',
    ],
    [{ ...at, kind: 'diskSwap', members: [1] }, 'expected `members'],
    [{ ...at, kind: 'diskFaults', member: 1, faults: { dust: true } }, 'unknown field `faults.dust`'],
    [
      { ...at, kind: 'diskFaults', member: 1, faults: { syncError: 1 } },
      '`faults.syncError` to be true or false',
    ],
    [{ ...at, kind: 'partition', from: [1], to: [2], only: ['MsgNone'] }, '`only[0]` to be "MsgHup",'],
    [{ ...at, kind: 'hold', from: [1], to: [2], only: [] }, '`only` to be an array of length at least 1'],
    [
      { ...at, kind: 'letThrough', from: [1], to: [2], how: 'twice' },
      '`how` to be "inOrder", "reversed" or "lost"',
    ],
    [
      { ...at, kind: 'letThrough', from: [1], to: [2], how: 'lost', first: 0 },
      '`first` to be a whole number from 1',
    ],
    [
      { ...at, kind: 'repeat', from: [1], to: [2], type: 'MsgProp', last: 1 },
      '`type` to be "MsgHup", "MsgBeat", "MsgApp",',
    ],
    [
      { ...at, kind: 'repeat', from: [1], to: [2], type: 'MsgApp', last: 9 },
      '`last` to be a whole number from 1 to 8, found 9',
    ],
    [
      { ...at, kind: 'repeat', from: [4], to: [2], type: 'MsgApp', last: 1 },
      '`from` is c1, which is not a machine of etcd',
    ],
    [
      { ...at, kind: 'link', from: [1], to: [2], settings: { lossPer10k: 10_001 } },
      '`settings.lossPer10k` to be a whole number from 0 to 10000',
    ],
    [{ ...at, kind: 'link', from: [1], to: [2], settings: { speed: 1 } }, 'unknown field `settings.speed`'],
    [
      { ...at, kind: 'link', from: [1], to: [2], settings: { bytesPerSecond: 0 } },
      '`settings.bytesPerSecond` to be a whole number from 1',
    ],
    [{ ...at, kind: 'clockDrift', member: 1, ppm: 500_001 }, 'from -500000 to 500000, found 500001'],
    [
      { ...at, kind: 'slowClient', client: 3, takeEveryMs: 1 },
      '`client` is 3, which is not a client of this run: use 1 (c1), 2 (c2)',
    ],
    [
      { ...at, kind: 'call', client: 3, request: { kind: 'get', key: 'a' } },
      '`client` is 3, which is not a client of this run: use 1 (c1), 2 (c2)',
    ],
    [{ ...at, kind: 'call', client: 1 }, '`request` to be an object'],
    [
      { ...at, kind: 'call', client: 1, request: { kind: 'toString' } },
      '`request.kind` to be "put", "get", "range",',
    ],
    [
      { ...at, kind: 'call', client: 1, request: { kind: 'put', key: '', value: '1' } },
      '`request.key` to be a string of 1 to 1024 characters',
    ],
    [
      { ...at, kind: 'call', client: 1, request: { kind: 'put', key: 'a', value: 1 } },
      '`request.value` to be a string of 0 to 16384 characters',
    ],
    [
      { ...at, kind: 'call', client: 1, request: { kind: 'get', key: '\ud800' } },
      '`request.key` to be a string of 1 to 1024 characters',
    ],
    [
      { ...at, kind: 'call', client: 1, request: { kind: 'get', key: 'a', via: 4 } },
      '`request` is c1, which is not a machine of etcd',
    ],
    [
      { ...at, kind: 'call', client: 1, request: { kind: 'grant', lease: 1, ttlSeconds: 0, keep: true } },
      '`request.ttlSeconds` to be a whole number from 1 to 86400',
    ],
    [
      { ...at, kind: 'call', client: 1, request: { kind: 'watch', key: 'a', via: 1 } },
      'unknown field `request.via`',
    ],
    [{ ...at, kind: 'call', client: 1, request: { kind: 'watch', key: '' } }, 'a watch with a non-empty key'],
    [
      { ...at, kind: 'switchBug', member: 1, bug: 'dust', on: true },
      'the id of an injected bug, found "dust"',
    ],
    [{ ...at, kind: 'heal', member: 1 }, '(heal): unknown field `member`'],
  ])('rejects %j', (entry, message) => {
    const list = [{ ...at, kind: 'heal' }, entry];
    expect(() => builtInFaults.parseSchedule(list, lanes)).toThrow(UsageError);
    expect(() => builtInFaults.parseSchedule(list, lanes)).toThrow(/^fault 2\b/);
    expect(() => builtInFaults.parseSchedule(list, lanes)).toThrow(message);
  });

  it('is sorted by time, and keeps the given order at equal times', () => {
    const list = [
      { atNs: 9, kind: 'heal' },
      { atNs: 5, kind: 'note', text: 'b' },
      { atNs: 5, kind: 'note', text: 'a' },
    ];
    expect(builtInFaults.parseSchedule(list, lanes)).toEqual([list[1], list[2], list[0]]);
  });

  it('is rejected before the run starts if a fault has an invalid target', () => {
    const faultSchedule: ScheduledFault[] = [{ atNs: 1_000_000, kind: 'pause', member: 6, process: 'x' }];
    for (const start of [runScenario, openRun]) {
      expect(() => start({ scenario: leaderIsolated, seed: '1', faultSchedule })).toThrow(
        'fault 1 (pause): c1 has no process "x"',
      );
    }
  });

  it('ignores faults after the end of the fault phase', { tags: 'slow' }, () => {
    const request = { scenario: leaderIsolated, seed: '1', durationMs: 2000 };
    const { digest, bootMs = 0 } = runScenario({ ...request, faultSchedule: [] }).info;
    const faultSchedule: ScheduledFault[] = [
      { atNs: (bootMs + 2000) * 1e6 + 1, kind: 'crash', member: 1, mode: 'drop' },
    ];
    const { info } = runScenario({ ...request, faultSchedule });
    expect(info.digest).toBe(digest);
    expect(info.faultSchedule).toEqual([]);
  });
});
