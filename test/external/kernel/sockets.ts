/** Helpers for the programs that use sockets. */
import type { KernelRow } from './harness.ts';

/**
 * `pair` returns two connected sockets that do not read yet. `drain` reads one to its end, and returns the
 * number of bytes and the way it ended. libuv can report a reset behind data as the end of the stream, so
 * `share` returns only how much of the `total` has arrived.
 */
const prelude = `
  const net = require('node:net');
  const dgram = require('node:dgram');
  const dns = require('node:dns').promises;
  const { once } = require('node:events');
  const total = 600_000;
  const listen = async (address = { host: '127.0.0.1', port: 0 }) => {
    const server = net.createServer({ pauseOnConnect: true, allowHalfOpen: true }).listen(address);
    await once(server, 'listening');
    return server;
  };
  const dial = (port, host = '127.0.0.1') => once(net.connect(port, host), 'connect');
  const pair = async (path) => {
    const listener = await listen(path);
    const address = path ? { path } : { host: '127.0.0.1', port: listener.address().port };
    const client = net.connect({ ...address, allowHalfOpen: true }).pause();
    const [[server]] = await Promise.all([once(listener, 'connection'), once(client, 'connect')]);
    return [client, server].map((socket) => socket.on('error', () => {}));
  };
  const write = (socket, bytes) =>
    new Promise((resolve) => socket.write(Buffer.alloc(bytes), (error) => resolve(error?.code ?? 'ok')));
  const drain = (socket) => new Promise((resolve) => {
    let bytes = 0;
    socket.on('data', (chunk) => (bytes += chunk.length)).resume();
    socket.on('end', () => resolve([bytes, 'end'])).on('error', ({ code }) => resolve([bytes, code]));
  });
  const share = async (socket, sent = total) => {
    const [bytes] = await drain(socket);
    return bytes === sent ? 'all' : bytes > 0 ? 'part' : 'none';
  };
  const bindUdp = async (port = 0, host = '127.0.0.1', options = {}) => {
    const socket = dgram.createSocket({ type: 'udp4', ...options }).bind(port, host);
    await once(socket, 'listening');
    return socket;
  };
  const connectUdp = (socket, port) => new Promise((resolve) => socket.connect(port, '127.0.0.1', resolve));
  const send = (socket, bytes, ...to) =>
    new Promise((resolve) => socket.send(Buffer.alloc(bytes), ...to, (error) => resolve(error?.code ?? 'ok')));`;

/** Gives each row's program the helpers above. */
export const withSockets = (rows: readonly KernelRow[]): KernelRow[] =>
  rows.map((row) => ({ ...row, program: prelude + row.program }));
