import { expect, it } from 'vitest';
import { savedProject } from './saved_project.ts';

/** Declares the tests that both implementations of etcd must pass. */
export function testEtcdQueries(...flags: string[]) {
  const project = savedProject(
    {
      'scenario.mjs': `import { etcd } from 'detcd';
        export default {
          machines: { etcd: etcd({ members: 3 }) }, clients: 1, durationMs: 7000,
          *nemesis(nemesis) { yield* nemesis.sleep(6000 - nemesis.nowNs / 1e6); nemesis.kill(2); },
          *workload(client) {
            yield* client.sleep(4000 - (yield* client.etcd.now()) / 1e6);
            yield* client.put('a1', 'old');
            yield* client.put('b', 'other');
            yield* client.sleep(1000);
            yield* client.put('a1', 'new');
          },
        };`,
    },
    ...flags,
  );
  it('reads the keys at a moment, unless the member is down', () => {
    expect(project.answer('query n2 --at 4.8s', 'get a --prefix').result).toMatchObject([{ value: 'old' }]);
    expect(project.answer('query etcd --at 6.5s get a1')).toMatchObject({
      result: [{ value: 'new' }],
      down: ['n2'],
    });
    expect(project.problem('query n2 --at 6.5s get a1')).toContain('n2 is down');
  });
  return project;
}
