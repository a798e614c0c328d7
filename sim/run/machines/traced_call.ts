/**
 * A program's calls in the trace, whatever its runtime and the protocol. Each is an operation on its lane:
 *
 *     invoke   {"kind": "other", "description": "get owner", "keys": ["owner"], "isRead": true}
 *     return   {"description": "absent"}
 *
 * The operations of a workload's client are its history, so that client's calls are only logged.
 */
import {
  type CallDescription,
  GrpcDecoder,
  grpcStatusOf,
  type MessageDescription,
} from '../../protocols/grpc.ts';
import type { HeaderList } from '../../protocols/hpack.ts';
import { Kind, logLevelNames, operationKindNames, statusNames } from '../../trace/kinds.ts';
import { dispositionOf, isGrpcRejection } from '../../trace/summary/served.ts';
import type { CallFacts, RecordedCall } from '../world/recorder.ts';
import type { World } from '../world/world.ts';
import type { CallEnd, ProcessHost } from './process.ts';

type Status = (typeof statusNames)[number];

/** The most characters that the trace keeps of a request or a response, unless it is SQL. */
export const descriptionLengthMax = 200;
const shorten = (text: string): string => text.slice(0, descriptionLengthMax);

/** Marks a failure as an answer, such as a 404 (see sim/trace/summary/served.ts). */
const rejected = { isError: false };

/** The data that a request reads or writes, if its service has described it. */
type Access = Pick<MessageDescription, 'keys' | 'isRead'>;

/** One request with its response. Only the first way in which it ends counts. */
export class TracedCall {
  private readonly host: ProcessHost;
  private readonly description: string;
  /** Its `invoke` event, or -1 if it is only logged. */
  readonly event: number = -1;
  private readonly recorded: RecordedCall | undefined;
  private readonly onEnd: ((end: CallEnd) => void) | undefined;
  private hasEnded = false;

  /** Records its start. Call it inside the program's system call. */
  constructor(host: ProcessHost, description: string, facts: CallFacts, { keys, isRead }: Access = {}) {
    const { world, machine } = host;
    const { trace, recorder } = world;
    const lane = machine.number;
    this.host = host;
    this.description = description;
    if (!machine.isClient) {
      const kind = operationKindNames.indexOf('other');
      const text = trace.string(
        JSON.stringify({ kind: 'other', description, keys: keys?.map(shorten), isRead }),
      );
      this.event = trace.add(Kind.invoke, lane, machine.cause, world.nextOperationId(), lane, kind, text);
    }
    this.onEnd = host.root.callObserver?.onCall(description, facts);
    // A client's request stands for the operation that it has just begun, but a statement is only a part.
    this.recorded = recorder?.beginCall(machine, facts.sql === undefined ? undefined : this.event);
    this.addFacts(facts);
  }

  /** Passes facts to the run's recorder, if it has one. */
  addFacts(facts: CallFacts): void {
    const { world, machine } = this.host;
    if (this.recorded !== undefined) world.recorder?.addFacts(machine, this.recorded, facts);
  }

  /** Records its outcome. `fields` are added to the JSON of the `return` event. */
  end(status: Status, text: string, fields: object = {}, httpStatus?: number): void {
    if (this.hasEnded) return;
    this.addLastEvent(status, text, fields);
    this.addFacts({ outcome: { status, text } });
    this.onEnd?.({ status, text, httpStatus, isRejection: fields === rejected });
  }

  /** Records the status of its HTTP response. */
  endWithHttpStatus(status: number): void {
    const isRejected = dispositionOf(null, status) === 'rejected';
    this.end(status < 400 ? 'ok' : 'fail', String(status), isRejected ? rejected : {}, status);
  }

  /** Records that no response can arrive any more. A process that has ended sees no error. */
  abandon(): void {
    if (!this.host.hasEnded || this.onEnd !== undefined) this.end('unknown', 'no response');
    else if (!this.hasEnded && this.event >= 0) this.addLastEvent('unknown', 'the process ended', {});
  }

