import { errorOfText, type ErrorResponse, grpcCodes } from '../../api/errors.ts';

/** A person's mistake in flags, environment or files: the message says where, what was expected and what came. No stack is shown. */
export class ConfigError extends Error {
  override readonly name = 'ConfigError';
}

/** What somebody threw, as a sentence. */
export function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** An answer that is an error, on its way through code that is asynchronous. */
export class RequestFailure extends Error {
  override readonly name = 'RequestFailure';
  readonly response: ErrorResponse;

  constructor(response: ErrorResponse) {
    super(response.message);
    this.response = response;
  }
}

/** Why a member ended a stream; what is not one of etcd's errors has no code. */
export function errorOfReason(reason: string): ErrorResponse {
  return errorOfText(reason) ?? { kind: 'error', code: grpcCodes.UNKNOWN, message: reason };
}
