/** Writes and reads histories whose messages are drawn from the schemas, with arbitrary bytes. */
import { expect, it } from 'vitest';
import { rpcs, tagged } from '../../../../core/api/rpcs.ts';
import type { AnySchema, MessageSchema, NamedField } from '../../../../core/api/schema.ts';
import { watchCreateRequest, watchResponse } from '../../../../core/api/watch.ts';
import {
  checkedKinds,
  type EtcdHistory,
} from '../../../../sim/services/etcd/checkers/history/etcd_history.ts';
import { parseJsonLines, writeJsonLines } from '../../../../sim/services/etcd/checkers/history/json_lines.ts';
import { RandomStream } from '../../../../sim/world/random.ts';

const random = new RandomStream('round trip');

/** An optional field never gets its default, which means the same as its absence. */
function anyValue({ name, type, repeated, presence }: NamedField): unknown {
  const pick = (...values: unknown[]): unknown => random.pick(values.slice(presence === 'optional' ? 1 : 0));
  switch (type.kind) {
    case 'message':
      return repeated
        ? Array.from({ length: random.below(3) }, () => anyMessage(type.schema()))
        : anyMessage(type.schema());
    case 'enum':
      return repeated
        ? [random.pick(type.names)]
        : pick(...type.names, ...(name.startsWith('sort_') ? [9] : []));
    case 'bool':
      return pick(false, true);
    case 'bytes':
    case 'string':
      return pick('', 'a', '\0', '\x80', '\x81', '\xc3\xa9', '\xef\xbf\xbd', '\xed\xb2\x80', '"\n');
    case 'int64Id':
    case 'uint64Id':
      return pick(0n, 7n, 2n ** 63n - 1n);
    default:
      return pick(0, 1, -1, Number.MAX_SAFE_INTEGER);
  }
}

/** A file always has these, so they come back with their defaults. */
const alwaysWritten = ['value', 'ID'];

function anyMessage(schema: Pick<AnySchema, 'fields'>): unknown {
  const { fields, fromFields } = schema as MessageSchema<unknown>;
  const cases = fields.filter(({ presence }) => presence === 'oneof');
  const chosen = cases.length > 0 && random.pick(cases);
  const present = fields.filter((field) =>
    field.presence === 'oneof'
      ? field === chosen
      : field.presence === 'required' || alwaysWritten.includes(field.name) || random.chance(1, 2),
  );
  const raw = Object.fromEntries(present.map((field) => [field.name, anyValue(field)]));
  return fromFields?.(raw) ?? raw;
}

it.each(checkedKinds)('a history file preserves every field of a %s and of a watch', (kind) => {
  const call = { id: 1, client: 'c1', callNs: 1, callSequence: 0 };
  for (let n = 0; n < 30; n++) {
    const input = tagged(kind, anyMessage(rpcs[kind].request));
    const outcome = { status: 'ok', output: tagged(kind, anyMessage(rpcs[kind].response)) };
    const responses = [{ ns: 3, sequence: 2, response: anyMessage(watchResponse) }];
    const history = {
      operations: [{ ...call, process: 1, input, returnNs: 2, returnSequence: 1, outcome }],
      watches: [{ ...call, request: anyMessage(watchCreateRequest), responses }],
      persisted: [{ request: input, revision: 2 }],
      clocks: { fastPpm: n % 2, slowPpm: 0, electionMs: 5000 },
    } as unknown as EtcdHistory;
    expect(parseJsonLines(writeJsonLines(history))).toEqual(history);
  }
});
