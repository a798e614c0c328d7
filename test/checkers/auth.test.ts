/** The model of users and roles agrees with what a member's store does, and notices one answer that is not that store's. */
import { expect, it } from 'vitest';
import { type ErrorName, errorNames, errors } from '../../core/api/errors.ts';
import { isAuthRequest, type SuccessResponse } from '../../core/api/rpcs.ts';
import { fromText } from '../../core/base/bytes.ts';
import { applyAuthRequest, checkAuth as refusalOf } from '../../core/server/apply_auth.ts';
import { authKinds } from '../../scenarios/workloads/any_calls.ts';
import { authModel, checkAuth } from '../../sim/services/etcd/checkers/auth.ts';
import type {
  AuthInput,
  AuthOperation,
  AuthOutput,
} from '../../sim/services/etcd/checkers/history/etcd_history.ts';
import { judgeByModel } from '../../sim/checkers/linearizability/wing_gong_lowe.ts';
import { anyClientRequest } from '../../sim/services/etcd/any_request.ts';
import { RandomStream } from '../../sim/world/random.ts';
import { runs } from '../runs.ts';
import { AuthBench } from '../store/auth/support.ts';
import { changed, describeSensitivity, type Mutant } from './mutants.ts';

type Told = readonly AuthOperation[];

/** What a store with auth on answers, one request after the other. */
function told(size: number, seed: number): Told {
  const random = new RandomStream(`auth/${seed}`);
  const { auth } = new AuthBench();
  const history: AuthOperation[] = [];
  const ask = (name: string | null, request: AuthInput['request']): void => {
    const user = name === null ? null : fromText(name);
    const info = user === null ? null : { username: user, revision: auth.revision };
    const at = history.length;
    const output = refusalOf(auth, info, request, () => []) ?? answerTo(request);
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
  const answerTo = (request: AuthInput['request']): AuthOutput => {
    if (!isAuthRequest(request)) return { kind: request.kind } as SuccessResponse;
    const response = applyAuthRequest(auth, request, 1);
    if (response.kind !== 'error') return response;
    return errorNames.find((name) => errors[name].message === response.message) as ErrorName;
  };
  const [root, password] = [fromText('root'), fromText('secret')];
  ask(null, { kind: 'user_add', user_add: { name: root, password, hashedPassword: fromText('') } });
  ask(null, { kind: 'user_grant_role', user_grant_role: { user: root, role: root } });
  ask(null, { kind: 'auth_enable', auth_enable: {} });
  for (let n = 0; n < 20 * size; n++) {
    const isChange = random.chance(1, 2);
    const kinds = isChange ? authKinds : (['put', 'range', 'delete_range', 'txn'] as const);
    const user = isChange ? 'root' : random.pick(['u1', 'u2', null]);
    ask(user, anyClientRequest(random, { kinds }) as AuthInput['request']);
  }
  return history;
}

/** Another answer to some request of a user, if he was answered that. */
function instead(from: AuthOutput | 'done', to: AuthOutput): Mutant<Told> {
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

const isInOrder = judgeByModel(authModel);
const stepsMax = 10_000;

describeSensitivity('users, roles and what they allow', {
  numRuns: runs(3, 500),
  sizes: [2, 4],
  truth: told,
  judge: (history) =>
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

it('names the wrong answer of a long history, not its last one', () => {
  const [model] = told(0, 1) as [AuthOperation];
  const input = { user: null, request: { kind: 'put', put: { key: fromText('a') } } } as const;
  const history = Array.from({ length: 9000 }, (_, id): AuthOperation => {
    const times = { callNs: 2 * id, callSequence: 2 * id, returnNs: 2 * id + 1, returnSequence: 2 * id + 1 };
    const output = id === 8900 ? 'permissionDenied' : ({ kind: 'put' } as SuccessResponse);
    return { ...model, ...times, id, input, outcome: { status: 'ok', output } };
  });
  expect(checkAuth(history, undefined).violations[0]?.operations[0]).toBe(8900);
});
