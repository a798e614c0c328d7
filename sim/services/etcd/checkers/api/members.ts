/** The model of the membership: each member's role and peer URLs, and what a learner may serve. */
import type { ClusterMember } from '../../../../../core/api/cluster.ts';
import { compareStrings } from '../../../../../core/base/bytes.ts';
import { type ApiRequest, type ApiResponse, type Exchange, mayTakeEffect } from './exchanges.ts';
import {
  allHold,
  allowedIf,
  anyHolds,
  type ApiModel,
  type ApiSettings,
  type Expect,
  negate,
  type Truth,
  Variables,
} from './model.ts';

type Role = 'absent' | 'learner' | 'voter';

/** Stands for the members that were added without a response, and that no exchange names. */
const unnamed = -1n;

const roleOf = (member: { readonly isLearner?: boolean } | undefined): Role =>
  member === undefined ? 'absent' : member.isLearner === true ? 'learner' : 'voter';
const urlsText = (urls: readonly string[]): string =>
  urls
    .map((url) => url.trim().replace(/^[^:]*/, (scheme) => scheme.toLowerCase()))
    .sort(compareStrings)
    .join(' ');

const addedHosts = ({ request }: Exchange): string[] =>
  request.kind === 'member_add'
    ? request.member_add.peerURLs.map((url) => url.trim().split(/[/:]+/)[1] ?? '')
    : [];

function targetOf(request: ApiRequest): bigint | undefined {
  if (request.kind === 'member_remove') return request.member_remove.ID;
  if (request.kind === 'member_update') return request.member_update.ID;
  if (request.kind === 'member_promote') return request.member_promote.ID;
  return request.kind === 'move_leader' ? request.move_leader.targetID : undefined;
}

/** Returns the members that a response lists, if it is from the Cluster service. */
export function listedMembers(response: Exchange['response']): readonly ClusterMember[] | undefined {
  if (response?.kind === 'member_list') return response.member_list.members;
  if (response?.kind === 'member_add') return response.member_add.members;
  if (response?.kind === 'member_remove') return response.member_remove.members;
  if (response?.kind === 'member_update') return response.member_update.members;
  return response?.kind === 'member_promote' ? response.member_promote.members : undefined;
}

/** The members of one run, past and present. */
export class MembersModel implements ApiModel {
  /** The ids that any exchange names. */
  readonly ids: readonly bigint[];
  private readonly roles: Variables<bigint, Role>;
  private readonly urls: Variables<bigint, string | null>;
  private readonly founders: ApiSettings['founders'];
  private readonly published = new Variables<bigint, boolean>(() => false);
  /** By id: the start of the first request that may have removed the member. */
  private readonly removals = new Map<bigint, number>();
  private readonly additions: readonly Exchange[];
  private readonly mayHaveJoined: boolean;
  private readonly learnersMax: number;
  private readonly idOf: (exchange: Exchange) => bigint | undefined;

  /** `idOf` returns the id of the member that received a request, if it is known. */
  constructor(
    exchanges: readonly Exchange[],
    { founders, mayHaveJoined, learnersMax = 1 }: ApiSettings,
    idOf: MembersModel['idOf'],
  ) {
    this.idOf = idOf;
    this.founders = founders;
    this.additions = exchanges.filter(({ request }) => request.kind === 'member_add');
    this.learnersMax = learnersMax;
    this.mayHaveJoined = mayHaveJoined;
    this.roles = new Variables((id) => (founders.includes(id) ? 'voter' : 'absent'));
    this.urls = new Variables((id) =>
      founders.includes(id) ? `http://n${founders.indexOf(id) + 1}:2380` : null,
    );
    const known = new Set(founders.filter((id) => id !== undefined));
    const ids = new Set([...known, unnamed]);
    for (const exchange of exchanges) {
      const { request, response } = exchange;
      if (response?.kind === 'member_add') known.add(response.member_add.member.ID);
      ids.add(targetOf(request) ?? idOf(exchange) ?? unnamed);
      for (const { ID } of listedMembers(response) ?? []) ids.add(ID);
    }
    this.ids = [...new Set([...ids, ...known])];
    const unexplained = this.ids.filter((id) => !known.has(id));
    for (const exchange of exchanges) if (mayTakeEffect(exchange)) this.apply(exchange, unexplained);
  }

  private apply(exchange: Exchange, unexplained: readonly bigint[]): void {
    const { request, response } = exchange;
    if (request.kind === 'member_add')
      for (const id of response?.kind === 'member_add' ? [response.member_add.member.ID] : unexplained) {
        this.roles.set(id, roleOf(request.member_add), exchange);
        this.urls.set(id, urlsText(request.member_add.peerURLs), exchange);
      }
    else if (request.kind === 'member_update')
      this.urls.set(request.member_update.ID, urlsText(request.member_update.peerURLs), exchange);
    else if (request.kind === 'member_remove') {
      const { ID } = request.member_remove;
      this.roles.set(ID, 'absent', exchange);
      if (!this.removals.has(ID)) this.removals.set(ID, exchange.start);
    } else if (request.kind === 'member_promote')
      this.roles.set(request.member_promote.ID, 'voter', exchange);
  }

