/**
 * sendmsg(2), recvmsg(2) and their batches on UDP sockets, which golang.org/x/net calls directly for QUIC and
 * DNS servers. No control message is received, and those that are sent are hints that can be ignored.
 */
import { isIPv4 } from 'node:net';
import { ipOf, type SocketAddress } from '../../world/ports.ts';
import type { Kernel, SystemCalls } from './kernel.ts';
import { DatagramSocket } from './udp.ts';
import { Errno } from './wasm.ts';

/** The offsets in a `struct msghdr`, and in the `struct mmsghdr` that starts with one. */
const Header = { name: 0, nameBytes: 8, parts: 16, partCount: 24, controlBytes: 40, flags: 48 } as const;
const Batch = { length: 56, bytes: 64 } as const;
const partBytes = 16;
const Family = { ipv4: 2, ipv6: 10 } as const;
const Flag = { peek: 2, truncated: 0x20 } as const;

/** Transfers the message with the header at `at`, and returns its length or a negative error number. */
type Transfer = (socket: DatagramSocket, at: number) => number;

/** Creates the calls. */
export function udpMessageCalls(kernel: Kernel): SystemCalls {
  const { memory, descriptors } = kernel;
  const partsOf = (at: number): Uint8Array[] =>
    Array.from({ length: memory.uint64(at + Header.partCount) }, (_, index) => {
      const part = memory.uint64(at + Header.parts) + index * partBytes;
      return memory.bytes(memory.uint64(part), memory.uint64(part + 8));
    });
  const nameOf = (at: number): Uint8Array =>
    memory.bytes(memory.uint64(at + Header.name), memory.uint32(at + Header.nameBytes));
  const send: Transfer = (socket, at) => {
    const bytes = new Uint8Array(Buffer.concat(partsOf(at)));
    const errno = socket.send(bytes, decodeAddress(nameOf(at)));
    return errno === 0 ? bytes.length : -errno;
  };
  const receive: Transfer = (socket, at) => {
    const datagram = socket.receive(new Uint8Array(0));
    if (typeof datagram === 'number') return -datagram;
    let length = 0;
    for (const part of partsOf(at)) {
      const bytes = datagram.bytes.subarray(length, length + part.length);
      part.set(bytes);
      length += bytes.length;
    }
    const [name, from] = [nameOf(at), encodeAddress(datagram.from)];
    name.set(from.subarray(0, name.length));
    if (name.length > 0) memory.setUint32(at + Header.nameBytes, from.length);
    memory.setUint64(at + Header.controlBytes, 0);
    memory.setUint32(at + Header.flags, length < datagram.bytes.length ? Flag.truncated : 0);
    return length;
  };
  const run = (name: string, transfer: Transfer, fd: number, at: number, flags: number, count?: number) => {
    const socket = descriptors.get(fd);
    if (socket === undefined) return Errno.EBADF;
    if (!(socket instanceof DatagramSocket) || (flags & Flag.peek) !== 0)
      return kernel.unsupported(`this kind of ${name}`);
    let done = 0;
    for (; done < (count ?? 1); done++) {
      const length = transfer(socket, at + done * Batch.bytes);
      // A batch fails only if its first message does.
      if (length < 0) return done === 0 ? -length : kernel.setResult(done);
      if (count === undefined) return kernel.setResult(length);
      memory.setUint32(at + done * Batch.bytes + Batch.length, length);
    }
    return kernel.setResult(done);
  };
  return {
    sendmsg: (fd, at, flags) => run('sendmsg', send, fd, at, flags),
    recvmsg: (fd, at, flags) => run('recvmsg', receive, fd, at, flags),
    sendmmsg: (fd, at, count, flags) => run('sendmmsg', send, fd, at, flags, count),
    recvmmsg: (fd, at, count, flags) => run('recvmmsg', receive, fd, at, flags, count),
  };
}

/** Returns a `sockaddr_in` or `sockaddr_in6` as `ip:port`, and an empty one as ''. */
function decodeAddress(name: Uint8Array): string {
  if (name.length === 0) return '';
  const bytes = Buffer.from(name);
  const port = bytes.readUInt16BE(2);
  if (bytes.readUInt16LE(0) === Family.ipv4) return `${bytes.subarray(4, 8).join('.')}:${port}`;
  const hex = bytes.toString('hex', 8, 24);
  if (/^0{20}ffff/.test(hex)) return `${bytes.subarray(20, 24).join('.')}:${port}`;
  return `${new URL(`udp://[${hex.replaceAll(/.{4}\B/g, '$&:')}]`).hostname}:${port}`;
}

/** A machine's only IPv6 address is that of its loopback interface. */
function encodeAddress(address: SocketAddress): Uint8Array {
  const ip = ipOf(address);
  const bytes = Buffer.alloc(isIPv4(ip) ? 16 : 28);
  bytes.writeUInt16LE(isIPv4(ip) ? Family.ipv4 : Family.ipv6);
  bytes.writeUInt16BE(Number(address.port), 2);
  if (isIPv4(ip)) bytes.set(ip.split('.').map(Number), 4);
  else bytes[23] = 1;
  return bytes;
}
