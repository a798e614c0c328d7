/**
 * `put`, `get`, `del`, `txn` and `compaction`: how requests are made of words and flags, and how the answers are shown. A transaction is read from
 * the input, line by line: its conditions, then the same words for `put`, `get` and `del`.
 */
import * as schema from '../../core/api/kv.ts';
import type {
  Compare,
  CompareResult,
  DeleteRangeRequest,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RequestOp,
  SortOrder,
  SortTarget,
  TxnResponse,
} from '../../core/api/kv.ts';
import { type ByteString, emptyByteString, toText } from '../../core/base/bytes.ts';
import type { KeyValue } from '../../core/store/mvcc/revision.ts';
import type { Ctl, CtlCommand } from './command.ts';
import { badArgs, ctlExit, CtlFailure } from './failure.ts';
import { boolFlag, FlagValues, int64Flag, parseFlags, parseInt64, textFlag, ValueError } from './flags.ts';
import {
  allHex,
  fieldLine,
  headerFields,
  join,
  lines,
  pairFields,
  type Shown,
  shownMessage,
} from './output.ts';
import { bytesOfWord, keyRangeOf, leaseIdOf, readValue, splitLine, unquote } from './words.ts';

const putFlags = [
  boolFlag('ignore-lease', 'keep the lease that the key has'),
  boolFlag('ignore-value', 'keep the value that the key has'),
  textFlag('lease', 'the lease to attach the key to, in hex', '0'),
  boolFlag('prev-kv', 'print the pair as it was before'),
];

/** Null: the value comes from the input. */
function putRequestOf(words: readonly string[], flags: FlagValues): PutRequest & { key: string } {
  const [key, value] = words;
  const ignoreValue = flags.isSet('ignore-value');
  if (key === undefined) throw badArgs('put command needs 1 argument and input from stdin or 2 arguments');
  if (ignoreValue && value !== undefined)
    throw badArgs("put command needs only 1 argument when 'ignore-value' is set");
  return {
    key: bytesOfWord(key),
    ...(value === undefined ? {} : { value: bytesOfWord(value) }),
    lease: leaseIdOf(flags.text('lease'), 'lease ID'),
    prev_kv: flags.isSet('prev-kv'),
    ignore_value: ignoreValue,
    ignore_lease: flags.isSet('ignore-lease'),
  };
}

export const put: CtlCommand = {
  name: 'put',
  usage: '[flags] KEY [VALUE]',
  summary: 'writes a key; without VALUE the value is read from the input. Behind -- words may begin with -',
  flags: putFlags,
  async run(ctl, { words }) {
    const request = putRequestOf(words, ctl.flags);
    const isComplete = request.value !== undefined || request.ignore_value === true;
    const whole = isComplete ? request : { ...request, value: await ctl.io.readAll() };
    const client = await ctl.connect();
    ctl.show(shownPut(await client.call('put', whole)));
  },
};

const getFlags = [
  textFlag('consistency', 'l: what a majority knows; s: what the member knows', 'l'),
  boolFlag('from-key', 'all keys from KEY on'),
  boolFlag('keys-only', 'no values'),
  int64Flag('limit', 'at most so many pairs; 0: all'),
  textFlag('order', 'ASCEND or DESCEND'),
  boolFlag('prefix', 'all keys that begin with KEY'),
  boolFlag('print-value-only', 'no keys, in the simple form'),
  int64Flag('rev', 'as of this revision; 0: now'),
  textFlag('sort-by', 'CREATE, KEY, MODIFY, VALUE or VERSION'),
];

const orders: Readonly<Record<string, SortOrder>> = { '': 'NONE', ASCEND: 'ASCEND', DESCEND: 'DESCEND' };
const targets: Readonly<Record<string, SortTarget>> = {
  '': 'KEY',
  CREATE: 'CREATE',
  KEY: 'KEY',
  MODIFY: 'MOD',
  VALUE: 'VALUE',
  VERSION: 'VERSION',
};

function rangeRequestOf(words: readonly string[], flags: FlagValues): RangeRequest {
  const range = keyRangeOf('get', words, flags);
  const consistency = flags.text('consistency');
  if (consistency !== 's' && consistency !== 'l')
    throw new CtlFailure(ctlExit.badFeature, `unknown consistency flag "${consistency}"`);
  const order = orders[flags.text('order').toUpperCase()];
  if (order === undefined) throw new CtlFailure(ctlExit.badFeature, `bad sort order ${flags.text('order')}`);
  const target = targets[flags.text('sort-by').toUpperCase()];
  if (target === undefined)
    throw new CtlFailure(ctlExit.badFeature, `bad sort target ${flags.text('sort-by')}`);
  return {
    ...range,
    limit: flags.count('limit'),
    revision: Math.max(0, flags.count('rev')),
    // Keys come in ascending order anyhow; asked to sort, a member would fetch all of them first (clientv3: WithSort).
    sort_order: target === 'KEY' && order === 'ASCEND' ? 'NONE' : order,
    sort_target: target,
    serializable: consistency === 's',
    keys_only: flags.isSet('keys-only'),
  };
}