  private is(id: bigint | undefined, role: Role, at: Exchange): Truth {
    return id !== undefined && this.roles.holds(id, (each) => each === role, at);
  }

  /** Whether the member that received the request is a learner. It would not run if it had not been added. */
  private isLearner(id: bigint, at: Exchange): Truth {
    const roles = this.roles.possible(id, at, 'arrival');
    const mayBeRemoved = at.end > (this.removals.get(id) ?? Infinity);
    return roles.includes('learner') && (roles.includes('voter') || mayBeRemoved ? null : true);
  }

  private hasLearners(count: number, at: Exchange): Truth {
    const possible = this.ids.map((id) => this.is(id, 'learner', at)).filter((truth) => truth !== false);
    return possible.filter((truth) => truth === true).length >= count || allowedIf(possible.length >= count);
  }

  private isUrlTaken(at: Exchange, wanted: readonly string[]): Truth {
    const overlaps = (urls: string | null): boolean =>
      wanted.some((url) => urls?.split(' ').includes(urlsText([url])));
    const others = this.ids.filter((id) => id !== targetOf(at.request));
    return anyHolds(
      others.map((id) => allHold([negate(this.is(id, 'absent', at)), this.urls.holds(id, overlaps, at)])),
    );
  }

  /** An id derives from the URLs and the time, so a new member can get that of another on its host. */
  private mayReuseId(at: Exchange): boolean {
    const others = this.additions.filter((each) => each !== at && each.start < at.end).flatMap(addedHosts);
    return addedHosts(at).some((host) => others.includes(host) || /^n\d+$/.test(host));
  }

  readonly conditions = {
    memberExists: (at) => allowedIf(this.mayReuseId(at)),
    memberNotFound: (at) =>
      at.request.kind === 'member_add'
        ? allowedIf(this.mayReuseId(at))
        : this.is(targetOf(at.request), 'absent', at),
    memberNotLearner: (at) =>
      at.request.kind === 'member_promote' && this.is(targetOf(at.request), 'voter', at),
    // A learner that has never run has none of the log.
    learnerNotReady: (at) =>
      at.request.kind === 'member_promote' &&
      ((!this.mayHaveJoined && this.is(targetOf(at.request), 'learner', at)) || null),
    badLeaderTransferee: (at) =>
      at.request.kind === 'move_leader' && negate(this.is(targetOf(at.request), 'voter', at)),
    tooManyLearners: (at) =>
      at.request.kind === 'member_add' &&
      at.request.member_add.isLearner === true &&
      this.hasLearners(this.learnersMax, at),
    peerUrlExists: (at) =>
      at.request.kind === 'member_add'
        ? this.isUrlTaken(at, at.request.member_add.peerURLs)
        : at.request.kind === 'member_update' && this.isUrlTaken(at, at.request.member_update.peerURLs),
    notSupportedForLearner: (at) => {
      const { request } = at;
      if (request.kind === 'status' || (request.kind === 'range' && request.range.serializable === true))
        return false;
      const id = this.idOf(at);
      return id === undefined ? allowedIf(this.hasLearners(1, at)) : this.isLearner(id, at);
    },
  } satisfies ApiModel['conditions'];

  check(exchange: Exchange, response: ApiResponse, expect: Expect): void {
    const { request } = exchange;
    if (response.kind === 'status') {
      const { header, isLearner } = response.status;
      expect('isLearner', isLearner, [this.isLearner(header.member_id, exchange) ?? isLearner]);
    } else if (request.kind === 'member_add' && response.kind === 'member_add') {
      const { member } = response.member_add;
      expect('member', roleOf(member), [roleOf(request.member_add)]);
      expect('member.name', member.name, ['']);
      expect('member.clientURLs.length', member.clientURLs.length, [0]);
      expect('member.peerURLs', urlsText(member.peerURLs), [urlsText(request.member_add.peerURLs)]);
    }
    const listed = listedMembers(response);
    if (listed === undefined) return;
    expect('members.length', listed.length, [new Set(listed.map(({ ID }) => ID)).size]);
    for (const id of this.ids) {
      const member = listed.find(({ ID }) => ID === id);
      const roles = this.roles.observe(id, roleOf(member), exchange);
      expect('members', roleOf(member), roles, id);
      if (member === undefined || !roles.includes(roleOf(member))) continue;
      const urls = urlsText(member.peerURLs);
      expect('peerURLs', urls, this.urls.observe(id, urls, exchange), id);
      const machine = this.founders.indexOf(id) + 1;
      // A snapshot keeps only the names that have been published.
      const names = [machine > 0 ? `n${machine}` : '', ...(member.clientURLs.length === 0 ? [''] : [])];
      if (!this.mayHaveJoined) expect<string>('name', member.name, names, id);
      // A member publishes its client URLs when it starts, and they are never taken back.
      if (member.clientURLs.length > 0) {
        this.published.observe(id, true, exchange);
        expect('clientURLs', urlsText(member.clientURLs), [`http://${member.name}:2379`], id);
      } else expect('hasClientURLs', false, this.published.possible(id, exchange), id);
    }
  }
}
