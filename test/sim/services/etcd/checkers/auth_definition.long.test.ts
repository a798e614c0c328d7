/**
 * Compares the auth checker with a brute-force reference that evaluates permissions key by key. The histories
 * have one user, two roles, and ranges over three keys.
 */
import { it } from 'vitest';
import { authModel } from '../../../../../sim/services/etcd/checkers/auth.ts';
import type { AuthOperation } from '../../../../../sim/services/etcd/checkers/history/etcd_history.ts';
import { searchByModel } from '../../../../../sim/checkers/linearizability/model_search.ts';
import { runs } from '../../../../support/runs.ts';
import { expectAgreement, type Sample, type RecordedCall } from '../../../checkers/objects/definition.ts';

type Access = 'READ' | 'WRITE' | 'READWRITE';

interface AuthAction {
  readonly verb: (typeof verbs)[number];
  readonly role: string;
  /** Two letters: the range's start and its exclusive end. */
  readonly range: string;
  readonly access: Access;
}

interface State {
  readonly isOn: boolean;
  readonly roles: readonly string[];
  /** The user's roles. */
  readonly own: readonly string[];
  readonly rights: readonly Omit<AuthAction, 'verb'>[];
}

const verbs = [
  'read',
  'delete',
  'swap',
  'allow',
  'forbid',
  'give',
  'take',
  'add',
  'drop',
  'on',
  'off',
] as const;
const keysIn = (range: string): string[] =>
  ['a', 'b', 'c'].filter((key) => key >= range.charAt(0) && key < range.charAt(1));

function responseOf(state: State, { verb, role, range, access }: AuthAction): readonly [string, State] {
  const { isOn, roles, own, rights } = state;
  const may = (what: Access): boolean =>
    !isOn ||
    keysIn(range).every((key) =>
      rights.some(
        (each) => own.includes(each.role) && each.access.includes(what) && keysIn(each.range).includes(key),
      ),
    );
  const unless = (
    isRefused: boolean,
    refusal: string,
    change: Partial<State> = {},
  ): readonly [string, State] => (isRefused ? [refusal, state] : ['done', { ...state, ...change }]);
  const without = (names: readonly string[]): string[] => names.filter((each) => each !== role);
  const others = rights.filter((each) => each.role !== role || each.range !== range);
  if (verb === 'on' || verb === 'off') return ['done', { ...state, isOn: verb === 'on' }];
  if (verb === 'read') return unless(!may('READ'), 'permissionDenied');
  if (verb === 'delete') return unless(!may('WRITE'), 'permissionDenied');
  if (verb === 'swap') return unless(!may('READ') || !may('WRITE'), 'permissionDenied');
  if (verb === 'add') return unless(roles.includes(role), 'roleAlreadyExist', { roles: [...roles, role] });
  if (verb === 'take') return unless(!own.includes(role), 'roleNotGranted', { own: without(own) });
  if (!roles.includes(role)) return ['roleNotFound', state];
  if (verb === 'give') return ['done', { ...state, own: [...own, role] }];
  if (verb === 'allow') return ['done', { ...state, rights: [...others, { role, range, access }] }];
  if (verb === 'forbid')
    return unless(others.length === rights.length, 'permissionNotGranted', { rights: others });
  const left = rights.filter((each) => each.role !== role);
  return ['done', { isOn, roles: without(roles), own: without(own), rights: left }];
}

const likely = [...verbs, 'read', 'read', 'delete', 'delete', 'swap', 'allow', 'allow', 'allow'] as const;
const first = { role: 'r', range: 'ac', access: 'READWRITE' } as const;
const sample: Sample<State, AuthAction, string> = {
  initial: { isOn: true, roles: ['r', 's'], own: ['r', 's'], rights: [first] },
  transitions: (state, action) => [responseOf(state, action)],
  inputs: (draw) => ({
    verb: likely[draw(likely.length)] as AuthAction['verb'],
    role: 'rs'.charAt(draw(2)),
    range: ['ab', 'ac', 'ad', 'bc', 'bd', 'cd'][draw(6)] as string,
    access: ['READ', 'WRITE', 'READWRITE'][draw(3)] as Access,
  }),
  corrupt: ({ output }, draw) => ({
    output: output === 'done' ? (draw(4) === 0 ? 'roleNotFound' : 'permissionDenied') : 'done',
  }),
};

/** The caller, the request kind and its fields. */
type Request = readonly [user: string, kind: string, fields: object];

function requestOf({ verb, role, range, access }: AuthAction): Request {
  const keys = { key: range.charAt(0), range_end: range.charAt(1) };
  const all: Record<AuthAction['verb'], Request> = {
    read: ['u', 'range', keys],
    delete: ['u', 'delete_range', keys],
    swap: [
      'u',
      'txn',
      {
        compare: [{ ...keys, target: 'VERSION', result: 'EQUAL', version: 0 }],
        success: [],
        failure: [{ kind: 'delete_range', delete_range: keys }],
      },
    ],
    allow: ['root', 'role_grant_permission', { name: role, perm: { permType: access, ...keys } }],
    forbid: ['root', 'role_revoke_permission', { role, ...keys }],
    give: ['root', 'user_grant_role', { user: 'u', role }],
    take: ['root', 'user_revoke_role', { name: 'u', role }],
    add: ['root', 'role_add', { name: role }],
    drop: ['root', 'role_delete', { role }],
    on: ['root', 'auth_enable', {}],
    off: ['root', 'auth_disable', {}],
  };
  return all[verb];
}

const preparations: readonly Request[] = [
  ['root', 'user_add', { name: 'root' }],
  ['root', 'user_grant_role', { user: 'root', role: 'root' }],
  ['root', 'user_add', { name: 'u' }],
  ...['r', 's'].flatMap((role) =>
    (['add', 'give'] as const).map((verb) => requestOf({ ...first, verb, role })),
  ),
  ...(['allow', 'on'] as const).map((verb) => requestOf({ ...first, verb })),
];

function operationOf(
  { input: [user, kind, fields], output, callNs, returnNs }: RecordedCall<Request, string>,
  id: number,
): AuthOperation {
  const outcome =
    output === undefined
      ? { status: 'unknown' }
      : { status: 'ok', output: output === 'done' ? { kind } : output };
  const input = { user, request: { kind, [kind]: fields } };
  return {
    id,
    process: id,
    input,
    outcome,
    callNs,
    callSequence: 0,
    returnNs,
    returnSequence: 1,
  } as unknown as AuthOperation;
}

it('the auth checker agrees with the definition on small histories', () => {
  let { initial } = authModel;
  for (const input of preparations) {
    const { input: request } = operationOf({ input, output: undefined, callNs: 0, returnNs: 0 }, 0);
    initial = authModel.step(initial, request, undefined) as typeof initial;
  }
  const check = searchByModel({ ...authModel, initial });
  expectAgreement(
    sample,
    (history) => {
      const operations = history.map((each, at) =>
        operationOf({ ...each, input: requestOf(each.input) }, at),
      );
      return check(operations, { stepsMax: 100_000 }).verdict === 'linearizable';
    },
    runs(200, 4000),
  );
});
