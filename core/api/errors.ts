/** etcd's errors: their exact messages, their gRPC codes, and whether the request may have been applied. */
import { passwordBytesMax } from '../limits.ts';
import { authErrors } from '../store/auth/errors.ts';

/** gRPC status codes by name. */
export const grpcCodes = {
  CANCELLED: 1,
  UNKNOWN: 2,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  NOT_FOUND: 5,
  PERMISSION_DENIED: 7,
  RESOURCE_EXHAUSTED: 8,
  FAILED_PRECONDITION: 9,
  OUT_OF_RANGE: 11,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAVAILABLE: 14,
  DATA_LOSS: 15,
  UNAUTHENTICATED: 16,
} as const;

/**
 * A numeric gRPC status code, such as 14 for UNAVAILABLE.
 * @useDeclaredType
 */
export type GrpcCode = (typeof grpcCodes)[keyof typeof grpcCodes];

/**
 * `not-applied`: the request certainly did not change the store and never will.
 * `unknown`: it may have been applied, may be applied later, or may be lost.
 */
type Outcome = 'not-applied' | 'unknown';

interface ErrorSpec {
  readonly code: GrpcCode;
  readonly message: string;
  readonly outcome: Outcome;
}

type CodeName = keyof typeof grpcCodes;

function refused(code: CodeName, text: string): ErrorSpec {
  return { code: grpcCodes[code], message: `etcdserver: ${text}`, outcome: 'not-applied' };
}

function undecided(code: CodeName, text: string): ErrorSpec {
  return { code: grpcCodes[code], message: `etcdserver: ${text}`, outcome: 'unknown' };
}

/** An error that etcd's gRPC layer does not translate. It is sent unchanged, with the code UNKNOWN. */
function untranslated(message: string, outcome: Outcome): ErrorSpec {
  return { code: grpcCodes.UNKNOWN, message, outcome };
}

const keyValueSpecs = {
  // Detected by request validation, before the request is proposed.
  emptyKey: refused('INVALID_ARGUMENT', 'key is not provided'),
  valueProvided: refused('INVALID_ARGUMENT', 'value is provided'),
  leaseProvided: refused('INVALID_ARGUMENT', 'lease is provided'),
  tooManyOps: refused('INVALID_ARGUMENT', 'too many operations in txn request'),
  duplicateKey: refused('INVALID_ARGUMENT', 'duplicate key given in txn request'),
  /** etcd has this error since 3.5. */
  invalidSortOption: refused('INVALID_ARGUMENT', 'invalid sort option'),
  passwordTooLong: untranslated(`bcrypt: password length exceeds ${passwordBytesMax} bytes`, 'not-applied'),
  requestTooLarge: refused('INVALID_ARGUMENT', 'request is too large'),
  /**
   * The response exceeds detcd's size limit. etcd has no such error, but its gRPC layer fails an oversized
   * response with the same code. The writes of a txn still take effect.
   */
  responseTooLarge: undecided('RESOURCE_EXHAUSTED', 'response is too large'),

  // Detected during apply, identically on every member.
  keyNotFound: refused('INVALID_ARGUMENT', 'key not found'),
  compacted: refused('OUT_OF_RANGE', 'mvcc: required revision has been compacted'),
  futureRevision: refused('OUT_OF_RANGE', 'mvcc: required revision is a future revision'),
  /**
   * The database exceeds its quota. etcd can return this error for a write that it has applied, so the
   * outcome is unknown.
   */
  noSpace: undecided('RESOURCE_EXHAUSTED', 'mvcc: database space exceeded'),
  leaseNotFound: refused('NOT_FOUND', 'requested lease not found'),
  leaseExists: refused('FAILED_PRECONDITION', 'lease already exists'),
  leaseTtlTooLarge: refused('OUT_OF_RANGE', 'too large lease TTL'),
} as const satisfies Record<string, ErrorSpec>;

