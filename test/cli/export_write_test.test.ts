import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it, vi } from 'vitest';
import { exportTest } from '../../cli/export_test/write_test.ts';
import { StepPlayer } from '../../sim/search/stored/step_player.ts';
import { packageUnderTest } from '../tidy/sources.ts';

const folder = mkdtempSync(join(tmpdir(), 'detcd-export-'));
afterAll(() => {
  vi.restoreAllMocks();
  rmSync(folder, { recursive: true });
});

it('replays the steps of a failing run once', { tags: 'slow' }, async () => {
  mkdirSync(join(folder, 'node_modules'));
  symlinkSync(packageUnderTest, join(folder, 'node_modules/detcd'), 'junction');
  const [scenario, out] = [join(folder, 'pause.mjs'), join(folder, 'pause.test.mjs')];
  writeFileSync(
    scenario,
    `import { httpStub } from 'detcd';
export default {
  name: 'pause',
  machines: { api: httpStub({}) },
  clients: 1,
  durationMs: 1500,
  *workload(client) {
    for (;;) {
      yield* client.fetch('http://api/');
      yield* client.sleep(50);
    }
  },
  *nemesis(nemesis) {
    yield* nemesis.sleep(300);
    nemesis.pause('api');
    yield* nemesis.sleep(800);
    nemesis.resume('api');
  },
  check: ({ measure }) => measure({ kind: 'read' }).longestOutageMs < 500,
};`,
  );
  const play = vi.spyOn(StepPlayer.prototype, 'start');
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  const code = await exportTest(scenario, { out });
  const printed = write.mock.calls.join('');
  write.mockRestore();

  expect(code).toBe(0);
  expect(printed).toContain('The new test fails as expected');
  expect(readFileSync(out, 'utf8')).toContain('nemesis.pause(');
  expect(play).toHaveBeenCalledOnce();
});
