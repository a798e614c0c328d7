/**
 * A regex fast path for the most common history lines: a completed single-key put, get, delete or swap, as
 * `writeJsonLines` writes it. It is five times faster than `JSON.parse` plus field validation, which matters
 * from about 100,000 operations. Any line that does not match exactly, including an invalid one, goes to the
 * general parser in json_lines.ts.
 */
import type { RequestOp } from '../../../../../core/api/kv.ts';
import type { ByteString } from '../../../../../core/base/bytes.ts';
import { type EtcdOperation, type EtcdResponse, type Header, noLease, type Pair } from './etcd_history.ts';

/**
 * Compiles a JSON template. `#` matches an integer, `$` an ASCII string without escapes, and `<...>` an
 * optional part.
 */
function pattern(json: string): RegExp {
  const source = json
    .replaceAll(/[[\]{}]/g, String.raw`\$&`)
    .replaceAll(/<(.*?)>/g, '(?:$1)?')
    .replaceAll('#', String.raw`(0|[1-9]\d{0,14})`)
    .replaceAll('$', String.raw`"([ !#-[\]-~]*)"`);
  return new RegExp(source, 'y');
}

const head = pattern(
  '{"type":"operation","id":#,"process":#<,"client":$>,"call":[#,#],"return":[#,#],"request":',
);
const put = '{"kind":"put","key":$,"value":$}';
const get = '{"kind":"range","key":$}';
const found =
  '"range","kvs":[<{"key":$,"value":$,"modRevision":#,"createRevision":#,"version":#,"lease":"0"}>],"count":#';
const swap = `{"kind":"txn","compares":[{"target":"mod","result":"equal","key":$,"operand":#}],"success":[${put}],"failure":[<${get}>]}`;

type Groups = readonly (string | undefined)[];
type Read = (groups: Groups, header: Header) => readonly [RequestOp, EtcdResponse];

const putAt = (groups: Groups, at: number): RequestOp => ({
  kind: 'put',
  put: { key: groups[at] as ByteString, value: groups[at + 1] as ByteString },
});
const getAt = (groups: Groups, at: number): RequestOp => ({
  kind: 'range',
  range: { key: groups[at] as ByteString },
});

function pairsAt(groups: Groups, at: number): Pair[] {
  const key = groups[at] as ByteString | undefined;
  if (key === undefined) return [];
  return [
    {
      key,
      create_revision: Number(groups[at + 3]),
      mod_revision: Number(groups[at + 2]),
      version: Number(groups[at + 4]),
      value: groups[at + 1] as ByteString,
      lease: noLease,
    },
  ];
}

function swapIn(groups: Groups): RequestOp {
  const compare = [
    { target: 'MOD', result: 'EQUAL', key: groups[1] as ByteString, mod_revision: Number(groups[2]) },
  ] as const;
  return {
    kind: 'txn',
    txn: { compare, success: [putAt(groups, 3)], failure: groups[5] === undefined ? [] : [getAt(groups, 5)] },
  };
}

function form(request: string, response: string, read: Read): { readonly rest: RegExp; readonly read: Read } {
  return {
    rest: pattern(`${request},"status":"ok","response":{"kind":${response},"revision":#<,"term":#>}}\n`),
    read,
  };
}

const forms = [
  form(get, found, (groups, header) => [
    getAt(groups, 1),
    { kind: 'range', range: { header, kvs: pairsAt(groups, 2), count: Number(groups[7]) } },
  ]),
  form(put, '"put"', (groups, header) => [putAt(groups, 1), { kind: 'put', put: { header } }]),
  form('{"kind":"deleteRange","key":$}', '"deleteRange","deleted":#', (groups, header) => [
    { kind: 'delete_range', delete_range: { key: groups[1] as ByteString } },
    { kind: 'delete_range', delete_range: { header, deleted: Number(groups[2]) } },
  ]),
  form(swap, '"txn","succeeded":true,"results":[{"kind":"put"}]', (groups, header) => [
    swapIn(groups),
    { kind: 'txn', txn: { header, succeeded: true, responses: [{ kind: 'put', put: {} }] } },
  ]),
  form(swap, '"txn","succeeded":false,"results":[]', (groups, header) => [
    swapIn(groups),
    { kind: 'txn', txn: { header, succeeded: false, responses: [] } },
  ]),
  form(swap, `"txn","succeeded":false,"results":[{"kind":${found}}]`, (groups, header) => {
    const range = { kvs: pairsAt(groups, 6), count: Number(groups[11]) };
    return [
      swapIn(groups),
      { kind: 'txn', txn: { header, succeeded: false, responses: [{ kind: 'range', range }] } },
    ];
  }),
];

/** Parses the line that starts at `at`. Returns null if the fast path does not apply. */
export function usualOperation(text: string, at: number): EtcdOperation | null {
  head.lastIndex = at;
  const start = head.exec(text);
  if (start === null) return null;
  for (const { rest, read } of forms) {
    rest.lastIndex = head.lastIndex;
    const groups = rest.exec(text);
    if (groups === null) continue;
    const revision = Number(groups[groups.length - 2]);
    const term = groups[groups.length - 1];
    const call = read(groups, term === undefined ? { revision } : { revision, raft_term: Number(term) });
    const operation = {
      id: Number(start[1]),
      process: Number(start[2]),
      input: call[0],
      callNs: Number(start[4]),
      callSequence: Number(start[5]),
      returnNs: Number(start[6]),
      returnSequence: Number(start[7]),
      outcome: { status: 'ok', output: call[1] },
    } as const;
    if ((operation.returnNs - operation.callNs || operation.returnSequence - operation.callSequence) < 0)
      return null;
    return start[3] === undefined ? operation : Object.assign(operation, { client: start[3] });
  }
  return null;
}
