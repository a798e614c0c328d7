import { describe, expect, it } from 'vitest';
import { openRun, runScenario } from '../../../sim/run/run.ts';
import { clusterOf } from '../../../sim/services/etcd/service.ts';
import { defaultDiskLatency } from '../../../sim/world/disk/faults.ts';
import { defaultLinks } from '../../../sim/world/network.ts';
import { captionOf } from '../../../viz/inside/captions.ts';
import { type RecordedMember, withPowerLoss, withRequest } from '../../../viz/inside/forks.ts';
import { linkedRecording, positionLink, tour } from '../../../viz/inside/member_link.ts';
import type { ChangeKind, MemberStep } from '../../../viz/model/member_recording.ts';
import type { RecordRequest } from '../../../viz/model/worker_protocol.ts';
import { MemberRecorder, recordMember } from '../../../viz/worker/record_member.ts';
import { requestOf } from '../../../viz/worker/requests.ts';
import { hasEnglish, inChinese } from '../languages.ts';
import { isThorough, sample } from '../../support/runs.ts';

const recorded = (request: RecordRequest): RecordedMember => ({ request, recording: recordMember(request) });
const kindsOf = ({ recording }: RecordedMember): ChangeKind[] =>
  recording.steps.map(({ change }) => change.kind);
const first = (run: RecordedMember, kind: ChangeKind): MemberStep =>
  run.recording.steps[kindsOf(run).indexOf(kind)] as MemberStep;

const leader = recorded({ ...tour, toNs: 5_500_000_000 });

describe('the recording of a member', () => {
  it('follows a put to the disk and a read through ReadIndex', () => {
    expect(kindsOf(leader).filter((kind) => kind !== 'acknowledged')).toEqual([
      'start',
      'request',
      'append',
      'replicate',
      'walWrite',
      'walSync',
      'walSynced',
      'commit',
      'store',
      'response',
      'walWrite',
      'pagesWrite',
      'metaWrite',
      'metaSynced',
      'request',
      'readIndex',
      'readConfirmed',
      'lookup',
      'response',
    ]);
  });

  it('shows a WAL record in the page cache until its fsync completes', () => {
    const lastRecord = (kind: ChangeKind) => first(leader, kind).state.wal.records.at(-1);
    expect(lastRecord('replicate')?.entry).toBeUndefined();
    expect(lastRecord('walSync')).toMatchObject({ entry: { label: 'put x = 2' }, isDurable: false });
    expect(lastRecord('walSynced')).toMatchObject({ entry: { label: 'put x = 2' }, isDurable: true });
  });

  it('of a follower forwards a put, and acknowledges it only after the fsync', { tags: 'slow' }, () => {
    const follower = recorded({ ...tour, member: (leader.recording.member % 3) + 1, toNs: tour.fromNs + 1 });
    const kinds = kindsOf(recorded(withRequest(follower, 0, { kind: 'put', key: 'k', value: 'v' })));
    expect(kinds.slice(1, 11).join(' ')).toBe(
      'request forward append walWrite walSync walSynced acknowledge commit store response',
    );
  });

  it.for(sample(['crash-storm', 'defrag-storm'], (name) => name === 'defrag-storm'))(
    'of %s changes nothing in the run, and has captions in both languages',
    { tags: 'slow' },
    (scenario) => {
      const request = requestOf({ scenario, seed: '1', options: { durationMs: 4000, clients: 1 } });
      const run = openRun(request);
      const { steps } = new MemberRecorder(run, clusterOf(run).faultContext.machine(1));
      expect(run.close().info.digest).toBe(runScenario(request).info.digest);
      expect(steps.length).toBeGreaterThan(50);
      for (const step of new Map(steps.map((each) => [each.change.kind, each])).values()) {
        expect(captionOf(step, 1).title).not.toMatch(/undefined|NaN/);
        if (isThorough) expect(hasEnglish(inChinese(() => captionOf(step, 1).detail))).toBe(false);
      }
    },
  );

  it('rejects a member that the run does not have', () => {
    expect(() => recordMember({ ...tour, member: 4 })).toThrow(/from 1 to 3, got 4/);
  });
});

it("a fork keeps the later repairs of the scenario's links and disks, but no later delay", () => {
  const links = { kind: 'links', ...defaultLinks, ...requestOf(tour.spec).scenario.links } as const;
  const disk = { kind: 'disk', member: 1, lyingSync: false, ...defaultDiskLatency } as const;
  const atNs = tour.fromNs + 1e6;
  const faults = [
    { atNs, ...links, delayMinNs: 90e6 },
    { atNs, ...disk, syncMinNs: 90e6 },
  ];
  const repairs = [links, disk].map((action) => ({ atNs: atNs + 1e6, ...action }));
  const spec = { ...tour.spec, faultSchedule: [...faults, ...repairs] };
  const fork = withRequest(recorded({ ...tour, spec, toNs: atNs + 10e6 }), 0, { kind: 'get', key: 'k' });
  expect(fork.spec.faultSchedule?.filter(({ kind }) => kind !== 'call')).toEqual(repairs);
});

