/**
 * Follows each HTTP/1 request that a Go process serves to the SQL statements that it causes. Go's servers
 * read a request and run its handler in one goroutine, and its drivers send a statement in the caller's. So
 * a statement belongs to the request that its goroutine has read and not yet answered, or to the one for
 * which its goroutine was started.
 */
import { headerValues, HttpDecoder } from '../../protocols/http1.ts';
import { dataAccessOf, type ServedRequest } from '../../run/machines/data_access.ts';
import { GraphQlBody } from '../../run/machines/graphql_body.ts';
import { isInterim } from '../../run/machines/http_tap.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import { tapRequests } from '../../run/machines/request_tap.ts';
import type { ConnectionTap } from '../../world/tcp_segment.ts';
import type { Goroutines } from './goroutines.ts';
import { StreamHandlers } from './stream_handlers.ts';
import { msg } from '../../base/message.ts';

const tracingLimit = msg('writes/go-limit', 'and in Go it follows only the goroutines of a handler');

function combine(taps: readonly Partial<ConnectionTap>[]): ConnectionTap {
  return {
    onRead: (bytes) => taps.forEach((tap) => tap.onRead?.(bytes)),
    onWrite: (bytes) => taps.forEach((tap) => tap.onWrite?.(bytes)),
    onClose: () => taps.forEach((tap) => tap.onClose?.()),
    hidesClose: (isByFault) => taps.some((tap) => tap.hidesClose?.(isByFault)),
  };
}

/** Follows the requests of a process to their ends, and to their statements if there is a SQL server. */
export function followRequests(host: ProcessHost, goroutines: Goroutines): void {
  const record = dataAccessOf(host.world);
  record.tracingLimits.add(tracingLimit);
  /** By goroutine id. A goroutine up to `newestId` is older than the request, so it works for another. */
  const unanswered = new Map<number, { readonly request: ServedRequest; readonly newestId: number }>();
  const tap = (): ConnectionTap => {
    const [requests, responses] = [new HttpDecoder('request'), new HttpDecoder('response')];
    let current: { readonly request: ServedRequest; readonly goroutine: number } | undefined;
    /** The response that is being written. */
    let result: { readonly request: ServedRequest; readonly body: GraphQlBody } | undefined;
    const release = (): void => {
      if (current !== undefined) unanswered.delete(current.goroutine);
      current = undefined;
    };
    return {
      onRead(bytes) {
        for (const part of requests.push(bytes)) {
          if (part.kind !== 'head') continue;
          const [method = '', target = ''] = part.title.split(' ');
          const [goroutine = 0] = goroutines.runningIds();
          current = { request: record.addRequest(host, method, target), goroutine };
          unanswered.set(goroutine, { request: current.request, newestId: goroutines.newestId() });
        }
      },
      onWrite(bytes) {
        responses.isResponseToHead = current?.request.method === 'HEAD';
        for (const part of responses.push(bytes)) {
          if (part.kind === 'body') result?.body.add(part.bytes);
          if (part.kind === 'end' && result !== undefined) result.request.hasErrors = result.body.hasErrors();
          if (part.kind !== 'head' || isInterim(part.status) || current === undefined) continue;
          current.request.status = part.status;
          const [encoding] = headerValues(part.headers, 'content-encoding');
          result = { request: current.request, body: new GraphQlBody(encoding) };
          release();
        }
      },
      onClose: release,
    };
  };
  // A service that runs on this runtime may have its own tap, as upstream etcd does for the programs' calls.
  host.tcp.tapAccepted ??= (socket) => {
    const handlers = new StreamHandlers(host, goroutines);
    const requests = tapRequests(host, socket, (stream) => handlers.add(stream));
    const taps = [...(record.oracles.length > 0 ? [tap()] : []), ...(requests ? [handlers, requests] : [])];
    return taps.length === 0 ? undefined : combine(taps);
  };
  record.requestFinders.set(host, () => {
    const [id = 0, parentId = 0] = goroutines.runningIds();
    const ofParent = unanswered.get(parentId);
    return (
      unanswered.get(id)?.request ??
      (ofParent !== undefined && id > ofParent.newestId ? ofParent.request : undefined)
    );
  });
}
