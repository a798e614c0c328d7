/**
 * Checks cluster membership (etcd: Cluster API). Membership changes and member lists are linearizable, a
 * removed member never returns, and all members end with the same list.
 *
 *     client 1   member remove(3) |---|
 *     client 2                            member list() = [1, 2, 3] |---|      <- violation, unless stale
 */
import { compareStrings } from '../../../../../core/base/bytes.ts';
import type { Fields } from '../../../../checkers/history/file_reading.ts';
import type { Operation, OperationOutcome } from '../../../../checkers/history/operation.ts';
import {
  type CheckOptions,
  checkAgainstModel,
  type LinearizabilityReport,
  undecided,
} from '../../../../checkers/linearizability/check.ts';
import { impossible, type Model } from '../../../../checkers/linearizability/model.ts';
import {
  reportFromSearch,
  ofType,
  onlyTypes,
  type RecipeForm,
  statusOf,
  texts,
  timesOf,
} from '../../../../checkers/objects/recipe_form.ts';
import { msg } from '../../../../base/message.ts';
import { counted } from '../../../../checkers/history/messages.ts';

const membershipGuarantee = {
  id: 'membership/linearizability',
  guarantee:
    'Membership changes and member lists fit one order; a removed member never returns, and all members end with the same list (etcd: Cluster API).',
} as const;

/** One member's view of the membership at the end of the run. */
interface LastView {
  readonly member: string;
  readonly members: readonly MemberView[];
}

export interface MembershipHistory {
  /** The initial members. */
  readonly first: readonly MemberView[];
  readonly operations: readonly MembershipOperation[];
  readonly last: readonly LastView[];
}

export function checkMembership(
  { first, operations, last }: MembershipHistory,
  options: CheckOptions,
): LinearizabilityReport {
  const relevant = operations
    .filter(
      ({ input, outcome }) =>
        outcome.status === 'ok' || (outcome.status === 'unknown' && input.kind !== 'list'),
    )
    // A stale list may be linearized at any time before its response.
    .map((each, at) => (each.input.stale === true ? { ...each, callNs: -1, callSequence: at } : each));
  const report = checkAgainstModel([...relevant, ...finalLists(last, relevant)], membershipModel(first), {
    ...options,
    guarantee: membershipGuarantee,
  });
  const isNameless = relevant.some(
    ({ input, outcome }) => input.kind === 'add' && outcome.status === 'unknown',
  );
  if (report.verdict === 'violation' && isNameless)
    return undecided(
      report,
      msg('recipe/unknown-member-id', 'an add without a response left its member id unknown'),
    );
  const detail = counted(relevant.length, 'operation');
  return { ...report, checks: report.checks.map((check) => ({ ...check, detail })) };
}

/**
 * Converts each member's final member list to a `list` operation that starts after all other operations have
 * ended.
 */
function finalLists(
  last: readonly LastView[],
  operations: readonly MembershipOperation[],
): MembershipOperation[] {
  let endNs = 0;
  let id = 0;
  for (const operation of operations) {
    endNs = Math.max(endNs, operation.callNs, operation.returnNs ?? 0);
    id = Math.max(id, operation.id);
  }
  return last.map(({ member, members }, at) => ({
    id: id + 1 + at,
    process: -1 - at,
    client: member,
    input: { kind: 'list' },
    callNs: endNs + 1,
    callSequence: at,
    returnNs: endNs + 2,
    returnSequence: at,
    outcome: { status: 'ok', output: { error: null, members } },
  }));
}

export interface MemberView {
  /** The member id as decimal or hexadecimal text, because a 64-bit id does not fit in a number. */
  readonly id: string;
  readonly learner: boolean;
  readonly peerUrls?: readonly string[];
}

const membershipKinds = ['list', 'add', 'remove', 'promote', 'update'] as const;

interface MembershipRequest {
  readonly kind: (typeof membershipKinds)[number];
  /** The target of a remove, promote or update. */
  readonly id?: string;
  /** For an add: the new member starts as a non-voting learner. */
  readonly learner?: boolean;
  /** The member's peer URLs. Used by add and update requests. */
  readonly peerUrls?: readonly string[];
  /** For a list: the response may reflect any earlier state. */
  readonly stale?: boolean;
}

