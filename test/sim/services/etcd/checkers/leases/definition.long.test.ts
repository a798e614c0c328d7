/**
 * A brute-force reference for one lease. Each operation takes effect between its call and its response. The
 * lease lasts at least its TTL from the call of each grant or renewal, and stays gone once it ends. All
 * instants and orders are tried, in whole seconds.
 */
import { isDeepStrictEqual } from 'node:util';
import { it } from 'vitest';
import { nsPerSecond } from '../../../../../../core/limits.ts';
import { checkEtcd } from '../../../../../../sim/services/etcd/checkers/etcd_checks.ts';
import { runs } from '../../../../../support/runs.ts';
import type { Draw } from '../../../../checkers/linearizability/histories.ts';
import { expectSame, upTo } from '../../../../checkers/objects/definition.ts';
import { type EtcdOperation, type EtcdRequest, type EtcdResponse, historyOf } from '../plain_history.ts';

const [lease, ttl] = ['7', 4];

interface LeaseState {
  /** When the lease's last grant or renewal was called. Null if the lease does not exist. */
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

interface LeaseCall {
  readonly verb: keyof typeof requests;
  /** Null if no response arrived. */
  readonly response: EtcdResponse | null;
  readonly from: number;
  readonly to: number;
}

const empty: LeaseState = { held: null, hasKey: false, revision: 1 };
const ended = ({ hasKey, revision }: LeaseState): LeaseState => ({
  ...empty,
  revision: revision + Number(hasKey),
});

function responseOf(
  state: LeaseState,
  verb: LeaseCall['verb'],
  from: number,
): readonly [EtcdResponse, LeaseState] {
  const { held, hasKey, revision } = state;
  if (verb === 'grant')
    return [
      { kind: 'leaseGrant', lease, ttl, revision },
      { ...state, held: from },
    ];
  if (verb === 'get')
    return [{ kind: 'range', revision, kvs: hasKey ? [{ key: 'k', value: 'v', lease }] : [] }, state];
  if (verb === 'renew')
    return held === null
      ? [{ kind: 'leaseKeepAlive', ttl: 0 }, state]
      : [
          { kind: 'leaseKeepAlive', ttl },
          { ...state, held: Math.max(held, from) },
        ];
  if (held === null) return [{ kind: 'error', error: 'leaseNotFound' }, state];
  if (verb === 'revoke') return [{ kind: 'leaseRevoke', revision: ended(state).revision }, ended(state)];
  return [
    { kind: 'put', revision: revision + 1 },
    { held, hasKey: true, revision: revision + 1 },
  ];
}

/** The possible states at time `now`, with and without expiry. */
function aged(state: LeaseState, now: number): LeaseState[] {
  const age = now - (state.held ?? now);
  return age < ttl ? [state] : [state, ended(state)];
}

function canBe(left: readonly LeaseCall[], before: LeaseState, since: number): boolean {
  const due = Math.min(...left.map(({ response, to }) => (response === null ? Infinity : to)));
  return (
    due === Infinity ||
    left.some((calls, at) =>
      upTo(due + 1)
        .slice(Math.max(since, calls.from))
        .some((now) =>
          aged(before, now).some((state) => {
            const [response, next] = responseOf(state, calls.verb, calls.from);
            return (
              isDeepStrictEqual(response, calls.response ?? response) &&
              canBe(left.toSpliced(at, 1), next, now)
            );
          }),
        ),
    )
  );
}

/**
 * Generates a small random history of one lease. In half of the histories, the lease expires early or
 * reappears after it has ended.
 */
function smallHistory(draw: Draw): LeaseCall[] {
  const verbs = ['renew', 'renew', 'put', 'put', 'get', 'get', 'revoke'] as const;
  const [count, spread] = [2 + draw(5), 1 + draw(3)];
  const mutated = draw(2) === 0 ? 1 + draw(count - 1) : -1;
  let [state, now] = [empty, 2];
  return upTo(count).map((at) => {
    const verb = at === 0 ? 'grant' : (verbs[draw(verbs.length)] as LeaseCall['verb']);
    now += draw(4);
    const possible = aged(state, now);
    const honest = possible[draw(possible.length)] as LeaseState;
    const other = honest.held === null ? { ...state, held: now } : ended(state);
    const [response, next] = responseOf(at === mutated ? other : honest, verb, now);
    const isLost = at > 0 && draw(8) === 0;
    if (!isLost || draw(2) === 0) state = next;
    return { verb, response: isLost ? null : response, from: now - draw(spread), to: now + draw(spread) };
  });
}

function operationOf({ verb, response, from, to }: LeaseCall, id: number): EtcdOperation {
  const times = {
    callNs: from * nsPerSecond,
    callSequence: 0,
    returnNs: to * nsPerSecond,
    returnSequence: 1,
  };
  const outcome =
    response === null ? ({ status: 'unknown' } as const) : ({ status: 'ok', output: response } as const);
  return { id, process: id, input: requests[verb], ...times, outcome };
}

it('the lease checks agree with the definition on small histories', () => {
  expectSame(runs(200, 4000), (draw) => {
    const history = smallHistory(draw);
    const operations = history.map(operationOf);
    const { checks } = checkEtcd(historyOf({ operations, watches: [] }), { stepsMax: 100_000 });
    return [history, canBe(history, empty, 0), checks.every(({ status }) => status === 'passed')];
  });
});
