/** The gRPC connection to one member: endpoint parsing, TLS settings, calls and streams. */
import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { checkServerIdentity, type ConnectionOptions, createSecureContext } from 'node:tls';
import {
  type ChannelCredentials,
  Client as GrpcClient,
  type ClientDuplexStream,
  type ClientReadableStream,
  connectivityState,
  credentials,
  logVerbosity,
  Metadata,
  setLogVerbosity,
} from '@grpc/grpc-js';
import { type ErrorResponse, type GrpcCode, grpcCodes } from '../../core/api/errors.ts';
import type { Rpc } from '../../core/api/rpcs.ts';
import type { ByteString } from '../../core/base/bytes.ts';
import { reasonOf } from '../../core/serve/config/errors.ts';
import { methodOf } from '../../core/serve/endpoints/grpc_server.ts';
import { badArgs, fileReason } from './failure.ts';
import type { FlagValues } from './flags.ts';

/** A client endpoint in etcdctl's syntax: `host:port`, or an http, https, unix or unixs URL. */
export interface Endpoint {
  /** The endpoint as the user wrote it, for output. */
  readonly text: string;
  /** The gRPC target string. */
  readonly target: string;
  /** Whether the URL's scheme asks for TLS. Null if the endpoint has no scheme. */
  readonly isSecure: boolean | null;
}

const schemes: Readonly<Record<string, boolean>> = { http: false, https: true, unix: false, unixs: true };

export function parseEndpoint(given: string): Endpoint {
  const text = given.trim();
  const match = /^([a-z]+):\/\/([^/]*)(.*)$/.exec(text);
  const secure = match === null ? undefined : schemes[match[1] as string];
  if (match === null || secure === undefined) return { text, target: `dns:${text}`, isSecure: null };
  const [, scheme = '', host = '', path = ''] = match;
  const isSocket = scheme.startsWith('unix');
  return { text, target: isSocket ? `unix:${host}${path}` : `dns:${host}`, isSecure: secure };
}

export interface TlsChoice {
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
  readonly skipsVerification: boolean;
  /**
   * If true, an endpoint without a scheme uses plaintext, unless a CA file or a client certificate is given.
   */
  readonly insecureTransport: boolean;
}

export function tlsChoiceOf(flags: FlagValues): TlsChoice {
  return {
    caFile: flags.text('cacert'),
    certFile: flags.text('cert'),
    keyFile: flags.text('key'),
    skipsVerification: flags.isSet('insecure-skip-tls-verify'),
    insecureTransport: flags.isSet('insecure-transport'),
  };
}

/**
 * Returns the TLS options for an HTTPS request that is not gRPC, such as reading /metrics. Throws CtlFailure
 * if a file cannot be read.
 */
export function clientTlsOf(tls: TlsChoice): ConnectionOptions {
  const [ca, cert, key] = [read(tls.caFile), read(tls.certFile), read(tls.keyFile)];
  return {
    ...(ca === null ? {} : { ca }),
    ...(cert === null ? {} : { cert }),
    ...(key === null ? {} : { key }),
    rejectUnauthorized: !tls.skipsVerification,
  };
}

/** Chooses between TLS and plaintext by the endpoint's scheme. Without a scheme, the TLS flags decide. */
export function credentialsFor({ isSecure, target }: Endpoint, tls: TlsChoice): ChannelCredentials {
  const { caFile, certFile, keyFile, skipsVerification, insecureTransport } = tls;
  const files = { ca: read(caFile), cert: read(certFile), key: read(keyFile) };
  if ((files.cert === null) !== (files.key === null))
    throw badArgs(`KeyFile and CertFile must both be present[key: ${keyFile}, cert: ${certFile}]`);
  const isWanted = caFile !== '' || certFile !== '' || !insecureTransport;
  if (!(isSecure ?? isWanted)) return credentials.createInsecure();
  checkFiles(tls, files);
  const address = ipAddressOf(target);
  return credentials.createSsl(files.ca, files.key, files.cert, {
    rejectUnauthorized: !skipsVerification,
    checkServerIdentity: (name, certificate) => checkServerIdentity(address ?? name, certificate),
  });
}

/**
 * The TLS server name for an IP address. grpc-js always sends a name, and Node rejects an address as one. The
 * certificate is still checked against the address.
 */
const placeholderName = 'invalid';

/** Returns the host of a gRPC target, if that is an IP address. */
function ipAddressOf(target: string): string | undefined {
  const host = URL.parse(target.replace(/^dns:/, 'https://'))?.hostname.replaceAll(/[[\]]/g, '') ?? '';
  return isIP(host) === 0 ? undefined : host;
}

function read(path: string): Buffer | null {
  if (path === '') return null;
  try {
    return readFileSync(path);
  } catch (error) {
    throw badArgs(fileReason('open', path, error));
  }
}

type Files = { readonly [name in 'ca' | 'cert' | 'key']: Buffer | null };

function checkFiles({ caFile, certFile, keyFile }: TlsChoice, { ca, cert, key }: Files): void {
  try {
    createSecureContext({
      ...(ca === null ? {} : { ca }),
      ...(cert === null || key === null ? {} : { cert, key }),
    });
  } catch (error) {
    const names = [caFile, certFile, keyFile].filter((name) => name !== '').join(', ');
    throw badArgs(`tls: ${names}: expected certificates and a key in PEM: ${reasonOf(error)}`);
  }
}

