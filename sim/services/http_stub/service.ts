/**
 * A stub of a third party's HTTP API. It stands for a system that the test does not own, so it is up before
 * any other machine, and the default nemesis neither crashes nor pauses it. Of the stub's own faults
 * (faults.ts), the default nemesis injects only those in the `faults` option. The stub uses nothing but the
 * public `Service` interface.
 */
import * as z from 'zod';
import { nsPerMs } from '../../../core/limits.ts';
import { checkInput, plainFunction, wholeNumber } from '../../base/input.ts';
import { parseJson } from '../../base/parse_json.ts';
import { aDuration, type MachineRef } from '../../faults/fields.ts';
import type { Nemesis } from '../../faults/nemesis.ts';
import { withParameters } from '../../faults/parameters.ts';
import { discardPromise, type ProcessHost, ScenarioCodeError } from '../../run/machines/process.ts';
import type { Service } from '../../run/scenario/service.ts';
import { ArmedFaults, defaultDelayMs, defineStubFault, type StubFault, stubFaults } from './faults.ts';
import { type Exchange, serveConnection } from './server.ts';
import { parseParameters, type WireRequest, type WireResponse } from './wire.ts';

/** A request, as the stub's handler gets it. */
export interface StubRequest {
  /** The HTTP method, such as `POST`. */
  readonly method: string;
  /** The URL's path, without the query string. */
  readonly path: string;
  /** The parameters of the query string. */
  readonly query: Readonly<Record<string, string>>;
  /**
   * The headers. Names are lower-cased, as in `node:http`: read `headers['idempotency-key']`, because
   * `headers['Idempotency-Key']` is always undefined.
   */
  readonly headers: Readonly<Record<string, string>>;
  /** The body, decoded as UTF-8. */
  readonly body: string;
  /** The body parsed as JSON, or as a form if that is its content type. Undefined if it is neither. */
  // The fields are the program's own, and a handler should be able to use them without a cast.
  // oxlint-disable-next-line typescript/no-explicit-any
  readonly data: any;
  /** The name of the machine that sent it. */
  readonly from: string;
  /** The virtual time of its arrival, unaffected by any machine's clock skew. */
  readonly atMs: number;
}

/** The HTTP response that a stub's handler returns. */
export interface StubResponse {
  /** The HTTP status code (default 200). */
  readonly status?: number;
  /** The response headers, by name. */
  readonly headers?: Readonly<Record<string, string>>;
  /** A string is sent as it is, and anything else as JSON (default: `{}`). */
  readonly body?: unknown;
  /** The virtual time that the response takes (default 0). The handler's effect is immediate. */
  readonly delayMs?: number;
}

/** A request that a stub has received, and what became of it. */
export interface ReceivedRequest extends StubRequest {
  /** Whether the handler ran. It does not under `rateLimit` and `serverError`. */
  readonly handled: boolean;
  /** The status of the response, or null under `lostResponse`. */
  readonly status: number | null;
  /** The fault that hit the request, or null. */
  readonly fault: StubFault | null;
}

/** Options of `httpStub`. */
export interface HttpStubOptions<State = undefined> {
  /**
   * Creates the handler's state for one run. Keep all that the handler changes here: a variable outside
   * would carry over into the next run. The state survives a crash of the stub.
   */
  state?(this: void): State;
  /**
   * Handles a request synchronously. Returning nothing responds 200 with `{}`, which is also the default.
   *
   * `log(topic, fields)` logs an effect, which properties read with `logs(topic)`. The line also names the
   * request, its sender and its injected fault. Check these lines rather than `state`, so that a failure
   * shows the requests that caused it.
   */
  handle?(
    this: void,
    request: StubRequest,
    state: State,
    log: (topic: string, fields?: object) => void,
  ): StubResponse | void;
  /** The faults that the default nemesis may inject, in its `service` family (default: none). */
  readonly faults?: readonly StubFault[];
  /** The ports to listen on (default 80 and 443). All but 80 accept both `http:` and `https:`. */
  readonly ports?: readonly number[];
}

/** The state of a stub, which properties read as `services.NAME`. */
export interface HttpStubState<State = undefined> {
  /** All requests so far, in the order of their arrival. */
  readonly requests: readonly ReceivedRequest[];
  /** The handler's state. */
  readonly state: State;
}

