/**
 * Finds the lines of a Go program behind a system call, in a replay that captures source lines. An HTTP or
 * gRPC client writes a request in a goroutine of its own while the caller waits, so the caller must be found:
 *
 *     HTTP/1    it is in `roundTrip` of the connection whose `writeLoop` is running
 *     HTTP/2    it has started the writing goroutine
 *     grpc-go   it is in the generated client's method. If several stacks are, the call gets no line
 */
import { type CallSite, callSiteOf } from '../../run/world/location.ts';
import type { Goroutines } from './goroutines.ts';
import type { Symbols } from './symbols.ts';

/** Returns the frames of the program's own code on a stack, or undefined if it has none. */
export function ownCallSite(symbols: Symbols, sp: number): CallSite | undefined {
  const frames = symbols.activationsOnStack(sp).flatMap(({ name, site }) => {
    if (site === null || site.isDependency) return [];
    return { file: site.file, line: site.line, function: name.slice(name.lastIndexOf('/') + 1) };
  });
  return callSiteOf(frames);
}

/** Returns the code that has asked for the request that the goroutine at `sp` has just written. */
export function requesterOf(
  symbols: Symbols,
  goroutines: Goroutines,
  sp: number,
  grpcPath: string | undefined,
): CallSite | undefined {
  const [first, ...others] = possibleCallers(symbols, goroutines, sp, grpcPath).map((each) =>
    ownCallSite(symbols, each),
  );
  const isCertain = others.every((each) => JSON.stringify(each) === JSON.stringify(first));
  return isCertain ? first : undefined;
}

function possibleCallers(
  symbols: Symbols,
  goroutines: Goroutines,
  sp: number,
  grpcPath: string | undefined,
): number[] {
  const isIn = (stack: number, method: string): boolean =>
    symbols.activationsOnStack(stack).some(({ name }) => name.endsWith(method));
  const connection = symbols.receiverOnStack(sp, 'net/http.(*persistConn).writeLoop');
  if (connection !== undefined) {
    const connectionOf = (stack: number) =>
      symbols.receiverOnStack(stack, 'net/http.(*persistConn).roundTrip');
    return goroutines.waitingStacks().filter((stack) => connectionOf(stack) === connection);
  }
  // The type has a prefix in net/http, and none in golang.org/x/net/http2.
  if (isIn(sp, 'clientStream).doRequest')) return goroutines.parentStack();
  if (grpcPath === undefined) return [sp];
  // For `/etcdserverpb.KV/Put`, protoc generates `(*kVClient).Put`.
  const [service = '', method] = grpcPath.split(/[./]/).slice(-2);
  return goroutines.waitingStacks().filter((stack) => isIn(stack, `${service.slice(1)}Client).${method}`));
}
