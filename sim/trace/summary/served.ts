/**
 * The one definition of a served operation, for the checks, the terminal and the charts. An operation is
 * served if the system gave its answer, even if that answer is no:
 *
 *     succeeded    a status below 400, or any other value                    served
 *     rejected     a status such as 404 or 409, or `{ ok: false }`           served
 *     errored      a status from 500 on, 408, 429, or `{ error: ... }`       not served
 *     unanswered   it was refused, timed out or threw                        not served
 *
 * To a model, the first three are all responses.
 */

/** The ways in which an operation can end. */
export type Disposition = 'succeeded' | 'rejected' | 'errored' | 'unanswered';

/** Whether an operation that ended in this way was served. */
export function isServed(disposition: Disposition): boolean {
  return disposition === 'succeeded' || disposition === 'rejected';
}

/** Returns the HTTP status that a response carries in `status` or `statusCode`, if any. */
export function httpStatusOf(response: unknown): number | undefined {
  const { status, statusCode } = Object(response) as Record<string, unknown>;
  const code = statusCode ?? status;
  return typeof code === 'number' && code >= 100 && code < 600 ? code : undefined;
}

/** The start of a text that may be the result of a GraphQL request. */
export const graphQlStart = /^\s*\{\s*"(?:data|errors|extensions)"/;

/** Whether a body, as text or parsed, is a GraphQL result with `errors`. Its status is usually 200. */
export function hasGraphQlErrors(body: unknown): boolean {
  if (typeof body === 'string') {
    try {
      return graphQlStart.test(body) && body.includes('"errors"') && hasGraphQlErrors(JSON.parse(body));
    } catch {
      return false;
    }
  }
  const { errors } = Object(body) as { errors?: unknown };
  return (
    Array.isArray(errors) &&
    typeof (errors[0] as { message?: unknown } | undefined)?.message === 'string' &&
    Object.keys(body as object).every((key) => ['data', 'errors', 'extensions'].includes(key))
  );
}

/** Whether a value, as JSON text or parsed, has a false `ok` or `success` at its top level. */
function declaresRejection(value: unknown): boolean {
  if (typeof value === 'string') {
    try {
      return /^\s*\{/.test(value) && value.includes('false') && declaresRejection(JSON.parse(value));
    } catch {
      return false;
    }
  }
  const { ok, success } = Object(value) as Record<string, unknown>;
  return ok === false || success === false;
}

/** Classifies a response. `status` is that of the HTTP response from which it was made. */
export function dispositionOf(response: unknown, status = httpStatusOf(response) ?? 0): Disposition {
  if (status >= 500 || status === 408 || status === 429) return 'errored';
  const { error, err, body = response } = Object(response) as Record<string, unknown>;
  // Under a status of success, `error` may be data, such as the result of a job.
  if (error || err) return status === 0 ? 'errored' : 'rejected';
  const isRejected = status >= 400 || [response, body].some(declaresRejection) || hasGraphQlErrors(body);
  return isRejected ? 'rejected' : 'succeeded';
}

/**
 * Whether a gRPC error is a rejection: InvalidArgument, NotFound, AlreadyExists, PermissionDenied,
 * FailedPrecondition, Aborted, OutOfRange or Unauthenticated. gRPC maps these to statuses from 400 to 409.
 */
export function isGrpcRejection(code: number): boolean {
  return [3, 5, 6, 7, 9, 10, 11, 16].includes(code);
}
