/**
 * Puts the simulated network beneath Node's own modules. `net`, `tls`, `dgram`, `dns`, `http` and `http2` run
 * unmodified, on replacements for the native classes that they use:
 *
 *     net.Socket, net.Server    TcpHandle, PipeHandle    socket_handles.ts
 *     tls.TLSSocket             TlsHandle                tls_handle.ts
 *     dgram.Socket              UdpHandle                udp_handle.ts
 *     dns                       ChannelHandle            dns.ts
 *
 * The native classes are gone from the whole thread, so no route leads to the real network.
 */
import thread from 'node:process';
import { assert } from '../../../../core/base/assert.ts';
import { msg } from '../../../base/message.ts';
import { startSocketTimer } from '../event_loop.ts';
import { internalBinding, requireInternal } from '../internals.ts';
import { loadAsOnLinux } from '../linux.ts';
import { currentOrNone, notSimulatedStub } from '../process.ts';
import { ChannelHandle, getaddrinfo, getnameinfo } from './dns.ts';
import { installHttp2Clock } from './http2_clock.ts';
import { installHttp2Limits } from './http2_limits.ts';
import { installHttp2Ticks } from './http2_ticks.ts';
import { installHttpParsers } from './http_parsers.ts';
import { PipeHandle, TcpHandle } from './socket_handles.ts';
import { ignoreOtherMethods, SecureContext, TlsHandle } from './tls_handle.ts';
import { UdpHandle } from './udp_handle.ts';

const refuseDescriptor = notSimulatedStub(
  'a socket on a file descriptor',
  msg('node/advice-port', 'listen on a port or a path, or connect to one'),
);

/** Replaces members of a native binding, and returns the originals. */
function replaceIn<Members extends object>(
  name: string,
  members: Members,
): Record<keyof Members, { readonly prototype: object }> {
  const binding = internalBinding(name) as Record<keyof Members, { readonly prototype: object }>;
  const originals = { ...binding };
  Object.assign(binding, members);
  return originals;
}

/**
 * Call this after the timers are simulated and before any of these modules loads: they keep what they find.
 */
export function installNetwork(): void {
  const loaded = Reflect.get(thread, 'moduleLoadList') as string[];
  assert(!loaded.includes('NativeModule net'), 'node:net was loaded before its bindings were replaced');
  replaceIn('tcp_wrap', { TCP: TcpHandle });
  replaceIn('pipe_wrap', { Pipe: PipeHandle });
  replaceIn('udp_wrap', { UDP: UdpHandle });
  const { ChannelWrap } = replaceIn('cares_wrap', { getaddrinfo, getnameinfo, ChannelWrap: ChannelHandle });
  for (const name of Object.getOwnPropertyNames(ChannelWrap.prototype))
    if (name.startsWith('query') && !(name in ChannelHandle.prototype))
      Reflect.set(ChannelHandle.prototype, name, Reflect.get(ChannelHandle.prototype, 'queryOther'));
  const wrap = (...args: ConstructorParameters<typeof TlsHandle>): TlsHandle => new TlsHandle(...args);
  ignoreOtherMethods(
    TlsHandle.prototype,
    replaceIn('tls_wrap', { wrap, TLSWrap: TlsHandle }).TLSWrap.prototype,
  );
  ignoreOtherMethods(SecureContext.prototype, replaceIn('crypto', { SecureContext }).SecureContext.prototype);
  // Node would ask about the host's descriptor of that number. A program's standard streams are not sockets.
  Object.assign(requireInternal('internal/util') as object, {
    guessHandleType: (descriptor: number) => (descriptor <= 2 ? 'FILE' : refuseDescriptor()),
  });
  // The idle timeouts of sockets and of HTTP/2 sessions and streams.
  Object.assign(requireInternal('internal/timers') as object, {
    setUnrefTimeout: startSocketTimer,
    reuseOrCreateUnrefTimeout: (
      _: unknown,
      callback: (owner: unknown) => void,
      delayMs: number,
      owner: unknown,
    ) => startSocketTimer(() => callback(owner), delayMs, owner),
  });
  // The `date` header, which Node would cache for the whole thread.
  const utcDate = (): string => new Date(currentOrNone()?.wallMs ?? 0).toUTCString();
  Object.assign(requireInternal('internal/http') as object, {
    utcDate,
    utcDateHeader: () => `Date: ${utcDate()}\r\n`,
  });
  loadAsOnLinux('net');
  installHttpParsers();
  installHttp2Ticks();
  installHttp2Clock();
  installHttp2Limits();
  // `net` would load these on first use, during whichever process happens to run.
  for (const name of ['dns', 'cluster']) requireInternal(name);
}
