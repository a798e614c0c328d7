/** Explanations of callback programs, and the parts of an explanation that need no run. */
import { describe, expect, it } from 'vitest';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { registerModel } from '../../../sim/api/checkers.ts';
import { decodeConnection } from '../../../sim/explain/wire.ts';
import type { Client } from '../../../sim/run/workload/clients.ts';
import { runScenario } from '../../../sim/run/run.ts';
import type { Service } from '../../../sim/run/scenario/service.ts';
import { callback, type Machine } from '../../../sim/runtimes/callback/callback.ts';
import { Kind } from '../../../sim/trace/kinds.ts';
import { redactRun } from '../../../sim/trace/redaction/redact.ts';
import { eventsOfKind } from '../../../sim/trace/trace.ts';
import { explain, outline } from './support.ts';

/** A register that responds to a write before its copy has reached the other machine. */
function register(machine: Machine) {
  let value: unknown = null;
  return {
    onMessage: (message: unknown) => void (value = (message as { value: unknown }).value),
    onRequest(request: unknown, respond: (response: unknown) => void) {
      const { f, value: written } = request as { f: string; value: unknown };
      if (f === 'read') return respond(value);
      value = written;
      machine.after(5, () => machine.send(2, { type: 'copy', value }));
      return respond('ok');
    },
  };
}

const staleRead = {
  scenario: completeScenario(
    {
      machines: { store: callback(register, { count: 2 }) },
      clients: 1,
      durationMs: 1000,
      model: registerModel(),
      *workload(client: Client) {
        yield* client.sleep(200);
        yield* client.request(1, { f: 'write', value: 7 });
        yield* client.sleep(100);
        yield* client.request(2, { f: 'read' });
      },
    },
    'register.ts',
  ),
  faultSchedule: [{ atNs: 100e6, kind: 'partition' as const, from: [1], to: [2] }],
};

it('starts the label of a message with its type, also after a nested object that has one', () => {
  const program = (machine: Machine) => {
    if (machine.number === 1)
      machine.after(100, () => machine.send(2, { entries: [{ op: 'put' }], type: 'append' }));
    return { onMessage: () => expect.unreachable() };
  };
  const scenario = completeScenario({ machines: { n: callback(program, { count: 2 }) } }, 'append.ts');
  const { steps } = explain({ scenario, faultSchedule: [] }, { replays: 0 }).explanation;
  expect(steps.map(({ label }) => label.message)).toContain('append {entries: [{op: "put"}]}');
});

it('states the settings of each fault that was injected at the same time', () => {
  const drifts = [100, -200].map((ppm, at) => ({
    atNs: 50e6,
    kind: 'clockDrift' as const,
    member: at + 1,
    ppm,
  }));
  const request = { ...staleRead, faultSchedule: [...drifts, ...staleRead.faultSchedule] };
  expect(explain(request, { replays: 0 }).explanation.faults[0]?.label.message).toBe(
    'the clock of store-1 runs 100 ppm too fast; the clock of store-2 runs 200 ppm too slow',
  );
});

it('ends a partition when its first link is healed', () => {
  const faultSchedule = [
    { atNs: 100e6, kind: 'partition' as const, from: [1], to: [2, 3] },
    { atNs: 900e6, kind: 'release' as const, from: [1], to: [3] },
  ];
  const { faults } = explain({ ...staleRead, members: 3, faultSchedule }, { replays: 0 }).explanation;
  expect(faults).toMatchObject([{ endNs: 900e6, label: { messageId: 'explain/healed-in-part' } }]);
});

it('ends a fault on two machines at its first repair, and names the other', () => {
  const faultsOf = (restartNs: number) => {
    const faultSchedule = [
      ...[1, 2].map((member) => ({ atNs: 50e6, kind: 'pause' as const, member })),
      { atNs: 60e6, kind: 'resume' as const, member: 2 },
      { atNs: restartNs, kind: 'resume' as const, member: 1 },
      ...staleRead.faultSchedule,
    ];
    const [first] = explain({ ...staleRead, faultSchedule }, { replays: 0 }).explanation.faults;
    return [first?.endNs, first?.label.message];
  };
  expect(faultsOf(70e6)).toEqual([60e6, 'pause store-1 store-2 (store-1 for longer)']);
  expect(faultsOf(60e6)).toEqual([60e6, 'pause store-1 store-2']);
});

it('shows a long outage among many later faults if no replay has found the cause', () => {
  const scenario = completeScenario(
    { machines: { store: callback(register, { count: 2 }) }, durationMs: 30_000, check: () => false },
    'register.ts',
  );
  const faultSchedule = [
    { atNs: 1e9, kind: 'partition' as const, from: [1], to: [2] },
    { atNs: 20e9, kind: 'heal' as const },
    ...[21, 22, 23, 24, 25].map((at) => ({
      atNs: at * 1e9,
      kind: 'clockDrift' as const,
      member: 1,
      ppm: at,
    })),
  ];
  const { steps } = explain({ scenario, faultSchedule }, { replays: 0 }).explanation;
  expect(steps[0]).toMatchObject({ kind: 'fault', atNs: 1e9 });
});

