/** The `put`, `get`, `del` and `compaction` commands. */
import * as schema from '../../core/api/kv.ts';
import type {
  DeleteRangeRequest,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  SortOrder,
  SortTarget,
} from '../../core/api/kv.ts';
import { type ByteString, emptyByteString } from '../../core/base/bytes.ts';
import type { KeyValue } from '../../core/store/mvcc/revision.ts';
import type { Ctl, CtlCommand } from './command.ts';
import { badArgs, ctlExit, CtlFailure } from './failure.ts';
import { boolFlag, type FlagValues, int64Flag, textFlag } from './flags.ts';
import { parseInt64 } from './go_values.ts';
import { fieldLine, headerFields, join, lines, pairFields, type CtlOutput, messageOutput } from './output.ts';
import { allHex } from './go_format.ts';
import { argumentBytes, keyRangeOf, leaseIdOf, readValue } from './arguments.ts';

export const putFlags = [
  boolFlag('ignore-lease', "keep the key's current lease"),
  boolFlag('ignore-value', "keep the key's current value"),
  textFlag('lease', 'the lease to attach the key to, in hex', '0'),
  boolFlag('prev-kv', 'print the previous key-value pair'),
];

/**
 * Builds a put request from the arguments and flags. If no value was given, the request has none, and the
 * caller reads it from stdin.
 */
export function putRequestOf(words: readonly string[], flags: FlagValues): PutRequest & { key: string } {
  const [key, value] = words;
  const ignoreValue = flags.isSet('ignore-value');
  if (key === undefined) throw badArgs('put command needs 1 argument and input from stdin or 2 arguments');
  if (ignoreValue && value !== undefined)
    throw badArgs("put command needs only 1 argument when 'ignore-value' is set");
  return {
    key: argumentBytes(key),
    ...(value === undefined ? {} : { value: argumentBytes(value) }),
    lease: leaseIdOf(flags.text('lease'), 'lease ID'),
    prev_kv: flags.isSet('prev-kv'),
    ignore_value: ignoreValue,
    ignore_lease: flags.isSet('ignore-lease'),
  };
}

export const put: CtlCommand = {
  name: 'put',
  usage: '[flags] KEY [VALUE]',
  summary: 'writes a key; reads VALUE from stdin if omitted. Put arguments that start with - after --',
  flags: putFlags,
  async run(ctl, { words }) {
    const request = putRequestOf(words, ctl.flags);
    const isComplete = request.value !== undefined || request.ignore_value === true;
    const whole = isComplete ? request : { ...request, value: await ctl.io.readAll() };
    const client = await ctl.connect();
    ctl.show(putOutput(await client.call('put', whole)));
  },
};

export const getFlags = [
  textFlag('consistency', 'l: linearizable; s: serializable', 'l'),
  boolFlag('from-key', 'all keys greater than or equal to KEY'),
  boolFlag('keys-only', 'omit the values'),
  int64Flag('limit', 'maximum number of results; 0: no limit'),
  textFlag('order', 'ASCEND or DESCEND'),
  boolFlag('prefix', 'all keys that begin with KEY'),
  boolFlag('print-value-only', 'omit the keys (simple format only)'),
  int64Flag('rev', 'read at this revision; 0: latest'),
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

export function rangeRequestOf(words: readonly string[], flags: FlagValues): RangeRequest {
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
    // Keys are already in ascending order, and requesting a sort makes the server fetch all of them first
    // (clientv3: WithSort).
    sort_order: target === 'KEY' && order === 'ASCEND' ? 'NONE' : order,
    sort_target: target,
    serializable: consistency === 's',
    keys_only: flags.isSet('keys-only'),
  };
}

export const get: CtlCommand = {
  name: 'get',
  usage: '[flags] KEY [RANGE_END]',
  summary: 'reads a key, or the keys in [KEY, RANGE_END)',
  flags: getFlags,
  async run(ctl, { words }) {
    const request = rangeRequestOf(words, ctl.flags);
    const valueOnly = ctl.flags.isSet('print-value-only');
    if (valueOnly && ctl.flags.text('write-out') !== 'simple')
      throw badArgs('print-value-only is only for `--write-out=simple`');
    const client = await ctl.connect();
    ctl.show(rangeOutput(await client.call('range', request), valueOnly));
  },
};

export const delFlags = [
  boolFlag('from-key', 'all keys greater than or equal to KEY'),
  boolFlag('prefix', 'all keys that begin with KEY'),
  boolFlag('prev-kv', 'print the pairs that were deleted'),
];

export function deleteRequestOf(words: readonly string[], flags: FlagValues): DeleteRangeRequest {
  return { ...keyRangeOf('del', words, flags), prev_kv: flags.isSet('prev-kv') };
}

export const del: CtlCommand = {
  name: 'del',
  usage: '[flags] KEY [RANGE_END]',
  summary: 'deletes a key, or the keys in [KEY, RANGE_END)',
  flags: delFlags,
  async run(ctl, { words }) {
    const request = deleteRequestOf(words, ctl.flags);
    const client = await ctl.connect();
    ctl.show(deleteOutput(await client.call('delete_range', request)));
  },
};

export const compaction: CtlCommand = {
  name: 'compaction',
  aliases: ['compact'],
  usage: '[flags] REVISION',
  summary: 'discards the history before REVISION',
  flags: [boolFlag('physical', 'wait until old revisions are physically removed')],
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
    ctl.println(`compacted revision ${revision}`);
  },
};

function bytesLine(bytes: ByteString, hex: boolean): ByteString {
  return `${hex ? allHex(bytes) : bytes}\n` as ByteString;
}

export function pairLines({ key, value }: KeyValue, hex: boolean, valueOnly = false): ByteString {
  return join([valueOnly ? emptyByteString : bytesLine(key, hex), bytesLine(value, hex)]);
}

export function rangeOutput(response: RangeResponse, valueOnly = false): CtlOutput {
  return messageOutput(schema.rangeResponse, response, {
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

export function putOutput(response: PutResponse): CtlOutput {
  const { header, prev_kv: previous } = response;
  return messageOutput(schema.putResponse, response, {
    simple: (hex) => join([lines('OK'), previous === undefined ? emptyByteString : pairLines(previous, hex)]),
    fields: () =>
      join([headerFields(header), previous === undefined ? emptyByteString : pairFields('Prev', previous)]),
  });
}

export function deleteOutput(response: DeleteRangeResponse): CtlOutput {
  const { header, deleted, prev_kvs: previous } = response;
  return messageOutput(schema.deleteRangeResponse, response, {
    simple: (hex) => join([lines(String(deleted)), ...previous.map((kv) => pairLines(kv, hex))]),
    fields: () =>
      join([
        headerFields(header),
        fieldLine('Deleted', deleted),
        ...previous.map((kv) => pairFields('Prev', kv)),
      ]),
  });
}
