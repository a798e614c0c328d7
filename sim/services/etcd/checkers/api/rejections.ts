/** The conditions of the errors that need no model, because they depend only on the requests. */
import { type ErrorResponse, grpcCodes } from '../../../../../core/api/errors.ts';
import { type PutRequest, type RequestOp, txnsIn } from '../../../../../core/api/kv.ts';
import { isAuthRequest, isRequestOp, newPasswordOf, validPeerUrls } from '../../../../../core/api/rpcs.ts';
import { encodeRequest } from '../../../../../core/api/wire.ts';
import { type ByteString, fromText, toText } from '../../../../../core/base/bytes.ts';
import {
  passwordBytesMax,
  rangeResponseBytesMax,
  requestBytesMax,
  storedNameBytesMax,
  txnOperationsMax,
} from '../../../../../core/limits.ts';
import { toTheEnd } from '../history/etcd_history.ts';
import { writesTwice } from '../history/txn_writes.ts';
import { growthBytes } from './alarms.ts';
import { type ApiRequest, type Exchange, hasSucceeded, mayTakeEffect, operationsOf } from './exchanges.ts';
import { allowedIf, type ApiModel, type ApiSettings, type Condition } from './model.ts';

const txnsOf = (request: ApiRequest) => (request.kind === 'txn' ? [...txnsIn(request.txn)] : []);
const somePut =
  (test: (put: PutRequest) => boolean): Condition =>
  ({ request }) =>
    operationsOf(request).some((op) => op.kind === 'put' && test(op.put));
const keyOf = (op: RequestOp): string | null =>
  op.kind === 'put'
    ? op.put.key
    : op.kind === 'range'
      ? op.range.key
      : op.kind === 'txn'
        ? null
        : op.delete_range.key;

/** etcd's longest TTL in seconds. */
const ttlMax = 9_000_000_000;

/** The errors that an invalid request must get. */
export const validation = {
  emptyKey: ({ request }) =>
    operationsOf(request).some((op) => keyOf(op) === '') ||
    txnsOf(request).some(({ compare }) => compare.some(({ key }) => key === '')),
  valueProvided: somePut(({ ignore_value, value }) => ignore_value === true && Boolean(value)),
  leaseProvided: somePut(({ ignore_lease, lease }) => ignore_lease === true && Boolean(lease)),
  leaseTtlTooLarge: ({ request }) => request.kind === 'lease_grant' && request.lease_grant.TTL > ttlMax,
  memberBadUrls: ({ request }) =>
    request.kind === 'member_add'
      ? // Only some releases accept the path of a Unix socket.
        !validPeerUrls(request.member_add.peerURLs) &&
        (!request.member_add.peerURLs.some((url) => url.startsWith('unix')) || null)
      : allowedIf(request.kind === 'member_update' && !validPeerUrls(request.member_update.peerURLs)),
} satisfies ApiModel['conditions'];

/** Returns the condition of the error for a txn that writes a key twice. */
export function duplicateKey({ tolerates }: ApiSettings): Condition {
  const isPlain = (op: RequestOp): boolean =>
    op.kind === 'put' || (op.kind === 'delete_range' && op.delete_range.range_end !== toTheEnd);
  return (at) => {
    const { request } = at;
    if (request.kind !== 'txn' || !writesTwice([request])) return false;
    const isObvious = [request.txn.success, request.txn.failure].some((ops) =>
      writesTwice(ops.filter(isPlain)),
    );
    return isObvious || !hasSucceeded(at) || !tolerates('missedDuplicate') || null;
  };
}

/** Returns the condition of the error that --max-txn-ops causes. */
export function tooManyOps(limit = txnOperationsMax): Condition {
  return ({ request }) => {
    const lengths = txnsOf(request).flatMap(({ compare, success, failure }) => [
      compare.length,
      success.length,
      failure.length,
    ]);
    return (
      lengths.some((length) => length > limit) ||
      allowedIf(lengths.length > 3 && lengths.reduce((a, b) => a + b) > limit)
    );
  };
}

const onlyFor =
  (...kinds: readonly ApiRequest['kind'][]): Condition =>
  ({ request }) =>
    allowedIf(kinds.includes(request.kind));
const aboutAuth: Condition = ({ request }) =>
  allowedIf(isAuthRequest(request) || request.kind === 'authenticate');
const sizeOf = (request: ApiRequest): number =>
  request.kind === 'watch' ? 0 : encodeRequest(request).length;