/** Options of `nemesis.stubFault`. */
export interface StubFaultOptions {
  /** The number of requests to hit (default 1). 0 ends the fault. */
  readonly requests?: number;
  /** The delay of a `slowResponse`, in whole milliseconds (default 10,000). */
  readonly delayMs?: number;
}

/** The methods that a stub adds to the nemesis. */
export interface HttpStubNemesisMethods {
  /** Injects a fault into a stub's next requests, whether or not the stub's `faults` list it. */
  stubFault(stub: MachineRef, fault: StubFault, options?: StubFaultOptions): void;
}

const aStubFault = z.enum(stubFaults);
const optionsSchema = z
  .strictObject({
    state: plainFunction,
    handle: plainFunction,
    faults: z.array(aStubFault),
    ports: z.array(wholeNumber(1, 65_535)).min(1),
  })
  .partial();
const responseSchema = z
  .strictObject({
    status: wholeNumber(200, 599),
    headers: z.record(z.string(), z.string()),
    body: z.unknown(),
    delayMs: aDuration,
  })
  .partial();
const verbSchema = z.strictObject({
  fault: aStubFault,
  options: z.strictObject({ requests: wholeNumber(0), delayMs: wholeNumber(0) }).partial(),
});

/**
 * A stub of a third party's HTTP API, which programs reach by its name in `machines`. The default nemesis
 * does not crash it. Throws UsageError for an invalid option, and during a run for an invalid response.
 *
 * @example
 * import { httpStub, node, scenario, unique } from 'detcd';
 *
 * const pay = httpStub({
 *   state: () => ({ charges: 0 }),
 *   handle({ data }, state, log) {
 *     log('charged', { order: data.order });
 *     return { status: 201, body: { id: ++state.charges } };
 *   },
 *   faults: ['rateLimit', 'lostResponse'],
 * });
 *
 * export default scenario({
 *   machines: { shop: node('./shop.ts'), 'pay.example': pay },
 *   check: ({ logs }) => unique(logs('charged'), 'order'),
 * });
 */
export function httpStub<State = undefined>(
  options: HttpStubOptions<State> = {},
): Service<HttpStubState<State>, never, HttpStubNemesisMethods> {
  const { faults = [], ports = [80, 443] } = checkInput(optionsSchema, options, 'httpStub()');
  return {
    kind: 'httpStub',
    members: 1,
    recoveryMs: 0,
    faults: stubFaults.map((fault) => defineStubFault(fault, faults.includes(fault))),
    create({ name, members: [number = 0], spawn }) {
      const stub = new Stub(name, number, options);
      const start = (host: ProcessHost): object => {
        for (const port of ports)
          host.tcp.listen(port, (socket) =>
            serveConnection(socket, stub.exchangeWith(host, socket.remote.machine)),
          );
        return {};
      };
      // Boot now, so that the order of `machines` does not matter to a program that calls the stub at once.
      for (const { machine } of spawn({ name: 'httpStub', start })) machine.scheduleBoot(0);
      return {
        get state() {
          return { requests: [...stub.requests], state: stub.state };
        },
        appendOnly: ['requests'],
        exempt: true,
        faultContext: stub.armed,
        nemesisMethods: stubNemesisMethods,
        recoveryGoals(step) {
          if (step === 'faulty') stub.releaseSlowResponses();
          return [];
        },
      };
    },
  };
}

function stubNemesisMethods(nemesis: Nemesis): HttpStubNemesisMethods {
  const methods: HttpStubNemesisMethods = {
    stubFault(stub, fault, options = {}) {
      checkInput(verbSchema, { fault, options }, 'stubFault');
      const { requests = 1, delayMs } = options;
      const action = { kind: fault, machine: stub, requests, ...(delayMs !== undefined && { delayMs }) };
      nemesis.inject(action);
    },
  };
  return withParameters(methods, { stubFault: ['stub', 'fault', 'options'] });
}

const serverError: StubResponse = { status: 500, body: { error: 'Internal Server Error' } };

/** The faults that replace the response. */
const faultResponses: Readonly<Partial<Record<StubFault, StubResponse>>> = {
  rateLimit: { status: 429, headers: { 'retry-after': '1' }, body: { error: 'Too Many Requests' } },
  serverError,
  serverErrorAfterEffect: serverError,
};