it('explains a linearizability violation with the message that was lost', () => {
  const { explanation } = explain(staleRead);
  expect(outline(explanation)).toEqual([
    'fault',
    'c1 > store-1 delivered: write {value: 7} => "ok"',
    'store-1 > store-2 lost: copy {value: 7}',
    'c1 > store-2 delivered: read => null',
    'violation',
  ]);
  expect(explanation.steps[2]).toMatchObject({ source: { file: expect.stringContaining('callback.test') } });
  expect(explanation.passing?.firstDifference?.label.fields).toMatchObject({ machine: 'c1', call: 'read' });
});

it("gives a timer's callback the cause of the code that set it", () => {
  const { trace } = runScenario({ ...staleRead, seed: '1' });
  const [copy = -1] = eventsOfKind(trace, 'send');
  expect(trace.kinds[trace.causes[copy] ?? -1]).toBe(Kind.requestDeliver);
});

it("shows a service's own events in one column, without changing the digest", () => {
  const locks = (reports: boolean): Service => ({
    kind: 'locks',
    members: 2,
    collapsed: true,
    create({ world, spawn, members }) {
      spawn({ name: 'idle', start: () => ({}) });
      world.after(100e6, () => reports && world.addServiceEvent(members[1] ?? 0, 'lock 7 expired'));
      return {};
    },
  });
  const request = (reports: boolean) => ({
    scenario: completeScenario(
      { machines: { locks: locks(reports) }, nemesis: { faults: [] }, durationMs: 1000, check: () => false },
      'locks.ts',
    ),
    seed: '1',
  });
  const { explanation, info } = explain(request(true));
  expect(outline(explanation)).toEqual(['locks: lock 7 expired', 'violation']);
  expect(info.digest).toBe(runScenario(request(false)).info.digest);
});

describe('decoding a connection', () => {
  const decode = (client: string, server: string) =>
    decodeConnection(
      { bytes: client, writeEnds: [client.length] },
      { bytes: server, writeEnds: [server.length] },
      () => null,
    ).map(({ request, response }) => [request?.title, request?.body, response?.title, response?.body]);

  it('pairs pipelined HTTP requests with chunked, interim and empty responses', () => {
    const requests =
      'HEAD /a HTTP/1.1\r\n\r\nPUT /b HTTP/1.1\r\nContent-Length: 2\r\n\r\nhiGET /c HTTP/1.1\r\n\r\n';
    const responses =
      'HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nHTTP/1.1 100 Continue\r\n\r\n' +
      'HTTP/1.1 201 Created\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n2\r\nbc\r\n0\r\n\r\n';
    expect(decode(requests, responses)).toEqual([
      ['HEAD /a', '', '200 OK', ''],
      ['PUT /b', 'hi', '201 Created', 'abc'],
      ['GET /c', '', undefined, undefined],
    ]);
  });

  it("pairs Redis's commands with their replies, and stops at what it cannot parse", () => {
    expect(
      decode('*2\r\n$3\r\nGET\r\n$1\r\nk\r\n*1\r\n$4\r\nPING\r\n*9999999999\r\n$-7\r\n', '$-1\r\n+PONG\r\n'),
    ).toEqual([
      ['GET k', '', '(nil)', ''],
      ['PING', '', 'PONG', ''],
    ]);
  });
});

it.each([
  ['GET /x?token=abc&page=2', 'GET /x?token=[redacted]&page=2'],
  ["login { user: 'a', password: 'two words' }", "login { user: 'a', password: '[redacted]' }"],
  ['{"auth":{"apiKey":"k","n":1}}', '{"auth":{"apiKey":"[redacted]","n":1}}'],
  ['body {"refresh_token":"abc', 'body {"refresh_token":"[redacted]'],
  ['redis://:pw@cache:6379', 'redis://:[redacted]@cache:6379'],
  ['Authorization: Basic dXNlcjpwdw==', 'Authorization: [redacted]'],
  ['DB_PASS=abc --password def', 'DB_PASS=[redacted] --password [redacted]'],
  ['postgres://app:p@ss@db/x', 'postgres://app:[redacted]@db/x'],
  ['<password>a b</password>', '<password>[redacted]</password>'],
  ['form-data; name="password"\r\n\r\nabc\r\n', 'form-data; name="password"\r\n\r\n[redacted]\r\n'],
  ["Map { 'x-api-key' => 'abc' }", "Map { 'x-api-key' => '[redacted]' }"],
  ["const apiKey: string = 'abc'", "const apiKey: string = '[redacted]'"],
  ['put db/password = abc', 'put db/password = [redacted]'],
  [`using ghp_${'a1'.repeat(9)}`, 'using [redacted]'],
  ['aB3+'.repeat(16), '[redacted]'],
  ['ab34'.repeat(16), 'ab34'.repeat(16)],
  ['wrote { token: 33, key: "x" }', 'wrote { token: 33, key: "x" }'],
])('redacts %s', (text, expected) => {
  const file = runScenario({ ...staleRead, seed: '1' });
  const id = file.trace.string(text);
  expect(redactRun(file).trace.textOf(id)).toBe(expected);
});
