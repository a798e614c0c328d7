/**
 * A lease by its definition: each operation happens at some moment between its call and its answer. The lease lasts at least for its time to live from
 * the call of each grant or renewal, and once gone it stays gone. All moments and all orders are tried. Times are whole seconds.
 */
import { isDeepStrictEqual } from 'node:util';
import { it } from 'vitest';
import { nsPerSecond } from '../../../core/limits.ts';
import { checkEtcd } from '../../../sim/services/etcd/checkers/etcd_checks.ts';
import { runs } from '../../runs.ts';
import type { Draw } from '../linearizability/histories.ts';
import { expectSame, upTo } from '../objects/definition.ts';
import { type EtcdOperation, type EtcdRequest, type EtcdResponse, historyOf } from '../plain_history.ts';

const [lease, ttl] = ['7', 4];

interface World {
  /** When its last grant or renewal was called; null: it is not there. */
  readonly held: number | null;
  readonly hasKey: boolean;
  readonly revision: number;
}

const requests = {
  grant: { kind: 'leaseGrant', lease, ttl },
  renew: { kind: 'leaseKeepAlive', lease },
  revoke: { kind: 'leaseRevoke', lease },
  put: { kind: 'put', key: 'k', value: 'v', lease },
  get: { kind: 'range', key: 'k' },
} as const satisfies Record<string, EtcdRequest>;

interface Told {
  readonly verb: keyof typeof requests;
  /** Null: nobody heard. */
  readonly answer: EtcdResponse | null;
  readonly from: number;
  readonly to: number;
}

const empty: World = { held: null, hasKey: false, revision: 1 };
const ended = ({ hasKey, revision }: World): World => ({ ...empty, revision: revision + Number(hasKey) });

function answerOf(world: World, verb: Told['verb'], from: number): readonly [EtcdResponse, World] {
  const { held, hasKey, revision } = world;
  if (verb === 'grant')
    return [
      { kind: 'leaseGrant', lease, ttl, revision },
      { ...world, held: from },
    ];
  if (verb === 'get')
    return [{ kind: 'range', revision, kvs: hasKey ? [{ key: 'k', value: 'v', lease }] : [] }, world];
  if (verb === 'renew')
    return held === null
      ? [{ kind: 'leaseKeepAlive', ttl: 0 }, world]
      : [
          { kind: 'leaseKeepAlive', ttl },
          { ...world, held: Math.max(held, from) },
        ];
  if (held === null) return [{ kind: 'error', error: 'leaseNotFound' }, world];
  if (verb === 'revoke') return [{ kind: 'leaseRevoke', revision: ended(world).revision }, ended(world)];
  return [
    { kind: 'put', revision: revision + 1 },
    { held, hasKey: true, revision: revision + 1 },
  ];
}

/** What can have become of the world by now. */
function aged(world: World, now: number): World[] {
  const age = now - (world.held ?? now);
  return age < ttl ? [world] : [world, ended(world)];
}

function canBe(left: readonly Told[], before: World, since: number): boolean {
  const due = Math.min(...left.map(({ answer, to }) => (answer === null ? Infinity : to)));
  return (
    due === Infinity ||
    left.some((told, at) =>
      upTo(due + 1)
        .slice(Math.max(since, told.from))
        .some((now) =>
          aged(before, now).some((world) => {
            const [answer, next] = answerOf(world, told.verb, told.from);
            return (
              isDeepStrictEqual(answer, told.answer ?? answer) && canBe(left.toSpliced(at, 1), next, now)
            );
          }),
        ),
    )
  );
}

/** In every second history the lease goes when it likes, or comes back. */
function smallHistory(draw: Draw): Told[] {
  const verbs = ['renew', 'renew', 'put', 'put', 'get', 'get', 'revoke'] as const;
  const [count, spread] = [2 + draw(5), 1 + draw(3)];
  const lied = draw(2) === 0 ? 1 + draw(count - 1) : -1;
  let [world, now] = [empty, 2];
  return upTo(count).map((at) => {
    const verb = at === 0 ? 'grant' : (verbs[draw(verbs.length)] as Told['verb']);
    now += draw(4);
    const possible = aged(world, now);
    const honest = possible[draw(possible.length)] as World;
    const other = honest.held === null ? { ...world, held: now } : ended(world);
    const [answer, next] = answerOf(at === lied ? other : honest, verb, now);
    const isLost = at > 0 && draw(8) === 0;
    if (!isLost || draw(2) === 0) world = next;
    return { verb, answer: isLost ? null : answer, from: now - draw(spread), to: now + draw(spread) };
  });
}

function operationOf({ verb, answer, from, to }: Told, id: number): EtcdOperation {
  const times = {
    callNs: from * nsPerSecond,
    callSequence: 0,
    returnNs: to * nsPerSecond,
    returnSequence: 1,
  };
  const outcome =
    answer === null ? ({ status: 'unknown' } as const) : ({ status: 'ok', output: answer } as const);
  return { id, process: id, input: requests[verb], ...times, outcome };
}

it('small histories of a lease are judged as the definition says', () => {
  expectSame(runs(200, 4000), (draw) => {
    const history = smallHistory(draw);
    const operations = history.map(operationOf);
    const { checks } = checkEtcd(historyOf({ operations, watches: [] }), { stepsMax: 100_000 });
    return [history, canBe(history, empty, 0), checks.every(({ status }) => status === 'passed')];
  });
});
