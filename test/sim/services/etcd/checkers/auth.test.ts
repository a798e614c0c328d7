/**
 * The auth model accepts the responses of a real auth store, and rejects a history with one wrong response.
 */
import { expect, it } from 'vitest';
import { type ErrorName, errorNames, errors } from '../../../../../core/api/errors.ts';
import { isAuthRequest, type SuccessResponse } from '../../../../../core/api/rpcs.ts';
import { fromText } from '../../../../../core/base/bytes.ts';
import { applyAuthRequest, checkAuth as refusalOf } from '../../../../../core/server/apply_auth.ts';
import { authKinds } from '../../../../../scenarios/workloads/any_calls.ts';
import { authModel, checkAuth } from '../../../../../sim/services/etcd/checkers/auth.ts';
import type {
  AuthInput,
  AuthOperation,
  AuthOutput,
} from '../../../../../sim/services/etcd/checkers/history/etcd_history.ts';
import { searchByModel } from '../../../../../sim/checkers/linearizability/model_search.ts';
import { anyClientRequest } from '../../../../../sim/services/etcd/workload/any_request.ts';
import { RandomStream } from '../../../../../sim/world/random.ts';
import { runs } from '../../../../support/runs.ts';
import { AuthBench } from '../../../../core/store/auth/support.ts';
import { changed, describeSensitivity, type Mutant } from '../../../checkers/mutants.ts';

type AuthHistory = readonly AuthOperation[];

/** Records sequential requests against a store with auth enabled. */
function realHistory(size: number, seed: number): AuthHistory {
  const random = new RandomStream(`auth/${seed}`);
  const { auth } = new AuthBench();
  const history: AuthOperation[] = [];
  const send = (name: string | null, request: AuthInput['request']): void => {
    const user = name === null ? null : fromText(name);
    const info = user === null ? null : { username: user, revision: auth.revision };
    const at = history.length;
    const output = refusalOf(auth, info, request, () => []) ?? responseTo(request);
    const [callSequence, returnSequence] = [2 * at, 2 * at + 1];
    const times = { callNs: callSequence, callSequence, returnNs: returnSequence, returnSequence };
    history.push({
      id: at,
      process: 1,
      input: { user, request },
      outcome: { status: 'ok', output },
      ...times,
    });
  };
  const responseTo = (request: AuthInput['request']): AuthOutput => {
    if (!isAuthRequest(request)) return { kind: request.kind } as SuccessResponse;
    const response = applyAuthRequest(auth, request, 1);
    if (response.kind !== 'error') return response;
    return errorNames.find((name) => errors[name].message === response.message) as ErrorName;
  };
  const [root, password] = [fromText('root'), fromText('secret')];
  send(null, { kind: 'user_add', user_add: { name: root, password, hashedPassword: fromText('') } });
  send(null, { kind: 'user_grant_role', user_grant_role: { user: root, role: root } });
  send(null, { kind: 'auth_enable', auth_enable: {} });
  for (let n = 0; n < 20 * size; n++) {
    const isChange = random.chance(1, 2);
    const kinds = isChange ? authKinds : (['put', 'range', 'delete_range', 'txn'] as const);
    const user = isChange ? 'root' : random.pick(['u1', 'u2', null]);
    send(user, anyClientRequest(random, { kinds }) as AuthInput['request']);
  }
  return history;
}

/** Replaces the response `from` with `to` in one of a user's requests. */
function instead(from: AuthOutput | 'done', to: AuthOutput): Mutant<AuthHistory> {
  return (history, pick) => {
    const places = [...history.keys()].filter((at) => {
      const { input, outcome } = history[at] as AuthOperation;
      const output = outcome.status === 'ok' ? outcome.output : null;
      const isPlain = input.request.kind === 'range' && (input.request.range.range_end ?? '') === '';
      return (
        isPlain && input.user !== null && (output === from || (from === 'done' && typeof output !== 'string'))
      );
    });
    const at = places[pick % places.length];
    if (at === undefined) return null;
    return changed(history, at, (each) => ({ ...each, outcome: { status: 'ok', output: to } }));
  };
}

const isInOrder = searchByModel(authModel);
const stepsMax = 10_000;