  private addLastEvent(status: Status, description: string, fields: object): void {
    const { trace, counts } = this.host.world;
    const { number: lane, cause } = this.host.machine;
    this.hasEnded = true;
    if (this.event < 0) {
      const text = trace.string(`${this.description}: ${description}`);
      trace.add(Kind.log, lane, cause, logLevelNames.indexOf('debug'), text);
    } else {
      const text = trace.string(JSON.stringify({ description, ...fields }));
      counts.operations[status]++;
      trace.add(
        Kind.return,
        lane,
        this.event,
        trace.arg(this.event, 0),
        statusNames.indexOf(status),
        0,
        text,
      );
    }
  }
}

/** Begins an HTTP or gRPC call, such as `GET api/orders`. */
export function traceRequest(
  host: ProcessHost,
  request: string,
  facts: CallFacts = {},
  access?: Access,
): TracedCall {
  const description = shorten(request);
  return new TracedCall(host, description, { ...facts, description }, access);
}

// --- gRPC

/** Describes gRPC messages with the first service that knows their method. Returns `{}` if none does. */
export function describeGrpc(
  world: World,
  path: string,
  request?: Uint8Array,
  response?: Uint8Array,
): CallDescription {
  for (const describe of world.callDescribers) {
    const description = describe(path, request, response);
    if (description !== null) return description;
  }
  return {};
}

/** The codes after which a call may have taken effect: Canceled, Unknown, DeadlineExceeded, Unavailable. */
const indefiniteCodes = new Set([1, 2, 4, 14]);

/**
 * Traces the calls on one gRPC stream, from its bytes. If a service knows the method, each request is a call,
 * such as the renewal of a lease. Otherwise only the first is, because the others may need no response.
 */
export class TracedGrpcStream {
  private readonly host: ProcessHost;
  private readonly path: string;
  private readonly requests = new GrpcDecoder();
  private readonly responses = new GrpcDecoder();
  private readonly pending: { readonly request: Uint8Array; readonly call: TracedCall }[] = [];
  private facts: CallFacts;
  private isUnknown = false;

  constructor(host: ProcessHost, path: string, facts: CallFacts = {}) {
    this.host = host;
    this.path = path;
    this.facts = { ...facts, grpcPath: path };
  }

  /** Adds facts to its pending and future calls. */
  addFacts(facts: CallFacts): void {
    this.facts = { ...this.facts, ...facts };
    for (const { call } of this.pending) call.addFacts(facts);
  }

  /** Takes the next data that the client has written. */
  onWrite(bytes: Uint8Array): void {
    const { host, path } = this;
    for (const request of this.requests.push(bytes)) {
      if (this.isUnknown) continue;
      const described = describeGrpc(host.world, path, request).request;
      this.isUnknown = described === undefined;
      if (described?.isOneWay === true) continue;
      this.pending.push({
        request,
        call: traceRequest(host, described?.label ?? path.slice(1), this.facts, described),
      });
    }
  }

  /** Takes the next data that the client has read. */
  onRead(bytes: Uint8Array): void {
    for (const response of this.responses.push(bytes)) {
      const [oldest] = this.pending;
      if (oldest === undefined) continue;
      const described = describeGrpc(this.host.world, this.path, oldest.request, response).response;
      if (described?.isOneWay !== true)
        this.pending.shift()?.call.end('ok', shorten(described?.label ?? 'ok'));
    }
  }

  /** Takes the server's headers or trailers. */
  onHeaders(headers: HeaderList): void {
    const status = grpcStatusOf(headers);
    if (status === undefined) return;
    const { code, text } = status;
    const failure = indefiniteCodes.has(code) ? 'unknown' : 'fail';
    for (const { call } of this.pending.splice(0))
      call.end(code === 0 ? 'ok' : failure, shorten(text), isGrpcRejection(code) ? rejected : {});
  }

  /** See `TracedCall.abandon`. */
  abandon(): void {
    for (const { call } of this.pending.splice(0)) call.abandon();
  }
}
