/** Tests `detcd check` on valid and malformed report directories of etcd's robustness suite. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { detcdHere } from '../../cli/run_here.ts';

let root = '';

function put(client: number, key: string, value: string, call: number, revision: number): object {
  return {
    ClientId: client,
    Input: {
      Type: 'txn',
      Txn: {
        OperationsOnSuccess: [{ Type: 'put-operation', Put: { Key: key, Value: { Value: value } } }],
      },
    },
    Call: call,
    Output: { Txn: { Results: [{}] }, Revision: revision, Error: '' },
    Return: call + 5,
  };
}

function get(
  client: number,
  key: string,
  value: string,
  call: number,
  revision: number,
  modRevision: number,
): object {
  return {
    ClientId: client,
    Input: { Type: 'range', Range: { Start: key } },
    Call: call,
    Output: {
      Range: { KVs: [{ Key: key, Value: { Value: value }, ModRevision: modRevision }], Count: 1 },
      Revision: revision,
      Error: '',
    },
    Return: call + 5,
  };
}

function watch(value: string): object {
  const event = { Type: 'put-operation', Key: 'a', Value: { Value: value }, Revision: 2, IsCreate: true };
  return {
    Request: { Key: 'a', Revision: 1, WithPrefix: false, WithProgressNotify: true, WithPrevKV: false },
    Responses: [
      { Events: [event], IsProgressNotify: false, Revision: 2, Time: 20 },
      { Events: null, IsProgressNotify: true, Revision: 3, Time: 60 },
    ],
  };
}

/** Writes a report with each client's operations and watches, given as objects or raw strings. */
function report(
  name: string,
  clients: Record<string, { operations?: readonly unknown[]; watches?: readonly unknown[] }>,
): string {
  const folder = join(root, name);
  mkdirSync(folder);
  const lines = (items: readonly unknown[]): string =>
    items.map((each) => `${typeof each === 'string' ? each : JSON.stringify(each)}\n`).join('');
  for (const [client, { operations, watches }] of Object.entries(clients)) {
    mkdirSync(join(folder, client));
    if (operations !== undefined) writeFileSync(join(folder, client, 'operations.json'), lines(operations));
    if (watches !== undefined) writeFileSync(join(folder, client, 'watch.json'), lines(watches));
  }
  return folder;
}

const first = [put(1, 'a', 'x', 10, 2), put(1, 'b', 'y', 40, 3)];

beforeAll(() => {
  root = mkdtempSync(join(tmpdir(), 'detcd-reports-'));
});
afterAll(() => rmSync(root, { recursive: true }));

describe('detcd check FOLDER', () => {
  it('merges the clients of a report and checks their watches', () => {
    const folder = report('right', {
      'client-1': { operations: first },
      'client-2': { operations: [get(2, 'a', 'x', 20, 2, 2)] },
      'client-10': { watches: [watch('x')] },
    });
    const { code, out, err } = detcdHere('check', folder, '--json');
    expect([code, err]).toEqual([0, '']);
    const [result] = (
      JSON.parse(out) as {
        files: { operations: number; form: string; checks: { id: string; detail: { message: string } }[] }[];
      }
    ).files;
    expect(result).toMatchObject({ operations: 3, form: "etcd's robustness report" });
    expect(result?.checks.find(({ id }) => id === 'watch/reliable')?.detail.message).toBe(
      '1 event of 1 watch',
    );
  });

  it('reads the multi-line reports of etcd 3.7, with their extra fields', () => {
    const keys = (fields: object): object => ({
      ...get(2, 'a', '', 20, 2, 2),
      Input: {
        Type: 'range',
        Range: { Start: 'a', End: '', Limit: 0, KeysOnly: true, Revision: 0, ...fields },
        Txn: null,
      },
      Metadata: { Txn: null },
    });
    const indented = (operation: object): string => JSON.stringify(operation, null, 2);
    const right = report('right-3.7', {
      'client-1': { operations: first.map(indented) },
      'client-2': { operations: [indented(keys({ Unknown: [{ Value: 0 }] }))] },
    });
    expect(detcdHere('check', right)).toMatchObject({ code: 0, err: '' });
    const odd = report('odd-3.7', {
      'client-1': { operations: [...first, keys({ Reverse: true })].map(indented) },
    });
    expect(detcdHere('check', odd)).toMatchObject({
      code: 2,
      err: expect.stringContaining('line 61: expected field Input.Range.Reverse to be omitted') as string,
    });
  });

  it('accepts the directory of a single client', () => {
    const folder = report('single', { 'client-1': { operations: first } });
    expect(detcdHere('check', join(folder, 'client-1')).code).toBe(0);
  });

  it('reports a violation between two clients as text, HTML and JSON', () => {
    const folder = report('stale', {
      'client-1': { operations: first },
      'client-2': { operations: [get(2, 'b', 'other', 60, 3, 3)] },
    });
    const page = join(root, 'page.html');
    const { code, out } = detcdHere('check', folder, '--explain', '--html', page);
    expect(code).toBe(1);
    expect(out).toContain('client 2');
    expect(readFileSync(page, 'utf8')).toContain('other');
    const { violations } = (
      JSON.parse(detcdHere('check', folder, '--json').out) as { files: { violations: { data: unknown }[] }[] }
    ).files[0] as { violations: { data: unknown }[] };
    expect(violations[0]?.data).toBeTruthy();
  });

  it('reports a watch event for a value that was never written', () => {
    const folder = report('phantom', { 'client-1': { operations: first, watches: [watch('z')] } });
    const { code, out } = detcdHere('check', folder);
    expect(code).toBe(1);
    expect(out).toContain('watch 1 of client-1');
  });

  it('reports a malformed report by file and line, with exit code 2', () => {
    const cut = report('cut', { 'client-1': { operations: [...first, '{"ClientId":1,"Inp'] } });
    const odd = report('odd', {
      'client-1': { operations: [{ ClientId: 1, Input: { Type: 'fly' }, Call: 1 }] },
    });
    const badWatch = report('bad-watch', { 'client-1': { operations: first, watches: [{ Request: {} }] } });
    const none = report('none', { 'client-1': {}, other: { operations: first } });
    for (const [folder, message] of [
      [cut, join('client-1', 'operations.json: line 3: expected a whole JSON object, found a truncated one')],
      [odd, join('client-1', 'operations.json: line 1: expected field Input.Type to be one of range')],
      [badWatch, join('client-1', 'watch.json: line 1: expected field Request.Key to be a string')],
      [none, "expected a report of etcd's robustness suite"],
      [join(root, 'absent'), "can't read it: no such file or directory"],
    ] as const) {
      const { code, err, out } = detcdHere('check', folder);
      expect([code, out]).toEqual([2, '']);
      expect(err).toContain(message);
      expect(err).not.toContain(' at ');
    }
  });
});