/** One stub in one run. It outlives its processes, as a provider's database would. */
class Stub<State> {
  readonly requests: ReceivedRequest[] = [];
  readonly state: State;
  readonly armed: ArmedFaults;
  private readonly name: string;
  private readonly handle: HttpStubOptions<State>['handle'];
  /** For each response that a `slowResponse` still delays, the function that ends the delay. */
  private readonly slowResponses = new Set<() => void>();

  constructor(name: string, machine: number, { state, handle }: HttpStubOptions<State>) {
    this.name = name;
    this.handle = handle;
    try {
      this.state = state?.() as State;
    } catch (error) {
      throw Object.assign(new ScenarioCodeError(`machines.${name}: \`state\` threw ${String(error)}`), {
        cause: error,
      });
    }
    this.armed = new ArmedFaults(machine);
  }

  /** Returns the handler of a connection from the machine `client`. */
  exchangeWith(host: ProcessHost, client: number): Exchange {
    return (wire, respond) => {
      const request = requestOf(wire, host, client);
      const { fault = null, delayMs: slowMs = defaultDelayMs } = this.armed.take() ?? {};
      const handled = fault !== 'rateLimit' && fault !== 'serverError';
      const own = handled ? this.runHandler(host, request, fault) : {};
      const response = fault === 'lostResponse' ? null : wireOf((fault && faultResponses[fault]) ?? own);
      const status = response?.status ?? null;
      this.requests.push({ ...request, handled, status, fault });
      host.log([wire.method, wire.target, status, fault].filter((part) => part !== null).join(' '));
      const { delayMs = 0 } = own;
      const send = (): void =>
        delayMs > 0 ? host.post(() => respond(response), Math.round(delayMs * nsPerMs)) : respond(response);
      if (fault === 'slowResponse') this.delay(host, slowMs, send);
      else send();
    };
  }

  /**
   * Sends the responses that `slowResponse` is still delaying. Otherwise a delay that began before the
   * recovery phase would use up the time to recover.
   */
  releaseSlowResponses(): void {
    for (const release of this.slowResponses) release();
  }

  private delay(host: ProcessHost, delayMs: number, send: () => void): void {
    const { cause } = host.machine;
    const release = (): void => {
      if (this.slowResponses.delete(release)) host.post(send, 0, cause);
    };
    this.slowResponses.add(release);
    host.post(release, delayMs * nsPerMs);
  }

  private runHandler(host: ProcessHost, request: StubRequest, fault: StubFault | null): StubResponse {
    const origin = `(${request.method} ${request.path} from ${request.from}${fault ? `, ${fault}` : ''})`;
    const log = (topic: string, fields?: object): void => {
      const json = fields && JSON.stringify(fields);
      host.log([topic, json, origin].filter((part) => part !== undefined).join(' '), { fields: json });
    };
    const response = this.handle?.(request, this.state, log) ?? {};
    // Reject a Promise explicitly, because `responseSchema` would accept it as an empty response.
    const schema = discardPromise(response)
      ? z.never('a response, because it is synchronous')
      : responseSchema;
    return checkInput(schema, response, `machines.${this.name}: the result of \`handle\``);
  }
}

function requestOf(
  { method, target, headers, body }: WireRequest,
  host: ProcessHost,
  from: number,
): StubRequest {
  const [path = '', ...query] = target.split('?');
  const isForm = headers['content-type']?.startsWith('application/x-www-form-urlencoded') === true;
  return {
    method,
    path,
    query: parseParameters(query.join('?')),
    headers,
    body,
    data: isForm ? parseParameters(body) : parseJson(body),
    from: host.world.nameOf(from),
    atMs: host.world.scheduler.nowNs / nsPerMs,
  };
}

function wireOf({ status = 200, headers = {}, body = {} }: StubResponse): WireResponse {
  const isText = typeof body === 'string';
  return {
    status,
    headers: {
      'content-type': isText ? 'text/plain; charset=utf-8' : 'application/json',
      ...Object.fromEntries(Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value])),
    },
    body: isText ? body : JSON.stringify(body),
  };
}
