/** The status codes of gRPC, for the server's metrics and the simulator's descriptions of calls. */

/** Go's names for the gRPC status codes, indexed by code: `NotFound` is 5. */
export const codeNames: readonly string[] =
  `OK Canceled Unknown InvalidArgument DeadlineExceeded NotFound AlreadyExists PermissionDenied ResourceExhausted FailedPrecondition Aborted
  OutOfRange Unimplemented Internal Unavailable DataLoss Unauthenticated`.split(/\s+/);
