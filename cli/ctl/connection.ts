/** The gRPC connection to one member: its address in etcdctl's forms, TLS by flags and address, calls and streams. */
import { readFileSync } from 'node:fs';
import { type ConnectionOptions, createSecureContext } from 'node:tls';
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

/** Where a member serves clients, in the forms that etcdctl takes: `host:port`, or an http, https, unix or unixs URL. */
export interface Endpoint {
  /** As it was given, which is how output names it. */
  readonly text: string;
  /** As gRPC takes it. */
  readonly target: string;
  /** True, false, or null: its text does not say. */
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
  /** No TLS for endpoints that do not say what they want. */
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

/** The same for a connection that is no gRPC. Throws CtlFailure. */
export function clientTlsOf(tls: TlsChoice): ConnectionOptions {
  const [ca, cert, key] = [read(tls.caFile), read(tls.certFile), read(tls.keyFile)];
  return {
    ...(ca === null ? {} : { ca }),
    ...(cert === null ? {} : { cert }),
    ...(key === null ? {} : { key }),
    rejectUnauthorized: !tls.skipsVerification,
  };
}

/** How a member is spoken to: its address decides, and where that says nothing, whether there is anything about TLS among the flags. */
export function credentialsFor({ isSecure }: Endpoint, tls: TlsChoice): ChannelCredentials {
  const { caFile, certFile, keyFile, skipsVerification, insecureTransport } = tls;
  const files = { ca: read(caFile), cert: read(certFile), key: read(keyFile) };
  if ((files.cert === null) !== (files.key === null))
    throw badArgs(`KeyFile and CertFile must both be present[key: ${keyFile}, cert: ${certFile}]`);
  const isWanted = caFile !== '' || certFile !== '' || !insecureTransport;
  if (!(isSecure ?? isWanted)) return credentials.createInsecure();
  checkFiles(tls, files);
  return credentials.createSsl(files.ca, files.key, files.cert, { rejectUnauthorized: !skipsVerification });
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

/** What can be ended. */
interface Cancellable {
  cancel(): void;
}

/** A gRPC status as the member's answer. */
export function errorOf(failure: object): ErrorResponse {
  const error = failure as { readonly code?: number; readonly details?: string };
  const code = (error.code ?? grpcCodes.UNKNOWN) as GrpcCode;
  return { kind: 'error', code, message: error.details ?? '' };
}

/** Between attempts to connect; etcd's own client begins with the same order of time. */
const reconnectMs = 100;
const reconnectMsMax = 1000;

/** Who asks more often is taken for a nuisance: etcd ends such a connection, and Go's client never goes below this either. */
const keepaliveMsMin = 10_000;

/** What gRPC itself has to say of its connections is for those who look for its faults (--debug). */
export function silenceGrpc(): void {
  setLogVerbosity(logVerbosity.NONE);
  // gRPC names the server in TLS even where that is an address, and Node finds so for everybody to read.
  process.noDeprecation = true;
}

/** The connection to one member. */
export class Channel {
  private readonly client: GrpcClient;
  private readonly dialTimeoutMs: number;
  private readonly underWay = new Set<Cancellable>();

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
    });
  }

  /** Calls back with true when there is a connection, with false when the attempt to make one failed or took too long. */
  connect(done: (connected: boolean) => void): void {
    const channel = this.client.getChannel();
    const deadline = Date.now() + this.dialTimeoutMs;
    const look = (isFirst: boolean): void => {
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
          if (error === undefined || error === null) look(false);
          else done(false);
        });
    };
    look(true);
  }

  unary<Request, Response>(
    rpc: Rpc<Request, Response>,
    request: Request,
    token: ByteString | undefined,
    done: (answer: Response | ErrorResponse, failed: boolean) => void,
  ): void {
    const { path, requestSerialize, responseDeserialize } = methodOf(rpc, 'unary');
    const call = this.client.makeUnaryRequest(
      path,
      requestSerialize,
      responseDeserialize,
      request,
      metadataOf(token),
      (error, response) => {
        this.underWay.delete(call);
        if (error !== null) done(errorOf(error), true);
        else done(response as Response, false);
      },
    );
    this.underWay.add(call);
  }

  duplex<Request, Response>(
    rpc: Rpc<Request, Response>,
    token: ByteString | undefined,
  ): ClientDuplexStream<Request, Response> {
    const { path, requestSerialize, responseDeserialize } = methodOf(rpc, 'bothStream');
    const metadata = metadataOf(token);
    // A member that is cut off from its leader is to say so rather than to keep silent (clientv3: WithRequireLeader).
    metadata.set('hasleader', 'true');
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
    this.underWay.add(call);
    const forget = (): void => void this.underWay.delete(call);
    call.on('end', forget);
    // Also heard by who uses the stream; one that was ended here has nobody else who listens.
    call.on('error', forget);
    return call;
  }

  close(): void {
    for (const call of this.underWay) call.cancel();
    this.underWay.clear();
    this.client.close();
  }
}

function metadataOf(token: ByteString | undefined): Metadata {
  const metadata = new Metadata();
  if (token !== undefined) metadata.set('token', token);
  return metadata;
}
