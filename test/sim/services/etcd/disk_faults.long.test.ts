import { describe, expect, it } from 'vitest';
import type { EtcdNemesis } from '../../../../sim/services/etcd/service.ts';
import type { DiskFaultSettings } from '../../../../sim/world/disk/faults.ts';
import type { Script } from '../../../../sim/world/script.ts';
import { failures, faultRows, kindsOf, runDiskScenario, starts } from './disk_scenario.ts';
import { withoutRecovery } from '../../../../sim/faults/schedule.ts';

/**
 * Injects disk faults on one follower until it stops or the time is up. Then heals the disk and restarts the
 * follower.
 */
function faultPeriod(
  draw: (nemesis: EtcdNemesis, victim: number) => boolean,
  { bounce = false, spellMs: durationMs = 1500 } = {},
): (nemesis: EtcdNemesis) => Script {
  return function* (nemesis) {
    const [victim = 0] = nemesis.followers();
    expect(draw(nemesis, victim)).toBe(true);
    if (bounce) {
      yield* nemesis.sleep(500);
      yield* nemesis.bounce(victim, 100, 'drop');
    }
    yield* nemesis.until(() => !nemesis.isUp(victim), durationMs);
    expect(nemesis.diskFaults(victim, {})).toBe(true);
    nemesis.restart(victim);
  };
}

const set = (faults: DiskFaultSettings) => (nemesis: EtcdNemesis, victim: number) =>
  nemesis.diskFaults(victim, faults);

