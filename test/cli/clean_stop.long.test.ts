import { describe, expect, it } from 'vitest';
import { nsPerMs } from '../../core/limits.ts';
import type { Token } from '../../core/ports.ts';
import { Tokens } from '../../core/server/ports.ts';
import { GracefulStop } from '../../core/server/stop.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { inspectDirectory } from '../../cli/data_directory/import_directory.ts';
import { openRun, type Run } from '../../sim/run/run.ts';
import { type DiskImage, imageAfterCrash, loadImage } from '../../sim/world/disk/image.ts';
import { RandomStream } from '../../sim/world/random.ts';
import { contentsOfStore, storeOf } from '../core/storage/directories.ts';
import { DiskBench } from '../sim/world/disk/host.ts';
import { terminateMember } from '../../cli/etcd/export.ts';
import { clusterOf } from '../../sim/services/etcd/service.ts';
import type { ImportedDirectory } from '../../sim/services/etcd/state/cluster_state.ts';

function started(scenarioName: string, seed: string): Run {
  const scenario = findScenario(scenarioName);
  if (scenario === undefined) throw new Error(`there is no ${scenarioName}`);
  return openRun({
    scenario,
    seed,
    members: 3,
    clients: 3,
    durationMs: 20_000,
    faultSchedule: [],
    knobs: {},
  });
}

function processOf(run: Run, member: number) {
  const process = clusterOf(run).processes[member - 1];
  if (process === undefined) throw new Error(`there is no n${member}`);
  return process;
}

function imageOf(run: Run, member: number): DiskImage {
  return imageAfterCrash(processOf(run, member).disk, 'keep', new RandomStream('look'));
}

function examined(image: DiskImage) {
  const { disk } = new DiskBench('look');
  loadImage(disk, image);
  return inspectDirectory(disk);
}

