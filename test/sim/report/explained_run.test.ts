import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { scenarioRequest } from '../../../cli/shared/run_selection.ts';
import type { Capture } from '../../../sim/explain/action.ts';
import { withDetail } from '../../../sim/explain/explain.ts';
import { readRunFile } from '../../../sim/files/run_files.ts';
import { messagesOf } from '../../../sim/explain/messages.ts';
import { Replays } from '../../../sim/search/replays.ts';
import { detcdHere } from '../../cli/run_here.ts';
import { project } from '../runtimes/node/project.ts';

it('a passing run of etcd has the detail of a replay, without needing one', { tags: 'slow' }, () => {
  onTestFinished(() => void Reflect.deleteProperty(process, 'simulations'));
  const folder = project({
    'a.mjs': `// The default system is etcd.
      export default { clients: 2, durationMs: 3000,
        *setup() { process.simulations = (process.simulations ?? 0) + 1; },
        *workload(client) { for (;;) { yield* client.put('a', '1'); yield* client.sleep(50); } },
        *nemesis(nemesis) { yield* nemesis.untilLeader(); nemesis.crash(nemesis.leader()); } }`,
  });
  const [path, out] = [join(folder, 'a.mjs'), join(folder, 'out')];
  expect(detcdHere('run', path, '--out', out).code).toBe(0);
  // The second simulation checks determinism.
  expect(Reflect.get(process, 'simulations')).toBe(2);

  const [saved, request] = [readRunFile(out), scenarioRequest(path, {})];
  expect(Object.keys(saved.info.detail?.events ?? {}).length).toBeGreaterThan(5);
  const { detail, ...info } = saved.info;
  expect(detail).toEqual(withDetail(request, { ...saved, info }, undefined).info.detail);

  // The detail covers only the first calls, so the later ones need not be read.
  const { file } = new Replays(request, saved).record(saved);
  const capture = { ...file, recorder: file?.world.recorder } as Capture;
  const [first, all] = [messagesOf(capture, 5), messagesOf(capture)];
  expect(first.filter(({ kind, atNs }) => kind === 'message' && atNs > 0)).toHaveLength(5);
  expect(first).toEqual(all.slice(0, first.length));
});
