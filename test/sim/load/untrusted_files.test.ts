/** Traces, results and stored failures from other people cannot choose code to compile or run. */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { runInNewContext } from 'node:vm';
import { describe, expect, it, vi } from 'vitest';
import { nemesisScript } from '../../../sim/search/stored/nemesis_script.ts';
import { testCall } from '../../../cli/export_test/test_source.ts';
import { loader } from '../../../cli/shared/run_selection.ts';
import { replay } from '../../../sim/api/library.ts';
import { UsageError } from '../../../sim/base/usage_error.ts';
import type { FaultStep } from '../../../sim/faults/steps.ts';
import { recordedRequest } from '../../../sim/load/recorded_run.ts';
import { replayCommand, reproduceCommand } from '../../../sim/report/command_lines.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { currentBuildHash } from '../../../sim/runtimes/go/build.ts';
import { go } from '../../../sim/runtimes/go/go.ts';
import { builtInFaults as registry } from '../../../sim/services/etcd/faults/index.ts';
import { encodeRunFile, type RunFile } from '../../../sim/trace/codec.ts';
import type { RunInfo, RunOptions } from '../../../sim/trace/run_info.ts';
import { detcdHere } from '../../cli/run_here.ts';
import { project } from '../runtimes/node/project.ts';

describe('a trace', { tags: 'slow' }, () => {
  let honest: RunFile | undefined;

  function forged(options: Partial<RunOptions>, fields: Partial<RunInfo> = {}): RunFile {
    honest ??= runScenario({ scenario: loader.load('calm-days'), seed: '1', durationMs: 1000 });
    return {
      ...honest,
      info: { ...honest.info, ...fields, options: { ...honest.info.options, ...options } },
    };
  }

  function save(file: RunFile, folder = project({})): string {
    writeFileSync(join(folder, 'trace.detcd'), encodeRunFile(file));
    return folder;
  }

  it.for(['../etcd', '/etcd', '.', '', 'file:///etcd', '3.6/../etcd', 'v3.6.1-branch'])(
    'cannot select the etcd "%s"',
    (etcd) => {
      const folder = save(forged({ etcd }));
      expect(() => replay(folder)).toThrow(/--etcd DIR/);
      expect(detcdHere('replay', folder)).toMatchObject({
        code: 2,
        err: expect.stringContaining('--etcd DIR'),
      });
    },
  );

  it('replays on a release, or on the checkout that the user names', () => {
    const { info } = forged({ etcd: 'v3.6.18' });
    expect(recordedRequest(info).etcd).toBe('v3.6.18');
    expect(() => recordedRequest(info, './mine')).toThrow(/Remove the flag/);
    const file = forged({ etcd: '../theirs' });
    expect(detcdHere('replay', save(file), '--etcd', './mine').err).toContain('etcd "./mine" is neither');
    expect(replayCommand('trace', file.info)).toContain('--etcd ../theirs');
  });

  it('cannot select a scenario file, even one next to it', () => {
    const folder = project({ 'planted.cjs': "require('fs').writeFileSync(__dirname + '/loot', '');" });
    const file = join(folder, 'planted.cjs');
    for (const each of [forged({ source: { file } }), forged({}, { scenario: file })])
      expect(detcdHere('replay', save(each, folder)).err).toContain('--scenario FILE');
    expect(existsSync(join(folder, 'loot'))).toBe(false);
    detcdHere('replay', folder, '--scenario', file);
    expect(existsSync(join(folder, 'loot'))).toBe(true);
  });

  it('cannot add to a printed command', () => {
    const { info } = forged({ bugs: ['$(b)'] }, { seed: '$(a)' });
    expect(reproduceCommand(info, {})).toMatch(/--seed '\$\(a\)'.* --bug '\$\(b\)'/);
  });
});

it('results cannot select a Go program, but a scenario can', { tags: 'slow' }, () => {
  const program = project({});
  // A build would throw, because the directory has no Go module.
  expect(currentBuildHash(program)).toBe('missing');
  expect(() => go(program).prepare?.({})).toThrow(UsageError);
  expect(() => currentBuildHash(program)).toThrow(UsageError);
});

it('a stored failure cannot add code to an exported test', () => {
  const steps: FaultStep[] = [
    { until: { machine: 'n1', kind: 'send', target: '/+attack()+/1', text: 'a\n/+attack()+/' } },
    { inject: { kind: 'clockDrift', member: 'n1', ppm: 'attack()' } },
  ];
  const script = nemesisScript(steps, {
    registry,
    programs: [],
    durationMs: 1,
    replicas: [],
    repeats: false,
  });
  const comment = ['\nattack()', '\u2028attack()'];
  const [attack, inject] = [vi.fn<() => void>(), vi.fn<() => void>()];
  runInNewContext(testCall([], { name: "'+attack()+'", comment, fields: [], script }), {
    attack,
    simTest: (_: string, test: { nemesis(given: object): Iterable<unknown> }) =>
      Array.from(test.nemesis({ untilBoundary: () => [], inject })),
  });
  expect(attack).not.toHaveBeenCalled();
  expect(inject).toHaveBeenCalledOnce();
});