export interface ChannelOptions {
  readonly target: string;
  readonly credentials: ChannelCredentials;
  readonly dialTimeoutMs: number;
  readonly keepaliveMs: number;
  readonly keepaliveTimeoutMs: number;
}

/** A gRPC call or stream. */
interface Cancellable {
  cancel(): void;
}

/** Converts a gRPC status to an error response. */
export function errorOf(failure: object): ErrorResponse {
  const error = failure as { readonly code?: number; readonly details?: string };
  const code = (error.code ?? grpcCodes.UNKNOWN) as GrpcCode;
  return { kind: 'error', code, message: error.details ?? '' };
}

/** The initial reconnect backoff, similar to that of etcd's client. */
const reconnectMs = 100;
const reconnectMsMax = 1000;

/**
 * The shortest interval between keepalive pings, as in etcd's Go client. etcd closes connections that ping
 * too often.
 */
const keepaliveMsMin = 10_000;

/** Turns off grpc-js's own logging. `detcd etcd ctl` calls this unless --debug is given. */
export function silenceGrpc(): void {
  setLogVerbosity(logVerbosity.NONE);
}

/** The connection to one member. */
export class Channel {
  private readonly client: GrpcClient;
  private readonly dialTimeoutMs: number;
  private readonly activeCalls = new Set<Cancellable>();

  constructor(options: ChannelOptions) {
    this.dialTimeoutMs = options.dialTimeoutMs;
    this.client = new GrpcClient(options.target, options.credentials, {
      'grpc.max_receive_message_length': -1,
      'grpc.max_send_message_length': -1,
      'grpc.keepalive_time_ms': Math.max(keepaliveMsMin, options.keepaliveMs),
      'grpc.keepalive_timeout_ms': options.keepaliveTimeoutMs,
      'grpc.initial_reconnect_backoff_ms': reconnectMs,
      'grpc.max_reconnect_backoff_ms': reconnectMsMax,
      'grpc.use_local_subchannel_pool': 1,
      'grpc.enable_retries': 0,
      ...(ipAddressOf(options.target) !== undefined && { 'grpc.ssl_target_name_override': placeholderName }),
    });
  }

  /** Calls `done` with true once connected, or with false if the attempt fails or times out. */
  connect(done: (connected: boolean) => void): void {
    const channel = this.client.getChannel();
    const deadline = Date.now() + this.dialTimeoutMs;
    const check = (isFirst: boolean): void => {
      const state = channel.getConnectivityState(true);
      if (state === connectivityState.READY) done(true);
      else if (
        state === connectivityState.SHUTDOWN ||
        (state === connectivityState.TRANSIENT_FAILURE && !isFirst)
      )
        done(false);
      else if (state === connectivityState.TRANSIENT_FAILURE) setImmediate(done, false);
      else
        channel.watchConnectivityState(state, deadline, (error) => {
          if (error === undefined || error === null) check(false);
          else done(false);
        });
    };
    check(true);
  }

  unary<Request, Response>(
    rpc: Rpc<Request, Response>,
    request: Request,
    token: ByteString | undefined,
    done: (result: Response | ErrorResponse, failed: boolean) => void,
  ): void {
    const { path, requestSerialize, responseDeserialize } = methodOf(rpc, 'unary');
    const call = this.client.makeUnaryRequest(
      path,
      requestSerialize,
      responseDeserialize,
      request,
      metadataOf(token),
      (error, response) => {
        this.activeCalls.delete(call);
        if (error !== null) done(errorOf(error), true);
        else done(response as Response, false);
      },
    );
    this.activeCalls.add(call);
  }

  duplex<Request, Response>(
    rpc: Rpc<Request, Response>,
    token: ByteString | undefined,
    requiresLeader: boolean,
  ): ClientDuplexStream<Request, Response> {
    const { path, requestSerialize, responseDeserialize } = methodOf(rpc, 'bothStream');
    const metadata = metadataOf(token);
    // Make a member that has lost its leader end the stream instead of hanging (clientv3: WithRequireLeader).
    if (requiresLeader) metadata.set('hasleader', 'true');
    return this.keep(
      this.client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize, metadata),
    );
  }

  download<Request, Response>(
    rpc: Rpc<Request, Response>,
    request: Request,
    token: ByteString | undefined,
  ): ClientReadableStream<Response> {
    const { path, requestSerialize, responseDeserialize } = methodOf(rpc, 'serverStream');
    return this.keep(
      this.client.makeServerStreamRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        metadataOf(token),
      ),
    );
  }

  private keep<Call extends Cancellable & NodeJS.EventEmitter>(call: Call): Call {
    this.activeCalls.add(call);
    const forget = (): void => void this.activeCalls.delete(call);
    call.on('end', forget);
    // This listener also prevents an unhandled 'error' event when `close` cancels the stream.
    call.on('error', forget);
    return call;
  }

  close(): void {
    for (const call of this.activeCalls) call.cancel();
    this.activeCalls.clear();
    this.client.close();
  }
}

function metadataOf(token: ByteString | undefined): Metadata {
  const metadata = new Metadata();
  if (token !== undefined) metadata.set('token', token);
  return metadata;
}