describe('disk fault settings', () => {
  it.each([
    ['a sync that fails', set({ syncError: true }), 'sync error', /^n\d .*sync failed: EIO$/],
    [
      'a full disk',
      (nemesis: EtcdNemesis, victim: number) => nemesis.fillDisk(victim, 300),
      'disk full',
      /ENOSPC$/,
    ],
    ['a write that fails', set({ writeErrorPer10k: 5000 }), 'write error', /EIO$/],
  ] as const)('%s stops the member, which recovers after the fault ends', (_, draw, row, failure) => {
    const file = runDiskScenario(faultPeriod(draw));
    const [first] = faultRows(file, row);
    expect(first?.file).toMatch(/^member\//);
    expect(first?.bytes).toBeGreaterThan(0);
    expect(failures(file)[0]).toMatch(failure);
    expect(kindsOf(file)[0]).toBe('diskFaults');
    expect(file.info.verdict.damage?.members.map(({ copy }) => copy)).toEqual(['repaired']);
  });

  it('an fsync error is followed by a power cycle, which clears the page cache', () => {
    const file = runDiskScenario(faultPeriod(set({ syncError: true })));
    expect(kindsOf(file)).toEqual(['diskFaults', 'diskFaults', 'crash', 'restart']);
    expect(faultRows(file, 'sync error')[0]?.cause).toMatch(/ syncStart file=member\//);
  });

  it('read errors prevent a member from starting until they end', () => {
    const file = runDiskScenario(faultPeriod(set({ readError: true }), { bounce: true }));
    expect(faultRows(file, 'read error')[0]?.file).toMatch(/^member\//);
    expect(failures(file)).toEqual([expect.stringMatching(/^n\d .*EIO/)]);
    expect(file.info.verdict.damage?.members[0]).toMatchObject({ faults: ['readError'], copy: 'repaired' });
  });

  it.each([
    ['lying sync', { lyingSync: true }, false],
    ['lost directory sync', { lostDirectorySync: true }, true],
    ['lost rename', { lostRename: true }, true],
    ['misdirected write', { misdirectPer10k: 3000 }, false],
    ['stale read', { staleReadPer10k: 10_000 }, false],
  ] as const)('%s: one member of four may forget', (row, faults, fromTheStart) => {
    const script = faultPeriod(set(faults), { bounce: true, spellMs: 500 });
    const file = runDiskScenario(script, { members: 4, fromTheStart });
    expect(faultRows(file, row).length).toBeGreaterThan(0);
    expect(file.info.verdict.damage?.members.map(({ copy }) => copy)).toEqual(['forgetful']);
  });

  it('a crash after a lying sync tears unsynced writes only if the script says so', () => {
    const file = runDiskScenario(
      function* (nemesis) {
        const [liar = 0, other = 0] = nemesis.followers();
        nemesis.diskFaults(liar, { lyingSync: true });
        yield* nemesis.sleep(500);
        for (const member of [liar, other]) yield* nemesis.bounce(member, 100);
        yield* nemesis.sleep(100);
        expect(nemesis.disk(liar).hasLied).toBe(true);
        nemesis.crash(liar, 'tear');
      },
      { members: 4 },
    );
    const modes = withoutRecovery(file.info.faultSchedule).flatMap((each) =>
      each.kind === 'crash' ? [each.mode] : [],
    );
    expect(modes).toEqual(['drop', 'random', 'tear']);
  });

  it('random bit rot hits the log and is detected', () => {
    const file = runDiskScenario(faultPeriod(set({ bitRotPer10k: 2000 }), { bounce: true }));
    const rows = faultRows(file, 'bit rot');
    expect(rows.length).toBeGreaterThan(0);
    expect(rows.every((row) => row.file.startsWith('member/wal/') && row.bytes === 1)).toBe(true);
    expect(failures(file)[0]).toMatch(/^n\d wal: /);
    const agreement = file.info.verdict.checks.find(({ id }) => id === 'etcd/convergence');
    expect(agreement).toMatchObject({
      status: 'passed',
      detail: { messageId: 'convergence/excluded-members' },
    });
  });

  it('low bandwidth only slows a member down', () => {
    const file = runDiskScenario(faultPeriod(set({ bytesPerSecond: 5000 })));
    expect(failures(file)).toEqual([]);
    expect(file.info.verdict.damage).toBeUndefined();
  });
});

describe('a stall', () => {
  it('blocks a member and delays its start', () => {
    let victim = 0;
    const file = runDiskScenario(function* (nemesis) {
      [victim = 0] = nemesis.followers();
      expect(nemesis.stallDisk(victim)).toBe(true);
      expect(nemesis.stallDisk(victim)).toBe(false);
      yield* nemesis.bounce(victim, 100);
      yield* nemesis.sleep(800);
      expect(nemesis.isUp(victim)).toBe(true);
      expect(nemesis.releaseDisk(victim)).toBe(true);
      expect(nemesis.releaseDisk(victim)).toBe(false);
    });
    expect(kindsOf(file)).toEqual(['diskStall', 'crash', 'restart', 'diskRelease']);
    expect(faultRows(file).map(({ text }) => text)).toEqual(['stall', 'start waits', 'stall ended']);
    expect(starts(file, victim).slice(1)).toEqual([file.info.faultSchedule.at(-1)?.atNs]);
    expect(faultRows(file, 'stall')[0]?.cause).toContain('"kind":"diskStall"');
  });
});

describe('flipped bits', () => {
  it('are recorded with their positions, and detected at the next start', () => {
    const file = runDiskScenario(function* (nemesis) {
      const [victim = 0] = nemesis.followers();
      expect(nemesis.rotDisk(victim, { bits: 2 })).toBe(true);
      yield* nemesis.bounce(victim, 200);
    });
    const [rot] = file.info.faultSchedule;
    expect(rot).toMatchObject({ kind: 'diskRot', file: expect.stringMatching(/^member\/wal\/.*\.wal$/) });
    const bits = rot?.kind === 'diskRot' ? rot.bits : [];
    expect(bits).toHaveLength(2);
    expect(faultRows(file, 'bit rot').map(({ offset }) => offset)).toEqual(
      bits.map((bit) => Math.floor(bit / 8)),
    );
    // The member fails to start twice: once during the scenario, and again when the recovery phase restarts
    // it.
    const refusal = expect.stringMatching(/^n\d wal: \w+ in member\/wal\/.* at byte \d+: /);
    expect(failures(file)).toEqual([refusal, refusal]);
  });

  it('are an error if no file matches', () => {
    const file = runDiskScenario(function* (nemesis) {
      expect(() => nemesis.rotDisk(1, { file: 'member/nothing' })).toThrow('no durable data');
      expect(() => nemesis.rotDisk(1, { under: 'elsewhere' })).toThrow('no durable data');
      yield* nemesis.sleep(1);
    });
    expect(file.info.faultSchedule).toEqual([]);
  });
});

describe('swapped and wiped disks', () => {
  it('members refuse to start on swapped disks, and recover when they are swapped back', () => {
    let swapped: readonly number[] = [];
    const file = runDiskScenario(
      function* (nemesis) {
        const [one = 0, two = 0] = nemesis.followers();
        swapped = [one, two];
        expect(() => nemesis.swapDisks(one, two)).toThrow('is using its disk');
        for (const member of swapped) nemesis.crash(member, 'drop');
        expect(nemesis.swapDisks(one, one)).toBe(false);
        expect(nemesis.swapDisks(one, two)).toBe(true);
        for (const member of swapped) nemesis.restart(member);
        yield* nemesis.sleep(300);
        expect(swapped.map((member) => nemesis.isUp(member))).toEqual([false, false]);
        nemesis.swapDisks(one, two);
        for (const member of swapped) nemesis.restart(member);
      },
      { members: 5 },
    );
    expect(kindsOf(file).filter((kind) => kind === 'diskSwap')).toHaveLength(2);
    expect(faultRows(file, 'swapped')).toHaveLength(4);
    expect(failures(file)).toEqual(
      swapped.map(() =>
        expect.stringMatching(/expected member \d of cluster .*, found member \d of cluster/),
      ),
    );
    expect(file.info.verdict.damage?.members.map(({ copy }) => copy)).toEqual(['repaired', 'repaired']);
  });

  it('detcd does not restart a member with a wiped disk, because it has lost acknowledged entries', () => {
    const file = runDiskScenario(function* (nemesis) {
      const [victim = 0] = nemesis.followers();
      expect(() => nemesis.wipeDisk(victim)).toThrow('is using its disk');
      nemesis.crash(victim, 'drop');
      expect(nemesis.wipeDisk(victim)).toBe(true);
      expect(nemesis.asDrawn().restart(victim)).toBe(false);
      yield* nemesis.sleep(500);
    });
    expect(kindsOf(file)).toEqual(['crash', 'diskWipe']);
    expect(faultRows(file, 'wiped')[0]?.bytes).toBeGreaterThan(100);
    const agreement = file.info.verdict.checks.find(({ id }) => id === 'etcd/convergence');
    expect(agreement?.detail?.message).toMatch(/^excluding n\d: permanent disk damage$/);
  });
});
