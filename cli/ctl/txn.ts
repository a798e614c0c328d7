/** `txn`: reads the conditions and then the `put`, `get` and `del` requests from the input, line by line. */
import type { Compare, CompareResult, RequestOp, TxnResponse } from '../../core/api/kv.ts';
import { type ByteString, emptyByteString, toText } from '../../core/base/bytes.ts';
import type { Ctl, CtlCommand } from './command.ts';
import { badArgs, ctlExit, CtlFailure } from './failure.ts';
import { boolFlag, FlagValues, parseFlags } from './flags.ts';
import { parseInt64, ValueError } from './go_values.ts';
import { fieldLine, headerFields, join, lines, type CtlOutput, messageOutput } from './output.ts';
import { splitLine, unquote } from './arguments.ts';
import {
  putFlags,
  putRequestOf,
  getFlags,
  rangeRequestOf,
  delFlags,
  deleteRequestOf,
  rangeOutput,
  putOutput,
  deleteOutput,
} from './kv.ts';
import * as schema from '../../core/api/kv.ts';

const flagsOf = { put: putFlags, get: getFlags, del: delFlags } as const;

function isOperation(word: string | undefined): word is keyof typeof flagsOf {
  return word !== undefined && Object.hasOwn(flagsOf, word);
}

/** Parses a line such as `put key value` or `get key --prefix`. */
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

/** Parses lines until an empty line. */
async function readList<Item>(
  ctl: Ctl,
  prompt: string,
  parse: (line: string) => Item,
): Promise<readonly Item[]> {
  if (ctl.flags.isSet('interactive')) ctl.println(prompt);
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
  summary: `reads a transaction from stdin: conditions, success requests, failure requests; an empty line ends each.
Conditions: value("KEY") = "x", and so on with mod, create, version and lease, and !=, > and <. Requests: put, get, del`,
  flags: [{ ...boolFlag('interactive', 'prompt for each section'), short: 'i' }],
  async run(ctl, { words }) {
    if (words.length > 0) throw badArgs('txn command does not accept argument');
    const compare: readonly Compare[] = await readList(ctl, 'compares:', parseCompare);
    const success = await readList(ctl, 'success requests (get, put, del):', parseOperation);
    const failure = await readList(ctl, 'failure requests (get, put, del):', parseOperation);
    const client = await ctl.connect();
    ctl.show(txnOutput(await client.call('txn', { compare, success, failure })));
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

/** Parses a comparison such as `mod("key") > "3"`. Throws CtlFailure. */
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

interface CompareParts {
  readonly key: ByteString;
  readonly sign: string;
  readonly value: ByteString;
}

function readParts(text: string): CompareParts | null {
  const key = unquote(text.trimStart());
  const between = key === null ? null : /^\)\s*(\S+)\s+(.*)$/.exec(key.rest);
  if (key === null || between === null) return null;
  const [, sign = '', last = ''] = between;
  const value = unquote(last);
  return value === null ? null : { key: key.bytes, sign, value: value.bytes };
}

type Base = Pick<Compare, 'key' | 'result'>;
type CompareBuilder = (base: Base, value: ByteString) => Compare;

function targetOf(target: string, line: string): CompareBuilder {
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

type OpResponse = TxnResponse['responses'][number];

function opOutput(op: OpResponse): CtlOutput {
  if (op.kind === 'range') return rangeOutput(op.range);
  if (op.kind === 'put') return putOutput(op.put);
  if (op.kind === 'delete_range') return deleteOutput(op.delete_range);
  return txnOutput(op.txn);
}

function txnOutput(response: TxnResponse): CtlOutput {
  const { header, succeeded, responses } = response;
  const outputs = responses.map(opOutput);
  return messageOutput(schema.txnResponse, response, {
    simple: (hex) =>
      join([
        lines(succeeded ? 'SUCCESS' : 'FAILURE'),
        ...outputs.flatMap((op) => [lines(''), op.simple(hex)]),
      ]),
    fields: () =>
      join([
        headerFields(header),
        fieldLine('Succeeded', succeeded),
        ...outputs.map((op) => op.fields?.() ?? emptyByteString),
      ]),
  });
}
