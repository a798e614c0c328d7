import { describe, expect, it } from 'vitest';
import { memberLimits } from '../../../../core/limits.ts';
import { catalogue } from '../../../../scenarios/catalogue.ts';
import { loadRecording } from '../../../../cli/shared/run_selection.ts';
import {
  checkKnobs,
  drawKnobs,
  knobNames,
  memberSettingsOf,
} from '../../../../sim/services/etcd/state/knobs.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import { UsageError } from '../../../../sim/base/input.ts';
import { shrink } from '../../../../sim/search/shrink/shrink.ts';
import { decodeRunFile, encodeRunFile } from '../../../../sim/trace/codec.ts';
import { RandomStream } from '../../../../sim/world/random.ts';
import { alwaysFailing } from '../../search/shrink/tiny.ts';

const calmDays = catalogue.find(({ name }) => name === 'calm-days') as EtcdScenario;
const short = { members: 3, clients: 2, durationMs: 1000 } as const;

describe('knobs', () => {
  it('are drawn in half of the runs, always with valid values', () => {
    const seen = new Map<string, Set<number>>();
    let turned = 0;
    for (let seed = 0; seed < 400; seed++) {
      const drawn = drawKnobs(new RandomStream(String(seed)), { pageBytes: 4096 });
      checkKnobs(drawn);
      if (Object.keys(drawn).length > 0) turned++;
      for (const [name, value] of Object.entries(drawn))
        seen.set(name, (seen.get(name) ?? new Set()).add(value));
    }
    expect(turned / 400).toBeCloseTo(0.5, 0.8);
    // A knob that the scenario sets is never drawn.
    const expected = knobNames.filter((name) => name !== 'pageBytes' && name !== 'selfChecks');
    expect([...seen.keys()].sort()).toEqual([...expected].sort());
    for (const drawn of seen.values()) expect(drawn.size).toBeGreaterThanOrEqual(1);
  });

  it('exist for every member limit', () => {
    expect(knobNames).toEqual(expect.arrayContaining(Object.keys(memberLimits)));
  });

  it('enable lease checkpoints when their interval is drawn', () => {
    expect(memberSettingsOf({ leaseCheckpointMs: 1000 }).leaseCheckpoints).toBe(true);
    expect(memberSettingsOf({ clientTimeoutMs: 300 })).toEqual({});
  });

  it(
    'are recorded in the run and replayed from there, even if they differ from those that the seed draws',
    { tags: 'slow' },
    () => {
      const seed = ['1', '2', '3', '4', '5', '6'].find(
        (each) => Object.keys(drawKnobs(new RandomStream(`calm-days/${each}/knobs`), {})).length > 0,
      );
      const drawn = runScenario({ ...short, scenario: calmDays, seed: seed as string });
      const [one] = Object.entries(drawn.info.options.knobs ?? {});
      for (const left of [drawn.info.options.knobs, Object.fromEntries([one as [string, number]]), {}]) {
        const file = runScenario({
          ...short,
          scenario: calmDays,
          seed: seed as string,
          ...(left && { knobs: left }),
        });
        const { info } = decodeRunFile(encodeRunFile(file));
        expect(info.options.knobs ?? {}).toEqual(left);
        const { request: replay } = loadRecording(
          { path: 'a.detcd', file: { ...file, info }, scenario: undefined },
          {},
        );
        expect(runScenario(replay).info.digest).toBe(info.digest);
      }
    },
  );

  it('are reset by the shrinker unless the violation needs them', { tags: 'slow' }, () => {
    const request = {
      scenario: alwaysFailing,
      members: 1,
      clients: 1,
      seed: '1',
      knobs: { snapshotCount: 10, pageBytes: 1024 },
    };
    const { after } = shrink(request, { attempts: 15 });
    expect(after.knobs).toEqual({});
  });

  it('from a file are rejected with a clear error if they are invalid', () => {
    const wrong = (given: Record<string, number>) => () =>
      runScenario({ scenario: calmDays, seed: '1', knobs: given });
    expect(wrong({ pages: 1 })).toThrow(/^knobs: unknown field `pages`\. The fields are requestTimeoutMs, /);
    expect(wrong({ pageBytes: 1 })).toThrow(
      /^knobs: expected `pageBytes` to be .*1024, 2048.* 4096, found 1\./,
    );
    expect(wrong({ pageBytes: 1 })).toThrow(UsageError);
  });
});