describe('cutting the power', () => {
  const cutAt = (index: number, mode: 'drop' | 'keep'): RecordedMember => {
    const request = withPowerLoss(leader, index, mode);
    return recorded({ ...request, toNs: request.toNs - 4_500_000_000 });
  };
  const kinds = kindsOf(leader);

  const steps = kinds.slice(0, kinds.indexOf('metaSynced') + 1).map((kind, index) => ({ kind, index }));

  it.for(sample(steps, 3))(
    'after $kind leaves exactly what that step showed on disk',
    { tags: 'slow' },
    ({ kind, index }) => {
      const fork = cutAt(index, 'drop');
      const { state, atNs } = leader.recording.steps[index] as MemberStep;
      const crashIndex = kindsOf(fork).indexOf('crash');
      expect(crashIndex).toBe(kind === 'request' ? index : index + 1);
      expect(kindsOf(fork).slice(0, crashIndex)).toEqual(kinds.slice(0, crashIndex));
      expect(first(fork, 'crash').atNs - atNs).toBeLessThanOrEqual(1);
      const restarted = first(fork, 'readWal').state.memory;
      const durable = state.wal.records.findLast(({ entry, isDurable }) => entry !== undefined && isDurable);
      expect(restarted?.entries.at(-1)).toEqual(durable?.entry);
      expect(restarted?.consistentIndex).toBe(state.database.consistentIndex);
    },
  );

  const returns = /^The lost entry 18 returns from the new leader, n\d$/;
  const recoveries = [
    { kind: 'walWrite', expected: returns },
    { kind: 'append', expected: /^The lost entry 18 is replaced by another from the new leader, n\d$/ },
    { kind: 'replicate', expected: returns },
    { kind: 'walSync', expected: returns },
    { kind: 'response', expected: /^Entry 18 is applied again/ },
  ] as const;

  it.for(sample(recoveries, ({ kind }) => kind === 'walWrite'))(
    'after $kind is followed by captions that say what became of the entry',
    { tags: 'slow' },
    ({ kind, expected }) => {
      const request = withPowerLoss(leader, kinds.indexOf(kind), 'drop');
      const fork = recorded({ ...request, toNs: request.toNs - 2_000_000_000 });
      const titles = fork.recording.steps.map((step) => captionOf(step, fork.recording.member).title);
      expect(titles.filter((title) => /The lost|is applied again/.test(title))).toEqual([
        expect.stringMatching(expected),
      ]);
      expect(titles.some((title) => title.endsWith('up to entry 17, without entry 18'))).toBe(
        kind !== 'response',
      );
      if (expected === returns) expect(titles).toContain('Entries 18 to 19 are written to the WAL');
    },
  );

  it('names all lost entries, although a recording has only the newest', { tags: 'slow' }, () => {
    const step = first(cutAt(kinds.indexOf('walWrite'), 'drop'), 'readWal');
    const missing = [41, 42].map((index) => ({ index, term: 2, label: 'put x = 2' }));
    expect(captionOf({ ...step, change: { kind: 'readWal', missing } }, 1).title).toMatch(
      /up to entry 17, without entries 18 to 42$/,
    );
  });

  it('keeps an unsynced entry if the user chooses so', { tags: 'slow' }, () => {
    const index = kinds.indexOf('walWrite');
    expect(first(cutAt(index, 'drop'), 'crash').change).toMatchObject({ lostEntries: 1 });
    expect(first(cutAt(index, 'keep'), 'readWal').state.memory?.entries.at(-1)?.label).toBe('put x = 2');
  });

  it('is a run that passes every check, and that a link reproduces', { tags: 'long' }, async () => {
    const fork = cutAt(kinds.indexOf('response'), 'drop');
    expect(runScenario(requestOf(fork.request.spec)).info.verdict.passed).toBe(true);
    const index = kindsOf(fork).indexOf('crash');
    const link = await positionLink({ ...fork, index });
    expect(link).toMatch(new RegExp(`&step=${index}$`));
    const linked = await linkedRecording(new URL(`http://page/${link}`));
    expect(recordMember(linked).steps[index]).toEqual(fork.recording.steps[index]);
  });
});