/** The errors that a member may return under a condition, but never has to. */
export const optionalErrors = {
  invalidSortOption: ({ request }) =>
    allowedIf(
      operationsOf(request).some(
        (op) =>
          op.kind === 'range' &&
          (typeof op.range.sort_order === 'number' || typeof op.range.sort_target === 'number'),
      ),
    ),
  passwordTooLong: ({ request }) =>
    allowedIf(request.kind !== 'watch' && (newPasswordOf(request)?.length ?? 0) > passwordBytesMax),
  alarmNotGiven: ({ request }) =>
    allowedIf(
      request.kind === 'alarm' && !request.alarm.memberID && (request.alarm.alarm ?? 'NONE') === 'NONE',
    ),

  // The checkers of the store and of auth know the state that these depend on.
  leaseNotFound: onlyFor('put', 'txn', 'lease_revoke'),
  leaseExists: onlyFor('lease_grant'),
  rootUserNotExist: aboutAuth,
  rootRoleNotExist: aboutAuth,
  authNotEnabled: aboutAuth,
  userAlreadyExist: aboutAuth,
  roleAlreadyExist: aboutAuth,
  roleNotFound: aboutAuth,
  roleEmpty: aboutAuth,
  roleNotGranted: aboutAuth,
  permissionNotGranted: aboutAuth,
  permissionNotGiven: aboutAuth,
  invalidAuthManagement: aboutAuth,
  authFailed: aboutAuth,
  noPasswordUser: aboutAuth,
  tokenVerifyOnly: onlyFor(),
} satisfies ApiModel['conditions'];

/**
 * Like `optionalErrors`, for those that need a setting or another request as their cause. `leastRevision`
 * returns a revision that the member must have reached.
 */
export function causedErrors(
  all: readonly Exchange[],
  settings: ApiSettings,
  leastRevision: (at: Exchange) => number,
) {
  const { requestBytesMax: limitBytes = requestBytesMax, compactsItself, hasSnapshots } = settings;
  const hasUnknownState = settings.hasHiddenWrites || settings.isDamaged;
  const follows = (at: Exchange, isCause: (request: ApiRequest) => boolean): boolean =>
    hasUnknownState ||
    all.some((each) => each.start < at.end && mayTakeEffect(each) && isCause(each.request));
  // The store's checker has the other requests that name a revision.
  const hashedRevision = ({ request }: Exchange): number =>
    request.kind === 'hash_kv' ? (request.hash_kv.revision ?? 0) : 0;
  return {
    // The limit applies to the log entry, which also has the name of the caller's user.
    requestTooLarge: ({ request }) =>
      allowedIf(
        sizeOf(request) + 2 * storedNameBytesMax > limitBytes ||
          (isAuthRequest(request) && sizeOf(request) > storedNameBytesMax),
      ),
    // Each operation can return all that was ever written.
    responseTooLarge: ({ request }) =>
      allowedIf(
        isRequestOp(request) &&
          (hasUnknownState ||
            operationsOf(request).length * all.reduce((bytes, each) => bytes + growthBytes(each.request), 0) >
              rangeResponseBytesMax),
      ),
    compacted: (at) => {
      const revision = hashedRevision(at);
      if (revision <= 0) return onlyFor('range', 'txn', 'compact', 'watch')(at);
      // A restore can mark revisions as compacted.
      return allowedIf(
        compactsItself ||
          hasSnapshots ||
          follows(at, (other) => other.kind === 'compact' && other.compact.revision >= revision),
      );
    },
    futureRevision: (at) =>
      hashedRevision(at) > leastRevision(at) ? null : onlyFor('range', 'txn', 'compact')(at),
    // The caller's user may be deleted after its token was checked.
    userNotFound: (at) =>
      at.route.token && follows(at, ({ kind }) => kind === 'user_delete') ? null : aboutAuth(at),
  } satisfies ApiModel['conditions'];
}

function hasInvalidText(value: unknown): boolean {
  if (typeof value === 'string') return fromText(toText(value as ByteString)) !== value;
  return typeof value === 'object' && value !== null && Object.values(value).some(hasInvalidText);
}

/** Whether a library's limit explains an error that etcd's API does not define. */
export function exceedsLibraryLimit({ request }: Exchange, { code }: ErrorResponse): boolean {
  if (code === grpcCodes.RESOURCE_EXHAUSTED) return sizeOf(request) > storedNameBytesMax;
  // Since 3.7, the decoder rejects a name, password or URL that is not UTF-8.
  return (
    code === grpcCodes.INTERNAL &&
    !isRequestOp(request) &&
    request.kind !== 'watch' &&
    hasInvalidText(request)
  );
}
