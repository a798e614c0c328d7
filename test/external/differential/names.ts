import type { ResponseHeader } from '../../../core/api/kv.ts';
import type { AlarmRequest, AlarmResponse, AlarmType } from '../../../core/api/maintenance.ts';
import type { ClientRequest, ClientResponse } from '../../../core/api/rpcs.ts';
import type { WatchRequest } from '../../../core/api/watch.ts';
import type { ByteString } from '../../../core/base/bytes.ts';
import type { Identity } from './steps.ts';
import type { LeaseRef, MemberRef, Referents, RevisionRef } from './symbolic.ts';

/** An id that no lease or member has. */
export const noSuchId = 987_654_321n;
/**
 * A well-formed auth token that was never issued. Its suffix is a Raft index that is already applied, because
 * a member would wait for a later index before rejecting the token.
 */
const forgedToken = 'AbcdefghijklmnoP.1' as ByteString;

/**
 * The ids, tokens and revisions that one server (detcd or etcd) has issued during a sequence of steps. They
 * are learned from its responses. Ids are mapped to symbolic names that are the same for both servers, so
 * that responses can be compared.
 */
export class Names implements Referents {
  private readonly leases: bigint[] = [];
  private readonly members: bigint[] = [];
  private readonly tokens = new Map<string, ByteString[]>();
  private readonly nameOfId = new Map<bigint, string>();
  private readonly chosenLeases = new Set<bigint>();
  private current = 1;
  private compacted = 0;
  private readonly putRevisions = new Set<number>();
  authIsOn = false;
  /** The active alarms, keyed by member and type. */
  private readonly alarms = new Map<string, AlarmType>();
  /** True if the last compaction was not physical, so its deletions may still be running. */
  removesInBackground = false;
  /** True if a watch was created with a future start revision. */
  watchesFuture = false;
  /**
   * True if the store holds lease ids that this server generated. Its hash then differs from the other
   * server's.
   */
  holdsChosenIds = false;

  // --- resolving references

  revision({ base, plus }: RevisionRef): number {
    return (base === 'current' ? this.current : this.compacted) + plus;
  }

  lease({ index }: LeaseRef): bigint {
    return this.leases[index % Math.max(1, this.leases.length)] ?? noSuchId;
  }

  member({ index }: MemberRef): bigint {
    return this.members[index] ?? noSuchId;
  }

  tokenOf(identity: Identity): ByteString | undefined {
    if (identity === 'anonymous') return undefined;
    if (identity === 'forger') return forgedToken;
    const tokens = this.tokens.get(identity.user) ?? [];
    return identity.token === 'first' ? tokens[0] : tokens.at(-1);
  }

  /** The most recently granted lease. */
  get lastLease(): LeaseRef {
    return { ref: 'lease', index: Math.max(0, this.leases.length - 1) };
  }

  // --- learning from responses

  /** Returns an id's symbolic name, which is the same for detcd and etcd although their ids differ. */
  nameOf(id: bigint): string {
    return this.nameOfId.get(id) ?? `${id}`;
  }

  /** Whether the id belongs to an added member. All added members are learners. */
  isLearner(id: bigint): boolean {
    return this.members.indexOf(id) > 0;
  }

  /** Whether this is the compact revision, and a request other than a put has created it. */
  mayBeCompactedDelete(revision: number): boolean {
    return revision > 1 && revision === this.compacted && !this.putRevisions.has(revision);
  }

  learn(request: ClientRequest, response: ClientResponse): void {
    if (response.kind === 'error') return;
    this.current = Math.max(this.current, revisionOf(response));
    if (response.kind === 'put') this.putRevisions.add(this.current);
    if (mentions(request, this.chosenLeases) && (request.kind === 'put' || request.kind === 'txn')) {
      this.holdsChosenIds = true;
    }
    if (request.kind === 'alarm' && response.kind === 'alarm')
      this.learnAlarms(request.alarm, response.alarm);
    if (request.kind === 'auth_enable') this.authIsOn = true;
    if (request.kind === 'auth_disable') this.authIsOn = false;
    if (response.kind === 'lease_grant' && request.kind === 'lease_grant') {
      this.learnLease(response.lease_grant.ID, (request.lease_grant.ID ?? 0n) === 0n);
    } else if (response.kind === 'member_list' || response.kind === 'member_add') {
      const { members } = response.kind === 'member_list' ? response.member_list : response.member_add;
      for (const { ID } of members) this.learnMember(ID);
    } else if (request.kind === 'compact') {
      this.compacted = request.compact.revision;
      this.removesInBackground = request.compact.physical !== true;
    } else if (response.kind === 'authenticate' && request.kind === 'authenticate') {
      const { name } = request.authenticate;
      this.tokens.set(name, [...(this.tokens.get(name) ?? []), response.authenticate.token]);
    }
  }

  private learnAlarms({ action }: AlarmRequest, { alarms }: AlarmResponse): void {
    for (const { memberID, alarm } of alarms) {
      if (action === 'ACTIVATE') this.alarms.set(`${memberID} ${alarm}`, alarm);
      else if (action === 'DEACTIVATE') this.alarms.delete(`${memberID} ${alarm}`);
    }
  }

  /** Whether any member has an active alarm of this type. */
  hasAlarm(wanted: AlarmType): boolean {
    return [...this.alarms.values()].includes(wanted);
  }

  learnWatch(request: WatchRequest): void {
    if (request.kind === 'create' && (request.create.start_revision ?? 0) > this.current) {
      this.watchesFuture = true;
    }
  }

  private learnLease(id: bigint, chosen: boolean): void {
    if (chosen) {
      this.nameOfId.set(id, `lease#${this.leases.length}`);
      this.chosenLeases.add(id);
    }
    this.leases.push(id);
  }

  private learnMember(id: bigint): void {
    if (this.members.includes(id)) return;
    this.nameOfId.set(id, `member#${this.members.length}`);
    this.members.push(id);
  }
}

export function revisionOf(response: ClientResponse): number {
  if (response.kind === 'error') return 0;
  const body = (response as unknown as Readonly<Record<string, { readonly header?: ResponseHeader }>>)[
    response.kind
  ];
  return body?.header?.revision ?? 0;
}

function mentions(value: unknown, ids: ReadonlySet<bigint>): boolean {
  if (typeof value === 'bigint') return ids.has(value);
  if (typeof value !== 'object' || value === null) return false;
  return Object.values(value).some((part) => mentions(part, ids));
}
