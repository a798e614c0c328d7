/**
 * The benchmark of idioms: a verdict must not depend on how a program or its test is spelled. Each bug must
 * fail in every spelling, and its twin must pass under the same fault. Fix a disagreement in detcd, never in
 * the program.
 */
import { describe, expect, it } from 'vitest';
import { httpStub, httpWorkload, nodeWorkload, none, run, type Scenario } from '../../../sim/api/library.ts';
import type { Nemesis } from '../../../sim/faults/nemesis.ts';
import type { Client } from '../../../sim/run/workload/clients.ts';
import type { Script } from '../../../sim/world/script.ts';
import { isThorough, sample } from '../../support/runs.ts';
import { hasGo } from '../../sim/runtimes/go/support.ts';
import { api, testdata } from './support.ts';

interface Bug {
  readonly name: string;
  /** The program in idioms/testdata. */
  readonly program: string;
  /** The properties of which one must be the first violation. */
  readonly violates: readonly string[];
  /** The fault that shows it (default: the store is down for a while). None if null. */
  readonly fault?: ((nemesis: Nemesis) => Script<unknown>) | null;
  /** The property that it needs, because it breaks none of the rules (default: none). */
  readonly check?: Scenario['check'];
  readonly paths?: readonly string[];
  readonly hosts?: readonly string[];
}

const unserved = ['workload/serves-again'];
const unanswered = [...unserved, 'http/no-hang'];
const crashed = ['process/no-failure'];
const down = [...crashed, 'process/keeps-running', 'service/ready'];

const kill = (machine: string, downMs: number) =>
  function* (nemesis: Nemesis): Script {
    nemesis.kill(machine);
    yield* nemesis.sleep(downMs);
    nemesis.restart(machine);
  };

const partitionFromStore = (machine: string) =>
  function* (nemesis: Nemesis): Script {
    nemesis.partition([machine], ['store']);
    yield* nemesis.sleep(1500);
    nemesis.heal();
  };

const bugs: readonly Bug[] = [
  { name: 'a breaker that never closes', program: 'breaker', violates: unserved },
  { name: 'a leaked slot of a pool', program: 'slot', violates: unserved },
  { name: 'a leaked lock', program: 'lock', violates: unanswered },
  { name: 'one wedged route', program: 'cachedError', violates: unserved, paths: ['/health', '/items'] },
  {
    name: 'one wedged replica',
    program: 'breaker',
    violates: unserved,
    hosts: ['api-1', 'api-2'],
    fault: partitionFromStore('api-2'),
  },
  { name: 'no reconnect', program: 'reconnect', violates: unserved },
  { name: 'a loop that ends silently', program: 'refresh', violates: unserved },
  { name: 'a null in an error path', program: 'errorPath', violates: crashed },
  {
    name: 'a null in a SIGTERM handler',
    program: 'sigterm',
    violates: crashed,
    fault: (nemesis) => nemesis.restartGracefully('api', 200),
  },
  {
    name: 'a corrupt state file, which the next start deletes',
    program: 'stateFile',
    violates: ['scenario/check'],
    fault: kill('api', 200),
    check: ({ exits }) => none(exits),
  },
  { name: 'a crash loop on a stale pid file', program: 'pidFile', violates: down, fault: kill('api', 200) },
  // Its twin is crash-only: it exits with an error, so that it is restarted.
  {
    name: 'a deposed leader that exits with 0',
    program: 'leader',
    violates: down,
    fault: partitionFromStore('api'),
  },
];

const spellings = (['script', 'nodeWorkload', 'httpWorkload'] as const).flatMap((workload) =>
  [true, false].flatMap((catchAll) => [false, true].map((ready) => ({ workload, catchAll, ready }))),
);
type Spelling = (typeof spellings)[number];

function workloadOf({ hosts = ['api'], paths = ['/items'] }: Bug, kind: Spelling['workload']) {
  const urls = hosts.flatMap((host) => paths.map((path) => `http://${host}${path}`));
  if (kind === 'httpWorkload') return httpWorkload('http://api:80', { paths });
  if (kind === 'nodeWorkload')
    return nodeWorkload(testdata('clients.mjs'), { env: { URLS: urls.join(' ') } });
  return function* (client: Client): Script {
    for (;;) {
      for (const url of urls) yield* client.fetch(url);
      yield* client.sleep(300);
    }
  };
}

/** Returns `passed`, `inconclusive` or the id of the first violation. */
function verdictOf(runtime: 'node' | 'go', bug: Bug, spelling: Spelling, isFixed: boolean): string {
  const { program, hosts, check, fault = kill('store', 1500) } = bug;
  const env = { BUG: program, FIXED: isFixed ? '1' : '', CATCH_ALL: spelling.catchAll ? '1' : '' };
  const { passed, violations } = run(
    {
      machines: {
        store: httpStub({}),
        api: api(runtime, { env, count: hosts?.length ?? 1, ...(spelling.ready && { ready: { port: 80 } }) }),
      },
      workload: workloadOf(bug, spelling.workload),
      clients: 1,
      ...(check && { check }),
      nemesis:
        fault === null
          ? { faults: [] }
          : function* (nemesis) {
              yield* nemesis.sleep(2000);
              yield* fault(nemesis);
            },
      durationMs: 4000,
      recoveryMs: 500,
      recoverWithinMs: 6000,
    },
    { seed: 1 },
  );
  return violations[0]?.id ?? (passed ? 'passed' : 'inconclusive');
}

// Compiling the Go program takes too long for the merge gate.
describe.each(isThorough && hasGo ? (['node', 'go'] as const) : (['node'] as const))('in %s', (runtime) => {
  it.for(sample(bugs, ({ program }) => ['cachedError', 'errorPath', 'leader'].includes(program)))(
    '$name fails in every spelling, and its twin passes',
    { tags: 'slow' },
    (bug) => {
      const disagreements = sample(spellings, 5).flatMap((spelling) =>
        [false, true].flatMap((isFixed) => {
          const verdict = verdictOf(runtime, bug, spelling, isFixed);
          if (isFixed ? verdict === 'passed' : bug.violates.includes(verdict)) return [];
          const { workload, catchAll, ready } = spelling;
          return `${isFixed ? 'twin' : 'bug'}, ${workload}${catchAll ? ', catch-all' : ''}${ready ? ', ready' : ''}: ${verdict}`;
        }),
      );
      expect.soft(disagreements).toEqual([]);
      // This shows that the fault reaches the code in which the twin differs.
      expect(verdictOf(runtime, { ...bug, fault: null }, spellings[0] as Spelling, false)).toBe('passed');
    },
  );
});
