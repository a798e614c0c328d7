/**
 * The handle beneath Node's `tls.TLSSocket`, and the context beneath its keys and certificates, in place of
 * OpenSSL. sim/world/tls.ts has the handshake. ALPN and SNI work, and each side sees the other's certificate.
 * Nothing is verified or encrypted, because a program's certificates name its production hosts.
 */
import { msg } from '../../../base/message.ts';
import { formatHello, type Hello, parseHello } from '../../../world/tls.ts';
import { internalBinding } from '../internals.ts';
import { type Callback, current, notSimulatedStub, soon } from '../process.ts';
import { errno } from './addresses.ts';
import {
  type Completion,
  type NativeStream,
  ownerOf,
  StreamHandle,
  streamBinding,
  writeTo,
} from './stream_handle.ts';

const { parseX509 } = internalBinding('crypto') as { parseX509: (bytes: Buffer) => { toLegacy(): object } };
const unverified = msg(
  'node/tls-unverified',
  'TLS keys and certificates were not verified, because the handshake is simulated.',
);
const noEncryption = msg('node/advice-no-encryption', 'TLS connections have no keys');

/** Stands in for OpenSSL's context. It parses nothing, so a placeholder does for a key or a certificate. */
export class SecureContext {
  /** The first certificate, in PEM format. */
  certificate: string | undefined;
  private ticketKeys: Buffer = Buffer.alloc(48);

  setCert(certificates: string | Uint8Array): void {
    const text = typeof certificates === 'string' ? certificates : Buffer.from(certificates).toString();
    this.certificate ??= /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/.exec(text)?.[0];
  }

  getTicketKeys(): Buffer {
    return this.ticketKeys;
  }

  setTicketKeys(keys: Buffer): void {
    this.ticketKeys = Buffer.from(keys);
  }
}

/** Gives a class an empty version of each method of a native class that it lacks. */
export function ignoreOtherMethods(own: object, native: object): void {
  for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(native)))
    if (typeof value === 'function' && !(name in own))
      Object.defineProperty(own, name, { value: () => undefined, writable: true, configurable: true });
}

/** Parses a list of ALPN protocols in wire format, in which each name follows its length. */
function parseProtocols(list: Uint8Array): string[] {
  const [length = 0] = list;
  if (list.length === 0) return [];
  return [
    Buffer.from(list.subarray(1, 1 + length)).toString('latin1'),
    ...parseProtocols(list.subarray(1 + length)),
  ];
}

function formatProtocols(names: readonly string[]): Buffer {
  return Buffer.from(names.map((name) => String.fromCharCode(name.length) + name).join(''), 'latin1');
}

/** Returns an error like OpenSSL's, with a code such as ERR_SSL_WRONG_VERSION_NUMBER. */
function sslError(reason: string): Error {
  const code = `ERR_SSL_${reason.toUpperCase().replaceAll(' ', '_')}`;
  return Object.assign(new Error(`error:SSL routines::${reason}`), { library: 'SSL routines', reason, code });
}

/** Returns Node's native object for a certificate, or undefined if it is missing or a placeholder. */
function parseCertificate(text: string | undefined): { toLegacy(): object } | undefined {
  try {
    return text === undefined ? undefined : parseX509(Buffer.from(text));
  } catch {
    return undefined;
  }
}

/** Returns the value of the own property whose key is a symbol of Node's with this description. */
function hiddenProperty(holder: object | undefined, description: string): unknown {
  const key = Object.getOwnPropertySymbols(holder ?? {}).find((each) => each.description === description);
  return key && Reflect.get(holder as object, key);
}

/**
 * One end of a TLS connection, on top of another handle. Node adds `close`, and the methods that only forward
 * to that handle, to the prototype.
 */
export class TlsHandle extends StreamHandle {
  // Node sets these.
  declare onhandshakedone: () => void;
  declare onerror: (error: Error) => void;
  declare oncertcb: (hello: { servername: string }) => void;
  declare ALPNCallback?: (offered: Buffer) => number | undefined;
  declare sni_context?: unknown;

  private readonly transport: NativeStream & { readonly writeQueueSize?: number };
  private context: SecureContext;
  private readonly isServer: boolean;
  private state: 'handshake' | 'established' | 'failed' = 'handshake';
  /** The bytes received during the handshake, with one byte per character. */
  private received = '';
  private peer: Hello | null = null;
  private servername: string | undefined;
  private protocols: readonly string[] = [];
  private protocol: string | undefined;
  private hasStarted = false;
  private hasCertCallback = false;
  private requestsCertificate = false;
  private requiresCertificate = false;
  /** The writes that wait for the handshake or for the transport. Null bytes end the stream. */
  private outbox: { readonly bytes: Uint8Array | null; readonly onComplete: Completion }[] = [];
  /** A write that the transport is busy with. It accepts only one at a time. */
  private inProgress: Completion | null;
  private waitingHello: Uint8Array | null = null;