describeSensitivity('users, roles and permissions', {
  numRuns: runs(3, 500),
  sizes: [2, 4],
  truth: realHistory,
  check: (history) =>
    isInOrder(history, { stepsMax }).verdict === 'linearizable' ? [] : (['broken'] as const),
  mutants: {
    broken: [
      instead('done', 'permissionDenied'),
      instead('permissionDenied', { kind: 'range' } as SuccessResponse),
      (history, pick) => {
        const at = history.findIndex(
          ({ input, outcome }, place) =>
            place > pick % history.length &&
            input.request.kind === 'user_get' &&
            outcome.status === 'ok' &&
            typeof outcome.output !== 'string',
        );
        if (at < 0) return null;
        const output = {
          kind: 'user_get',
          user_get: { roles: [fromText('nobody')] },
        } as unknown as SuccessResponse;
        return changed(history, at, (each) => ({ ...each, outcome: { status: 'ok', output } }));
      },
    ],
  },
});

it('blames the wrong response in a long history, not the last one', { tags: 'long' }, () => {
  const [model] = realHistory(0, 1) as [AuthOperation];
  const input = { user: null, request: { kind: 'put', put: { key: fromText('a') } } } as const;
  const history = Array.from({ length: 9000 }, (_, id): AuthOperation => {
    const times = { callNs: 2 * id, callSequence: 2 * id, returnNs: 2 * id + 1, returnSequence: 2 * id + 1 };
    const output = id === 8900 ? 'permissionDenied' : ({ kind: 'put' } as SuccessResponse);
    return { ...model, ...times, id, input, outcome: { status: 'ok', output } };
  });
  expect(checkAuth(history, undefined).violations[0]?.operations[0]).toBe(8900);
});

it("accepts the permissions that upstream reports for root, and no other role's", () => {
  const base = realHistory(0, 1);
  const perm = [{ permType: 'READWRITE', key: fromText(''), range_end: fromText('\0') }];
  const verdictFor = (name: string): string => {
    const [role, user] = [fromText(name), fromText('root')];
    const more = [
      [{ kind: 'role_add', role_add: { name: role } }, { kind: 'role_add' }],
      [
        { kind: 'role_get', role_get: { role } },
        { kind: 'role_get', role_get: { perm } },
      ],
    ].map(([request, output], i) => {
      const id = base.length + i;
      const times = {
        callNs: 2 * id,
        callSequence: 2 * id,
        returnNs: 2 * id + 1,
        returnSequence: 2 * id + 1,
      };
      return { id, process: 1, ...times, input: { user, request }, outcome: { status: 'ok', output } };
    });
    return isInOrder([...base, ...(more as unknown as AuthHistory)], { stepsMax }).verdict;
  };
  expect(['root', 'other'].map((name) => verdictFor(name) === 'linearizable')).toEqual([true, false]);
});

it('lets any caller ask whether auth is enabled, as 3.7 does, and checks the response', () => {
  const base = realHistory(0, 1);
  const isAccepted = (output: unknown): boolean => {
    const times = { callNs: 10, callSequence: 10, returnNs: 11, returnSequence: 11 };
    const input = { user: fromText('u1'), request: { kind: 'auth_status', auth_status: {} } };
    const last = { id: base.length, process: 1, ...times, input, outcome: { status: 'ok', output } };
    return isInOrder([...base, last as AuthOperation], { stepsMax }).verdict === 'linearizable';
  };
  const statuses = [true, false].map((enabled) => ({ kind: 'auth_status', auth_status: { enabled } }));
  expect([...statuses, 'permissionDenied'].map(isAccepted)).toEqual([true, false, true]);
});

it('accepts "user name not found" for a caller only if that user does not exist', () => {
  const base = realHistory(0, 1);
  const verdictFor = (name: string): string => {
    const id = base.length;
    const times = { callNs: 2 * id, callSequence: 2 * id, returnNs: 2 * id + 1, returnSequence: 2 * id + 1 };
    const input = { user: fromText(name), request: { kind: 'role_list', role_list: {} } };
    const last = { ...base[0], ...times, id, input, outcome: { status: 'ok', output: 'userNotFound' } };
    return isInOrder([...base, last as AuthOperation], { stepsMax }).verdict;
  };
  expect([verdictFor('deleted') === 'linearizable', verdictFor('root') === 'linearizable']).toEqual([
    true,
    false,
  ]);
});
