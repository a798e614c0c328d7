/** `detcd compare` does not hide that a variant's runs lack a step of its script. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { detcdIn } from './run_here.ts';

const source = `import { etcd } from 'detcd';
import { steadyWrites } from 'detcd/etcd';
export default ({ refusedIn = 0 }) => ({
  machines: { etcd: etcd({ spares: 1 }) },
  durationMs: 3000,
  clients: 1,
  workload: steadyWrites({ intervalMs: 500 }),
  *nemesis(nemesis) {
    const leader = yield* nemesis.untilLeader();
    const isRefused = nemesis.random.below(2) < refusedIn;
    yield* nemesis.admin(...(isRefused ? ['removeMember', 'n4'] : ['moveLeader', nemesis.followers()[0]]), leader);
  },
});`;

it.for([
  ['some', 1, 0, /did not happen in [1-5] of 6 runs of refusedIn=1\./],
  ['all', 2, 3, /never succeeded/],
] as const)(
  'names once a step that etcd refuses in %s runs',
  { tags: 'slow' },
  ([, refusedIn, exitCode, text]) => {
    const folder = mkdtempSync(join(tmpdir(), 'detcd-refusals-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    writeFileSync(join(folder, 'refused.mjs'), source);
    const line = `compare ./refused.mjs --vary refusedIn=0,${refusedIn} --seeds 6 --jobs 1`;
    const { code, out } = detcdIn(folder, ...line.split(' '));
    expect(code, out).toBe(exitCode);
    expect(out.match(/removeMember\(n4\).*/g)).toEqual([expect.stringMatching(text)]);
  },
);