  /** `isBusy` means that the transport still has a write of its previous user. */
  constructor(transport: NativeStream, context: SecureContext, isServer: boolean, isBusy: boolean) {
    super();
    this.transport = transport;
    this.context = context;
    this.isServer = isServer;
    // Node does not start this handle if the socket beneath it has started the transport.
    this.isReading = true;
    this.inProgress = isBusy ? () => undefined : null;
    transport.onread = (buffer) => {
      const { streamBaseState, kReadBytesOrError, kArrayBufferOffset } = streamBinding;
      const length = streamBaseState[kReadBytesOrError] as number;
      if (length < 0) this.receiveEnd(length);
      else if (buffer !== undefined)
        this.receive(Buffer.from(buffer, streamBaseState[kArrayBufferOffset], length));
    };
  }

  get writeQueueSize(): number {
    return this.transport.writeQueueSize ?? 0;
  }

  // --- The handshake

  /** Starts a client's handshake. As with OpenSSL, the first write does that too. */
  start(): void {
    if (this.isServer || this.hasStarted) return;
    this.hasStarted = true;
    const options = hiddenProperty(ownerOf(this) as object, 'connect-options');
    Object.assign(options ?? {}, { checkServerIdentity: () => undefined });
    const { servername, protocols, context } = this;
    this.sendHello({ type: 'client', servername, protocols, certificate: context.certificate });
  }

  receive(bytes: Buffer): void {
    if (this.state === 'established') return this.deliver(bytes);
    if (this.state === 'failed' || this.isClosed) return;
    this.received += bytes.toString('latin1');
    const parsed = this.peer === null ? parseHello(this.received) : 'incomplete';
    if (parsed === 'incomplete') return;
    if (parsed === 'notTls')
      return this.fail(
        this.isServer && /^(?:GET|POST|HEAD|PUT) /.test(this.received)
          ? 'http request'
          : 'wrong version number',
      );
    const { hello, length } = parsed;
    if (hello.type !== (this.isServer ? 'client' : 'server'))
      return this.fail(hello.reason ?? 'unexpected message');
    this.peer = hello;
    this.received = this.received.slice(length);
    if (!this.isServer) return this.establish(hello.protocols?.[0]);
    this.servername = hello.servername;
    Object.assign(ownerOf(this) as object, { servername: this.getServername() });
    if (this.hasCertCallback) this.oncertcb({ servername: hello.servername ?? '' });
    else this.certCbDone();
  }

  /** `status` is EOF or another error number. */
  private receiveEnd(status: number): void {
    if (this.state === 'handshake') this.state = 'failed';
    this.deliver(status);
    soon(() => this.flush());
  }

  /** Continues a server's handshake, after its SNICallback if it has one. */
  certCbDone(): void {
    if (this.sni_context !== undefined && !(this.sni_context instanceof SecureContext))
      return this.onerror(new TypeError('Invalid SNI context'));
    const { protocols: offered = [], certificate } = this.peer as Hello;
    const negotiates = offered.length > 0 && (this.ALPNCallback !== undefined || this.protocols.length > 0);
    const protocol = negotiates ? this.selectProtocol(offered) : undefined;
    if (this.isClosed || this.state === 'failed') return;
    if (negotiates && protocol === undefined)
      return this.fail('no application protocol', 'tlsv1 alert no application protocol');
    if (this.requiresCertificate && certificate === undefined)
      return this.fail('peer did not return a certificate', 'tlsv13 alert certificate required');
    this.context = this.sni_context ?? this.context;
    this.sendHello({
      type: 'server',
      protocols: protocol === undefined ? [] : [protocol],
      certificate: this.context.certificate,
    });
    this.establish(protocol);
  }

  private selectProtocol(offered: readonly string[]): string | undefined {
    if (this.ALPNCallback === undefined) return this.protocols.find((name) => offered.includes(name));
    const list = formatProtocols(offered);
    const offset = this.ALPNCallback(list);
    return offset === undefined ? undefined : parseProtocols(list.subarray(offset))[0];
  }

  private establish(protocol: string | undefined): void {
    this.protocol = protocol;
    this.state = 'established';
    current().system.send.noteUnchecked(unverified);
    this.onhandshakedone();
    this.flush();
    if (this.received !== '') this.deliver(Buffer.from(this.received, 'latin1'));
    this.received = '';
  }

  /** As with OpenSSL, a write that is waiting reports the failure first, as EPROTO. */
  private fail(reason: string, alert?: string): void {
    this.state = 'failed';
    if (alert !== undefined) this.sendHello({ type: 'alert', reason: alert });
    const error = sslError(reason);
    this.errorDetail = error.message;
    this.flush();
    this.onerror(error);
  }

  // --- Reading and writing

  protected onReadingChanged(): number {
    return this.isReading ? this.transport.readStart() : this.transport.readStop();
  }