export const get: CtlCommand = {
  name: 'get',
  usage: '[flags] KEY [RANGE_END]',
  summary: 'reads a key, or all keys from KEY to below RANGE_END',
  flags: getFlags,
  async run(ctl, { words }) {
    const request = rangeRequestOf(words, ctl.flags);
    const valueOnly = ctl.flags.isSet('print-value-only');
    if (valueOnly && ctl.flags.text('write-out') !== 'simple')
      throw badArgs('print-value-only is only for `--write-out=simple`');
    const client = await ctl.connect();
    ctl.show(shownRange(await client.call('range', request), valueOnly));
  },
};

const delFlags = [
  boolFlag('from-key', 'all keys from KEY on'),
  boolFlag('prefix', 'all keys that begin with KEY'),
  boolFlag('prev-kv', 'print the pairs that were deleted'),
];

function deleteRequestOf(words: readonly string[], flags: FlagValues): DeleteRangeRequest {
  return { ...keyRangeOf('del', words, flags), prev_kv: flags.isSet('prev-kv') };
}

export const del: CtlCommand = {
  name: 'del',
  usage: '[flags] KEY [RANGE_END]',
  summary: 'deletes a key, or all keys from KEY to below RANGE_END',
  flags: delFlags,
  async run(ctl, { words }) {
    const request = deleteRequestOf(words, ctl.flags);
    const client = await ctl.connect();
    ctl.show(shownDelete(await client.call('delete_range', request)));
  },
};

export const compaction: CtlCommand = {
  name: 'compaction',
  otherNames: ['compact'],
  usage: '[flags] REVISION',
  summary: 'gives up the history below REVISION',
  flags: [boolFlag('physical', 'wait until the old pairs are gone from the database, too')],
  async run(ctl: Ctl, { words }) {
    const [text] = words;
    if (text === undefined || words.length > 1) throw badArgs('compaction command needs 1 argument');
    const revision = readValue(
      () => Number(parseInt64(text)),
      (reason) => new CtlFailure(ctlExit.error, reason),
    );
    const physical = ctl.flags.isSet('physical');
    const client = await ctl.connect();
    await client.call('compact', { revision, physical });
    ctl.say(`compacted revision ${revision}`);
  },
};

const flagsOf = { put: putFlags, get: getFlags, del: delFlags } as const;

function isOperation(word: string | undefined): word is keyof typeof flagsOf {
  return word !== undefined && Object.hasOwn(flagsOf, word);
}

/** A line such as `put key value` or `get key --prefix`. */
function parseOperation(line: string): RequestOp {
  const invalid = (reason: string): CtlFailure =>
    new CtlFailure(ctlExit.invalidInput, `invalid txn request: ${line}${reason}`);
  const [name, ...args] = splitLine(line);
  if (!isOperation(name)) throw invalid('');
  const flags = new FlagValues(flagsOf[name]);
  try {
    const { words } = parseFlags(args, flags);
    if (name === 'get') return { kind: 'range', range: rangeRequestOf(words, flags) };
    if (name === 'del') return { kind: 'delete_range', delete_range: deleteRequestOf(words, flags) };
    if (words.length < 2 && !flags.isSet('ignore-value'))
      throw invalid(' (put needs a key and a value here)');
    return { kind: 'put', put: putRequestOf(words, flags) };
  } catch (error) {
    if (error instanceof ValueError) throw invalid(` (${error.message})`);
    throw error;
  }
}

/** Lines up to an empty one. */
async function readList<Item>(
  ctl: Ctl,
  prompt: string,
  parse: (line: string) => Item,
): Promise<readonly Item[]> {
  if (ctl.flags.isSet('interactive')) ctl.say(prompt);
  const items: Item[] = [];
  for (;;) {
    const line = await ctl.io.readLine();
    if (line === null) throw new CtlFailure(ctlExit.invalidInput, 'EOF');
    const trimmed = line.trim();
    if (trimmed === '') return items;
    items.push(parse(trimmed));
  }
}

export const txn: CtlCommand = {
  name: 'txn',
  usage: '[flags]',
  summary: `reads a transaction from the input: conditions, what to do if all hold, what to do else; an empty line ends each.
Conditions: value("KEY") = "x", and so on with mod, create, version and lease, and !=, > and <. Things to do: put, get, del`,
  flags: [{ ...boolFlag('interactive', 'say what comes next'), short: 'i' }],
  async run(ctl, { words }) {
    if (words.length > 0) throw badArgs('txn command does not accept argument');
    const compare: readonly Compare[] = await readList(ctl, 'compares:', parseCompare);
    const success = await readList(ctl, 'success requests (get, put, del):', parseOperation);
    const failure = await readList(ctl, 'failure requests (get, put, del):', parseOperation);
    const client = await ctl.connect();
    ctl.show(shownTxn(await client.call('txn', { compare, success, failure })));
  },
};

const results: Readonly<Record<string, CompareResult>> = {
  '=': 'EQUAL',
  '!=': 'NOT_EQUAL',
  '>': 'GREATER',
  '<': 'LESS',
};