export type MembershipResponse =
  /** The cluster rejected the request and changed nothing. */
  | { readonly error: 'notFound' | 'notLearner' | 'exists' }
  /** The members right after the operation, or null if the response omits them. */
  | { readonly error: null; readonly members: readonly MemberView[] | null; readonly id?: string };

export type MembershipOperation = Operation<MembershipRequest, MembershipResponse>;

interface Member {
  readonly learner: boolean;
  readonly peerUrls: string | null;
}

interface MembershipState {
  readonly members: ReadonlyMap<string, Member>;
  /** The ids of removed members, which are never reused. */
  readonly removed: ReadonlySet<string>;
}

type SuccessfulResponse = Extract<MembershipResponse, { readonly error: null }>;

/** The prefix of the placeholder id for a member whose add got no response. */
const nameless = '?';

/** Models the cluster membership, starting from the members `first`. */
function membershipModel(
  first: readonly MemberView[],
): Model<MembershipState, MembershipRequest, MembershipResponse> {
  return {
    part: () => 'the membership',
    initial: { members: new Map(first.map((view) => [view.id, memberOf(view)])), removed: new Set() },
    step,
    key: ({ members, removed }) => JSON.stringify([rows(members), [...removed].sort(compareStrings)]),
    writes: ({ kind }, response) => kind !== 'list' && (response === undefined || response.error === null),
    describe: (request, response) => describeInput(request) + describeOutput(response),
    describeState: ({ members }) =>
      msg('state/members', 'the members are {members}', {
        members: rows(members)
          .map(([id, learner]) => (learner ? `${id} (learner)` : id))
          .join(', '),
      }),
  };
}

function step(
  state: MembershipState,
  request: MembershipRequest,
  response: MembershipResponse | undefined,
): MembershipState | typeof impossible {
  const changed = effect(state, request, response);
  if (typeof changed === 'string') {
    // The model rejects this request, so the state is unchanged and the response must report the same error.
    // A rejected request without a response needs no step, because the linearizability check may omit it.
    return response?.error === changed ? state : impossible;
  }
  if (response === undefined) return changed;
  if (response.error !== null) return impossible;
  return matchResponse(changed, response);
}

function effect(
  { members, removed }: MembershipState,
  { kind, id = '', learner = false, peerUrls }: MembershipRequest,
  response: MembershipResponse | undefined,
): MembershipState | 'notFound' | 'notLearner' | 'exists' {
  if (kind === 'list') return { members, removed };
  const urls = peerUrls === undefined ? null : urlsText(peerUrls);
  if (kind === 'add') {
    const newId = response?.error === null ? response.id : undefined;
    const added = newId ?? `${nameless}${members.size}`;
    const taken = urls !== null && [...members.values()].some((member) => member.peerUrls === urls);
    if (members.has(added) || removed.has(added) || taken) return 'exists';
    return { members: new Map(members).set(added, { learner, peerUrls: urls }), removed };
  }
  const member = members.get(id);
  if (member === undefined) return 'notFound';
  const next = new Map(members);
  if (kind === 'remove') {
    next.delete(id);
    return { members: next, removed: new Set(removed).add(id) };
  }
  if (kind === 'promote') {
    if (!member.learner) return 'notLearner';
    return { members: next.set(id, { ...member, learner: false }), removed };
  }
  return { members: next.set(id, { ...member, peerUrls: urls }), removed };
}

/**
 * Returns the state if the response's member list matches it, and `impossible` otherwise. A member whose add
 * got no response has a placeholder id in the state, which is replaced by the id in the response.
 */
function matchResponse(
  state: MembershipState,
  { members: shown }: SuccessfulResponse,
): MembershipState | typeof impossible {
  if (shown === null) return state;
  const left = new Map(state.members);
  let members = state.members;
  for (const view of shown) {
    const key = left.has(view.id) ? view.id : namelessLike(left, view);
    const member = key === null ? undefined : left.get(key);
    if (key === null || member === undefined || !looksLike(view, member)) return impossible;
    left.delete(key);
    if (key === view.id) continue;
    if (state.removed.has(view.id)) return impossible;
    const named = new Map(members).set(view.id, member);
    named.delete(key);
    members = named;
  }
  return left.size === 0 ? { members, removed: state.removed } : impossible;
}

function namelessLike(left: ReadonlyMap<string, Member>, view: MemberView): string | null {
  for (const [key, member] of left) if (key.startsWith(nameless) && looksLike(view, member)) return key;
  return null;
}