  private sendHello(hello: Hello): void {
    this.waitingHello = formatHello(hello);
    this.flush();
  }

  protected send(bytes: Uint8Array, onComplete: Completion): number | null {
    this.start();
    // As with OpenSSL, a write is never over at once.
    let isSending = true;
    const complete: Completion = (status) =>
      void (isSending ? soon(() => onComplete(status)) : onComplete(status));
    this.outbox.push({ bytes, onComplete: complete });
    this.flush();
    isSending = false;
    return null;
  }

  protected sendEnd(onComplete: Completion): number {
    this.outbox.push({ bytes: null, onComplete });
    soon(() => this.flush());
    return 0;
  }

  private transmit(bytes: Uint8Array | null, onComplete: Completion): number | null {
    const { transport } = this;
    const oncomplete: Completion = (result) => this.onTransmitted(result);
    const status =
      bytes === null
        ? transport.shutdown(Object.assign(new streamBinding.ShutdownWrap(), { oncomplete }))
        : writeTo(transport, bytes, oncomplete);
    if (status !== null && (bytes !== null || status !== 0)) return status;
    this.inProgress = onComplete;
    return null;
  }

  private onTransmitted(status: number): void {
    const { inProgress, waitingHello } = this;
    this.inProgress = null;
    if (waitingHello !== null) this.flush();
    inProgress?.(status);
    this.flush();
  }

  private flush(): void {
    const { waitingHello } = this;
    if (waitingHello !== null && this.inProgress === null) {
      this.waitingHello = null;
      this.transmit(waitingHello, () => undefined);
    }
    while (this.state !== 'handshake' && this.inProgress === null && !this.isClosed) {
      const next = this.outbox.shift();
      if (next === undefined) return;
      const isRefused = this.state === 'failed' && next.bytes !== null;
      const status = isRefused
        ? errno(this.errorDetail === undefined ? 'EPIPE' : 'EPROTO')
        : this.transmit(next.bytes, next.onComplete);
      if (status !== null) next.onComplete(status);
    }
  }

  writesIssuedByPrevListenerDone(): void {
    this.onTransmitted(0);
  }

  destroySSL(): void {
    this.isClosed = true;
    for (const { onComplete } of this.outbox.splice(0)) onComplete(errno('ECANCELED'));
  }

  // --- Settings and results

  setVerifyMode(requestsCertificate: boolean, rejectsUnauthorized: boolean): void {
    this.requestsCertificate = requestsCertificate;
    this.requiresCertificate = requestsCertificate && rejectsUnauthorized;
  }

  enableCertCb(): void {
    this.hasCertCallback = true;
  }

  setKeyCert(context: SecureContext): void {
    this.context = context;
  }

  setALPNProtocols(list: Uint8Array): void {
    this.protocols = parseProtocols(list);
  }

  getALPNNegotiatedProtocol(): string | false {
    return this.protocol ?? false;
  }

  setServername(name: string): void {
    this.servername = name;
  }

  getServername(): string | false {
    return this.servername ?? false;
  }

  /** A real client sends its certificate only if the server asks for it. */
  private get peerCertificate(): string | undefined {
    return this.requestsCertificate ? this.peer?.certificate : undefined;
  }

  hasPeerCertificate(): boolean {
    return this.peerCertificate !== undefined;
  }

  verifyError(): Error | null {
    if (!this.isServer || this.hasPeerCertificate()) return null;
    return Object.assign(new Error('unable to get issuer certificate'), {
      code: 'UNABLE_TO_GET_ISSUER_CERT',
    });
  }

  getPeerCertificate(): object {
    return { ...parseCertificate(this.peerCertificate)?.toLegacy() };
  }

  getCertificate(): object {
    return { ...parseCertificate(this.context.certificate)?.toLegacy() };
  }

  getPeerX509Certificate(): unknown {
    return parseCertificate(this.peerCertificate);
  }

  getX509Certificate(): unknown {
    return parseCertificate(this.context.certificate);
  }

  getCipher(): object {
    return { name: 'TLS_AES_256_GCM_SHA384', standardName: 'TLS_AES_256_GCM_SHA384', version: 'TLSv1.3' };
  }

  getProtocol(): string {
    return 'TLSv1.3';
  }

  getEphemeralKeyInfo(): object | null {
    return this.isServer ? null : {};
  }

  getSharedSigalgs(): string[] {
    return [];
  }

  isSessionReused(): boolean {
    return false;
  }

  setMaxSendFragment(bytes: number): number {
    return Number(bytes >= 512 && bytes <= 16_384);
  }

  readonly renegotiate: Callback = notSimulatedStub('TLSSocket.renegotiate', noEncryption);
  readonly exportKeyingMaterial: Callback = notSimulatedStub('TLSSocket.exportKeyingMaterial', noEncryption);
  readonly enablePskCallback: Callback = notSimulatedStub('the TLS option pskCallback', noEncryption);
}