function invalidInput(message: string): CtlFailure {
  return new CtlFailure(ctlExit.invalidInput, message);
}

/** A condition of a transaction, such as `mod("key") > "3"`. Throws CtlFailure. */
export function parseCompare(line: string): Compare {
  const open = line.indexOf('(');
  const parts = open < 0 ? null : readParts(line.slice(open + 1));
  if (parts === null) throw invalidInput(`malformed comparison: ${line}`);
  const { key, sign, value } = parts;
  const compare = targetOf(line.slice(0, open), line);
  const result = results[sign];
  if (result === undefined)
    throw invalidInput(`malformed comparison: ${line} (unknown operator ${sign}; expected =, !=, > or <)`);
  return compare({ key, result }, value);
}

interface Parts {
  readonly key: ByteString;
  readonly sign: string;
  readonly value: ByteString;
}

function readParts(text: string): Parts | null {
  const key = unquote(text.trimStart());
  const between = key === null ? null : /^\)\s*(\S+)\s+(.*)$/.exec(key.rest);
  if (key === null || between === null) return null;
  const [, sign = '', last = ''] = between;
  const value = unquote(last);
  return value === null ? null : { key: key.bytes, sign, value: value.bytes };
}

type Base = Pick<Compare, 'key' | 'result'>;
type Made = (base: Base, value: ByteString) => Compare;

function targetOf(target: string, line: string): Made {
  const number = (value: ByteString, radix: 10 | 16 = 10): bigint => {
    try {
      return parseInt64(toText(value), radix);
    } catch (error) {
      if (!(error instanceof ValueError)) throw error;
      throw invalidInput(`invalid txn compare request: ${line}`);
    }
  };
  switch (target) {
    case 'ver':
    case 'version':
      return (base, value) => ({ ...base, target: 'VERSION', version: Number(number(value)) });
    case 'c':
    case 'create':
      return (base, value) => ({ ...base, target: 'CREATE', create_revision: Number(number(value)) });
    case 'm':
    case 'mod':
      return (base, value) => ({ ...base, target: 'MOD', mod_revision: Number(number(value)) });
    case 'val':
    case 'value':
      return (base, value) => ({ ...base, target: 'VALUE', value });
    case 'lease':
      return (base, value) => ({ ...base, target: 'LEASE', lease: number(value, 16) });
    default:
      throw invalidInput(`malformed comparison: ${line} (unknown target ${target})`);
  }
}

function bytesLine(bytes: ByteString, hex: boolean): ByteString {
  return `${hex ? allHex(bytes) : bytes}\n` as ByteString;
}

export function pairLines({ key, value }: KeyValue, hex: boolean, valueOnly = false): ByteString {
  return join([valueOnly ? emptyByteString : bytesLine(key, hex), bytesLine(value, hex)]);
}

export function shownRange(response: RangeResponse, valueOnly = false): Shown {
  return shownMessage(schema.rangeResponse, response, {
    simple: (hex) => join(response.kvs.map((kv) => pairLines(kv, hex, valueOnly))),
    fields: () =>
      join([
        headerFields(response.header),
        ...response.kvs.map((kv) => pairFields('', kv)),
        fieldLine('More', response.more),
        fieldLine('Count', response.count),
      ]),
  });
}

function shownPut(response: PutResponse): Shown {
  const { header, prev_kv: previous } = response;
  return shownMessage(schema.putResponse, response, {
    simple: (hex) => join([lines('OK'), previous === undefined ? emptyByteString : pairLines(previous, hex)]),
    fields: () =>
      join([headerFields(header), previous === undefined ? emptyByteString : pairFields('Prev', previous)]),
  });
}

function shownDelete(response: DeleteRangeResponse): Shown {
  const { header, deleted, prev_kvs: previous } = response;
  return shownMessage(schema.deleteRangeResponse, response, {
    simple: (hex) => join([lines(String(deleted)), ...previous.map((kv) => pairLines(kv, hex))]),
    fields: () =>
      join([
        headerFields(header),
        fieldLine('Deleted', deleted),
        ...previous.map((kv) => pairFields('Prev', kv)),
      ]),
  });
}

type Answer = TxnResponse['responses'][number];

function shownAnswer(answer: Answer): Shown {
  if (answer.kind === 'range') return shownRange(answer.range);
  if (answer.kind === 'put') return shownPut(answer.put);
  if (answer.kind === 'delete_range') return shownDelete(answer.delete_range);
  return shownTxn(answer.txn);
}

function shownTxn(response: TxnResponse): Shown {
  const { header, succeeded, responses } = response;
  const answers = responses.map(shownAnswer);
  return shownMessage(schema.txnResponse, response, {
    simple: (hex) =>
      join([
        lines(succeeded ? 'SUCCESS' : 'FAILURE'),
        ...answers.flatMap((answer) => [lines(''), answer.simple(hex)]),
      ]),
    fields: () =>
      join([
        headerFields(header),
        fieldLine('Succeeded', succeeded),
        ...answers.map((answer) => answer.fields?.() ?? emptyByteString),
      ]),
  });
}