describe('a clean stop', () => {
  // This scenario snapshots every 50 entries, so some stops interrupt a snapshot.
  it('persists all applied entries in the backend whenever it happens, unlike a power loss', () => {
    let behind = 0;
    let snapshots = 0;
    for (let ms = 2000; ms < 2600; ms += 80) {
      const run = started('long-way-back', `stop${ms}`);
      run.runUntil(ms * nsPerMs);
      const process = processOf(run, 2);
      const member = process.requireMember();
      const { appliedIndex } = member;
      const contents = contentsOfStore(storeOf(clusterOf(run), 2), 3);
      const lost = examined(imageOf(run, 2));
      if ((lost.appliedIndex ?? 0) < appliedIndex) behind++;
      expect(terminateMember(run, 2)).toBe(true);
      expect([member.stopped, process.member]).toEqual([true, null]);
      expect(process.disk.hasUnsynced()).toBe(false);
      const image = imageOf(run, 2);
      const { faults, wal, snaps, appliedIndex: saved } = examined(image);
      expect(faults).toEqual([]);
      expect(saved).toBe(appliedIndex);
      expect(wal.hardState.commit).toBeGreaterThanOrEqual(appliedIndex);
      // No snapshot is left incomplete.
      snapshots += snaps.length;
      expect(snaps.filter(({ status }) => status !== 'valid')).toEqual([]);
      const { node, cluster } = wal;
      const next = openRun({
        scenario: findScenario('calm-days') as NonNullable<ReturnType<typeof findScenario>>,
        seed: '1',
        members: 1,
        faultSchedule: [],
        imported: [{ ...image, node, cluster } as ImportedDirectory],
      });
      next.runUntil(200 * nsPerMs);
      expect(contentsOfStore(storeOf(clusterOf(next), 1), 3)).toMatchObject(contents);
    }
    expect(behind).toBeGreaterThan(3);
    expect(snapshots).toBeGreaterThan(3);
  });

  it('finishes the pending snapshot, then syncs the WAL, then commits the backend', () => {
    const requested: (readonly [string, Token])[] = [];
    const maker = { busy: true };
    const follower = {
      openRequests: 0,
      failAllPending: () => undefined,
      node: { role: 'follower' },
      ports: { clock: { nowNs: () => 0 } },
      state: { backend: { commit: (token: Token) => void requested.push(['backend', token]) } },
    };
    const stop = new GracefulStop(follower as never, {
      maker,
      wal: { sync: (token) => void requested.push(['log', token]) },
      tokens: new Tokens(),
    });
    stop.checkDrain();
    stop.onSynced(3);
    expect(requested).toEqual([]);
    maker.busy = false;
    stop.onSynced(11);
    const [log] = requested;
    expect(requested).toEqual([['log', log?.[1]]]);
    // Sync completions whose tokens do not belong to the shutdown are ignored.
    stop.onSynced(19);
    stop.onSynced(27);
    expect(requested).toHaveLength(1);
    stop.onSynced(log?.[1] ?? -1);
    const [, backend] = requested;
    expect(backend?.[0]).toBe('backend');
    stop.onSynced(35);
    expect(stop.done).toBe(false);
    stop.onSynced(backend?.[1] ?? -1);
    expect(stop.done).toBe(true);
    expect(requested).toHaveLength(2);
  });

  it('rejects new work immediately, and keeps applying until it has a successor', () => {
    const run = started('long-way-back', '4');
    run.runUntil(3000 * nsPerMs);
    const leader = clusterOf(run).leader();
    const process = processOf(run, leader);
    const member = process.requireMember();
    // Run until the leader has a client's write in flight.
    const { calls } = clusterOf(run).history;
    const open = (): boolean =>
      calls.some(({ outcome, request }) => outcome === null && request.kind === 'put');
    for (let ms = 3000; !open() && ms < 4000; ms++) run.runUntil(ms * nsPerMs);
    expect(open()).toBe(true);
    const applied = member.appliedIndex;
    expect(member.ready).toBe(true);
    process.terminate();
    expect(member.ready).toBe(false);
    expect(member.stopped).toBe(false);
    member.stop();
    expect(terminateMember(run, leader)).toBe(true);
    expect(member.appliedIndex).toBeGreaterThan(applied);
    expect(clusterOf(run).leader()).not.toBe(leader);
    expect(clusterOf(run).leader()).not.toBe(0);
    expect(clusterOf(run).violations).toEqual([]);
  });

  it('cannot finish while the disk is stalled', () => {
    const run = started('calm-days', '5');
    run.runUntil(2000 * nsPerMs);
    run.injector.apply({ kind: 'diskStall', member: 1 });
    expect(terminateMember(run, 1)).toBe(false);
    expect(processOf(run, 1).isUp).toBe(true);
    run.injector.apply({ kind: 'diskRelease', member: 1 });
    // The process outlives its member by a second, in which it closes the connections of its peers.
    run.world.run(run.nowNs + 2000 * nsPerMs, () => false);
    expect(processOf(run, 1).isUp).toBe(false);
    expect(terminateMember(run, 1)).toBe(false);
  });
});

it("an imported directory with auth enabled runs, and clients get root's permissions", () => {
  const run = started('auth-churn', '1');
  run.runUntil(4000 * nsPerMs);
  expect(processOf(run, 2).requireMember().state?.auth.enabled).toBe(true);
  expect(terminateMember(run, 2)).toBe(true);
  const image = imageOf(run, 2);
  const { node, cluster } = examined(image).wal;
  const next = openRun({
    scenario: findScenario('calm-days') as NonNullable<ReturnType<typeof findScenario>>,
    seed: '1',
    members: 1,
    durationMs: 2000,
    faultSchedule: [],
    imported: [{ ...image, node, cluster } as ImportedDirectory],
  });
  const { info } = next.close();
  expect(info.verdict.violations).toEqual([]);
  expect(info.summary.operations.ok).toBeGreaterThan(10);
});