const membershipSpecs = {
  memberExists: refused('FAILED_PRECONDITION', 'member ID already exist'),
  peerUrlExists: refused('FAILED_PRECONDITION', 'Peer URLs already exists'),
  /**
   * etcd's rpctypes package declares FAILED_PRECONDITION for this error, but clients receive UNKNOWN, because
   * etcd's gRPC layer does not translate it.
   */
  memberNotEnoughStarted: refused('UNKNOWN', 're-configuration failed due to not enough started members'),
  memberBadUrls: refused('INVALID_ARGUMENT', 'given member URLs are invalid'),
  memberNotFound: refused('NOT_FOUND', 'member not found'),
  memberNotLearner: refused('FAILED_PRECONDITION', 'can only promote a learner member'),
  learnerNotReady: refused(
    'FAILED_PRECONDITION',
    'can only promote a learner member which is in sync with leader',
  ),
  tooManyLearners: refused('FAILED_PRECONDITION', 'too many learner members in cluster'),
  unhealthy: refused('UNAVAILABLE', 'unhealthy cluster'),
  notLeader: refused('FAILED_PRECONDITION', 'not leader'),
  badLeaderTransferee: refused('FAILED_PRECONDITION', 'bad leader transferee'),
  notSupportedForLearner: refused('FAILED_PRECONDITION', 'rpc not supported for learner'),
  timeoutLeaderTransfer: untranslated(
    'etcdserver: request timed out, leader transfer took too long',
    'unknown',
  ),
} as const satisfies Record<string, ErrorSpec>;

const serverSpecs = {
  // Caused by the member's state when the request arrived.
  /** As with `memberNotEnoughStarted`, clients do not receive the declared code, RESOURCE_EXHAUSTED. */
  tooManyRequests: refused('UNKNOWN', 'too many requests'),
  noLeader: refused('UNAVAILABLE', 'no leader'),
  /**
   * Rejects an alarm request that names neither a member nor an alarm type. It would be stored as an empty
   * record, which crashes every member of a real etcd.
   */
  alarmNotGiven: refused('INVALID_ARGUMENT', 'alarm not given'),
  notCapable: refused('FAILED_PRECONDITION', 'not capable'),
  corrupt: refused('DATA_LOSS', 'corrupt cluster'),
  proposalDropped: untranslated('raft proposal dropped', 'not-applied'),

  // The member gave up waiting for the request's result. A request that was already proposed may still
  // commit.
  watchCanceled: undecided('CANCELLED', 'watch canceled'),
  leaderChanged: undecided('UNAVAILABLE', 'leader changed'),
  stopped: undecided('UNAVAILABLE', 'server stopped'),
  timeout: undecided('UNAVAILABLE', 'request timed out'),
  timeoutLeaderFailure: undecided(
    'UNAVAILABLE',
    'request timed out, possibly due to previous leader failure',
  ),
  timeoutConnectionLost: undecided('UNAVAILABLE', 'request timed out, possibly due to connection lost'),
  timeoutWaitAppliedIndex: undecided(
    'UNAVAILABLE',
    'request timed out, waiting for the applied index took too long',
  ),
} as const satisfies Record<string, ErrorSpec>;

const specs = { ...keyValueSpecs, ...membershipSpecs, ...authErrors, ...serverSpecs };

export type ErrorName = keyof typeof specs;

/** The error branch of ClientResponse. Plain data, equal by value. */
export interface ErrorResponse {
  /** Distinguishes an error from a successful response. */
  readonly kind: 'error';
  /** The gRPC status code that etcd returns for this error. */
  readonly code: GrpcCode;
  /** Clients match this string exactly. */
  readonly message: string;
}

/** The response for every error that a member can return. */
export const errors: { readonly [Name in ErrorName]: ErrorResponse } = buildErrors();

function buildErrors(): { [Name in ErrorName]: ErrorResponse } {
  const built: Partial<Record<ErrorName, ErrorResponse>> = {};
  for (const name of Object.keys(specs) as ErrorName[]) {
    const { code, message } = specs[name];
    built[name] = Object.freeze({ kind: 'error', code, message });
  }
  return built as { [Name in ErrorName]: ErrorResponse };
}

/** The result of a call whose connection closed before the response. */
export const connectionLost: ErrorResponse = {
  kind: 'error',
  code: grpcCodes.UNAVAILABLE,
  message: 'connection lost',
};

const outcomes: ReadonlyMap<string, Outcome> = new Map(
  Object.values<ErrorSpec>(specs).map((spec) => [spec.message, spec.outcome] as const),
);

/** Looks up an etcd error by its message. Returns null if the message is unknown. */
export function errorFromMessage(message: string): ErrorResponse | null {
  for (const name of errorNames) if (errors[name].message === message) return errors[name];
  return null;
}

/** Returns whether the failed request may have been applied. An unrecognized message gives 'unknown'. */
export function outcomeOf(error: ErrorResponse): Outcome {
  return outcomes.get(error.message) ?? 'unknown';
}

/** Names of all errors in a fixed order, for tables and tests. */
export const errorNames: readonly ErrorName[] = Object.keys(specs) as ErrorName[];
