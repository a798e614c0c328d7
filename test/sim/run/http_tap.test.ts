/** The calls that are traced from a connection's bytes. */
import HPACK from 'hpack';
import { expect, it } from 'vitest';
import { FrameFlag, FrameType, http2Preface } from '../../../sim/protocols/http2.ts';
import { tapHttp } from '../../../sim/run/machines/http_tap.ts';
import type { ProcessHost } from '../../../sim/run/machines/process.ts';
import { Trace } from '../../../sim/trace/trace.ts';

/** Takes writes (`>`) and reads (`<`), and then ends the process. Returns the descriptions in the trace. */
function traced(...transfers: string[]): string[] {
  const trace = new Trace();
  const world = {
    trace,
    lanes: [],
    callDescribers: [],
    counts: { operations: {} },
    nextOperationId: () => 1,
  };
  const host = { root: {}, world, machine: { number: 1, cause: -1 }, hasEnded: false };
  const tap = tapHttp(host as unknown as ProcessHost, 1);
  for (const transfer of transfers) {
    const bytes = Buffer.from(transfer.slice(1), 'latin1');
    if (transfer.startsWith('>')) tap.onWrite(bytes);
    else for (const byte of bytes) tap.onRead(Buffer.of(byte));
  }
  host.hasEnded = true;
  tap.onClose();
  return Array.from({ length: trace.length }, (_, event) => JSON.parse(trace.text(event, 3)).description);
}

const request = (line: string): string => `>${line} HTTP/1.1\r\nHost: api\r\n\r\n`;
const response = (status: number, length = 0): string =>
  `<HTTP/1.1 ${status} x\r\nContent-Length: ${length}\r\n\r\n`;
const frame = (type: number, stream: number, payload = ''): string =>
  String.fromCharCode(0, 0, payload.length, type, FrameFlag.endHeaders, 0, 0, 0, stream) + payload;
const headers = (stream: number, fields: Record<string, string>): string =>
  frame(FrameType.headers, stream, new HPACK().encode(Object.entries(fields)).toString('latin1'));

it('pairs HTTP/1 despite HEAD and interim responses, until an upgrade', () => {
  const head = [request('HEAD /a'), response(200, 9)];
  const upgrade = [request('GET /b'), response(100), response(101), request('GET /c')];
  expect(traced(...head, ...upgrade)).toEqual(['HEAD api/a', '200', 'GET api/b', '101']);
});

it('ignores other protocols', () => {
  expect(traced('<INFO {}\r\n', '>PUB a 30\r\n', request('GET /a'))).toEqual([]);
});

it("ends a gRPC call at a reset, a proxy's error or the end of the process", () => {
  const call = (stream: number): string => {
    const fields = { ':method': 'POST', ':path': `/S/M${stream}`, 'content-type': 'application/grpc' };
    // Only the first message of an unknown method is a call.
    return `>${headers(stream, fields)}${frame(FrameType.data, stream, '\0'.repeat(10))}`;
  };
  const settings = frame(FrameType.settings, 0);
  const start = [`<${settings.slice(0, 4)}`, `>${http2Preface}`, `<${settings.slice(4)}`];
  const ends = [`<${headers(3, { ':status': '502' })}`, `>${frame(FrameType.reset, 1, '\0\0\0\0')}`];
  expect(traced(...start, call(1), call(3), call(5), ...ends).join(', ')).toBe(
    'S/M1, S/M3, S/M5, 502, no response, the process ended',
  );
});
