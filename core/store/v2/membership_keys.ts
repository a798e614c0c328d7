/**
 * The keys and formats of the membership in the v2 store. etcd 3.4 boots from them, and its first log entries
 * write them. Member ids are 64-bit numbers in hex, without leading zeros.
 */
import { type ByteString, emptyByteString, fromText, toBytes, toText } from '../../base/bytes.ts';
import { jsonObject, JsonCursor, jsonString } from './json.ts';
import type { V2Request } from './request.ts';

export const membersKey = '/0/members' as ByteString;
export const removedMembersKey = '/0/removed_members' as ByteString;
/** The key that holds the cluster version as plain text, such as `3.4.0`. */
export const clusterVersionKey = '/0/version' as ByteString;

export function memberStoreKey(id: bigint): ByteString {
  return `${membersKey}/${id.toString(16)}` as ByteString;
}

/** Key of the member's RaftAttributes, which conf changes set. */
export function raftAttributesKey(id: bigint): ByteString {
  return `${memberStoreKey(id)}/raftAttributes` as ByteString;
}

/** Key of the member's Attributes, which the member publishes when it starts. */
export function attributesKey(id: bigint): ByteString {
  return `${memberStoreKey(id)}/attributes` as ByteString;
}

/** Key of the empty file that marks a removed member, so that its id is never reused. */
export function removedMemberKey(id: bigint): ByteString {
  return `${removedMembersKey}/${id.toString(16)}` as ByteString;
}

export interface RaftAttributes {
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
}

export interface MemberAttributes {
  /** Empty until the member has started. */
  readonly name: string;
  readonly clientUrls: readonly string[];
}

/**
 * Formats a member's peer URLs and learner flag as `{"peerURLs":[...],"isLearner":true}`. A voter has no
 * "isLearner".
 */
export function raftAttributesJson({ peerUrls, isLearner }: RaftAttributes): ByteString {
  return jsonObject([
    ['peerURLs', listJson(peerUrls)],
    ['isLearner', isLearner ? 'true' : null],
  ]);
}

/** Formats a member's name and client URLs as `{"name":"...","clientURLs":[...]}`, omitting empty fields. */
export function attributesJson({ name, clientUrls }: MemberAttributes): ByteString {
  return jsonObject([
    ['name', name === '' ? null : jsonString(fromText(name))],
    ['clientURLs', clientUrls.length === 0 ? null : listJson(clientUrls)],
  ]);
}

/** A JSON array of strings, formatted as Go does. */
export function listJson(texts: readonly string[]): string {
  return `[${texts.map((text) => jsonString(fromText(text))).join(',')}]`;
}

/** Parses the JSON value of a membership key. Throws V2SnapshotError on invalid input. */
export function parseRaftAttributes(json: ByteString): RaftAttributes {
  const place = JsonCursor.parse(toBytes(json));
  return { peerUrls: readList(place.field('peerURLs')), isLearner: place.field('isLearner').flag() };
}

/** Parses the JSON value of a membership key. Throws V2SnapshotError on invalid input. */
export function parseAttributes(json: ByteString): MemberAttributes {
  const place = JsonCursor.parse(toBytes(json));
  const name = toText(place.field('name').text(emptyByteString));
  return { name, clientUrls: readList(place.field('clientURLs')) };
}

function readList(place: JsonCursor): readonly string[] {
  return place.isNull ? [] : place.items().map((item) => toText(item.text(emptyByteString)));
}

/** A request that changes the membership as well as the tree. */
type MembershipWrite =
  | { readonly kind: 'attributes'; readonly member: bigint; readonly json: ByteString }
  | { readonly kind: 'clusterVersion'; readonly version: string };

const attributesPattern = /^\/0\/members\/([0-9a-f]{1,16})\/attributes$/;

/**
 * If the request is an unconditional PUT of the cluster version or of a member's attributes, returns that
 * membership change. Otherwise returns null. As in etcd, the caller applies such a write to the membership,
 * which then updates the v2 tree.
 */
export function membershipWriteOf(request: V2Request): MembershipWrite | null {
  const { method, path, val, prevExist, prevIndex, prevValue } = request;
  if ((method as string) !== 'PUT' || prevExist !== null || prevIndex > 0n || prevValue !== '') return null;
  if (path === clusterVersionKey) return { kind: 'clusterVersion', version: toText(val) };
  const match = attributesPattern.exec(path);
  return match === null ? null : { kind: 'attributes', member: BigInt(`0x${match[1] ?? ''}`), json: val };
}