function looksLike({ learner, peerUrls }: MemberView, member: Member): boolean {
  if (learner !== member.learner) return false;
  return peerUrls === undefined || member.peerUrls === null || urlsText(peerUrls) === member.peerUrls;
}

function memberOf({ learner, peerUrls }: MemberView): Member {
  return { learner, peerUrls: peerUrls === undefined ? null : urlsText(peerUrls) };
}

function urlsText(urls: readonly string[]): string {
  return [...urls].sort(compareStrings).join(' ');
}

function rows(members: ReadonlyMap<string, Member>): [string, boolean, string | null][] {
  const all = [...members].map(([id, { learner, peerUrls }]): [string, boolean, string | null] => [
    id,
    learner,
    peerUrls,
  ]);
  return all.sort(([a], [b]) => compareStrings(a, b));
}

// --- Formatting requests and responses for violation messages

function describeOutput(response: MembershipResponse | undefined): string {
  if (response === undefined) return '';
  return response.error === null ? namesOf(response.members) : `: ${response.error}`;
}

function describeInput({ kind, id, learner, peerUrls, stale }: MembershipRequest): string {
  const parts = [
    ...(id === undefined ? [] : [id]),
    ...(learner === true ? ['learner'] : []),
    ...(peerUrls ?? []),
    ...(stale === true ? ['stale'] : []),
  ];
  return `member ${kind}(${parts.join(', ')})`;
}

function namesOf(members: readonly MemberView[] | null): string {
  if (members === null) return '';
  return ` = [${members.map(({ id, learner }) => (learner ? `${id} (learner)` : id)).join(', ')}]`;
}

const errorNames = ['notFound', 'notLearner', 'exists'] as const;
const requestFields = ['id', 'learner', 'peerUrls', 'stale'];
const fieldsKnown = [
  'type',
  'client',
  'call',
  'return',
  'status',
  ...requestFields,
  'error',
  'members',
  'newId',
];

const membershipForm: RecipeForm = {
  recipe: 'membership',
  ...membershipGuarantee,
  head: ['members'],
  read: (head, lines) => {
    const first = head.children('members').map(memberView);
    onlyTypes(lines, [...membershipKinds, 'end']);
    const operations = lines
      .filter((fields) => fields.text('type') !== 'end')
      .map((fields, at) => operationOf(fields, at + 1));
    const last = ofType(lines, 'end', (fields) => {
      fields.refuseOthers(['type', 'member', 'members']);
      return { member: fields.text('member'), members: fields.children('members').map(memberView) };
    }).items;
    return {
      operations: lines.length,
      check: (budget) => reportFromSearch(checkMembership({ first, operations, last }, budget)),
    };
  },
};

export const membershipRecipes: readonly RecipeForm[] = [membershipForm];

function memberView(fields: Fields): MemberView {
  fields.refuseOthers(['id', 'learner', 'peerUrls']);
  const learner = fields.has('learner') && fields.flag('learner');
  return { id: fields.text('id'), learner, ...peerUrlsOf(fields) };
}

function peerUrlsOf(fields: Fields): { readonly peerUrls?: readonly string[] } {
  return fields.has('peerUrls') ? { peerUrls: texts(fields, 'peerUrls') } : {};
}

function operationOf(fields: Fields, id: number): MembershipOperation {
  fields.refuseOthers(fieldsKnown);
  const kind = fields.oneOf('type', membershipKinds);
  const needsId = kind === 'remove' || kind === 'promote' || kind === 'update';
  const input: MembershipRequest = {
    kind,
    ...(needsId ? { id: fields.text('id') } : {}),
    ...fields.maybeFlag('learner'),
    ...fields.maybeFlag('stale'),
    ...peerUrlsOf(fields),
  };
  return { id, ...timesOf(fields, id), input, outcome: outcomeOf(fields) };
}

function outcomeOf(fields: Fields): OperationOutcome<MembershipResponse> {
  const status = statusOf(fields);
  if (status !== 'ok') return { status };
  if (fields.has('error')) return { status, output: { error: fields.oneOf('error', errorNames) } };
  const members = fields.has('members') ? fields.children('members').map(memberView) : null;
  return {
    status,
    output: { error: null, members, ...(fields.has('newId') ? { id: fields.text('newId') } : {}) },
  };
}
