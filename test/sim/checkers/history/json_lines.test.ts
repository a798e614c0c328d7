import { describe, expect, it } from 'vitest';
import {
  isJsonLines,
  parseJsonLines,
  writeJsonLines,
} from '../../../../sim/services/etcd/checkers/history/json_lines.ts';
import { historyOf } from '../../services/etcd/checkers/plain_history.ts';
import { drawFrom, realHistory } from '../linearizability/histories.ts';
import { realStoreHistory } from '../../services/etcd/checkers/store/real_store.ts';
import { watchedHistory } from '../../services/etcd/checkers/watch/real_watches.ts';
import { toEtcdOperation } from '../../services/etcd/checkers/store/from_registers.ts';
import { toKvOperation } from '../../../../sim/services/etcd/checkers/register_conversion.ts';

const shape = {
  operations: 400,
  clients: 5,
  keys: 4,
  unknownPer1000: 50,
  values: 3,
  puts: 25,
  gets: 20,
  swaps: 10,
  deletes: 5,
  rich: true,
  sorts: true,
};

const plainFail =
  '{"type":"operation","id":1,"process":1,"call":[1,1],"status":"fail","request":{"kind":"compact","revision":1}}';

describe('histories as JSON lines', () => {
  it('round-trip', { tags: 'slow' }, () => {
    const persisted = [{ request: { kind: 'put', key: 'k', value: 'v' }, revision: 2 } as const];
    for (let seed = 1; seed <= 5; seed++) {
      const { watches } = watchedHistory(seed);
      const history = historyOf({ operations: realStoreHistory(shape, drawFrom(seed)), watches, persisted });
      const text = writeJsonLines(history);
      expect(isJsonLines(text)).toBe(true);
      expect(parseJsonLines(text)).toEqual(history);
    }
  });

  it.each([
    ['{', 'line 2: expected a whole JSON object, found a truncated one: "{"'],
    ['[1,2]', 'line 2: expected a JSON object, found [1,2]'],
    ['\uFFFD\0', 'line 2: expected a JSON object, found binary data'],
    [
      '{"type":"opration"}',
      'line 2: expected field type to be one of history, operation, watch, persisted, found "opration"',
    ],
    [
      '{"type":"operation","id":1,"process":1,"call":[1],"status":"ok"}',
      'field call to be two integers, [nanoseconds, sequence]',
    ],
    [
      '{"type":"operation","id":1,"process":1,"call":[1,1],"status":"ok","request":{"kind":"put","key":"a"}}',
      'field request.value to be a string, found nothing',
    ],
    [
      '{"type":"operation","id":1,"process":1,"call":[1,1],"status":"lost","request":{}}',
      'field status to be one of ok, fail, unknown',
    ],
    [
      '{"type":"operation","id":1,"process":1,"call":[1,1],"return":[0,2],"status":"fail","request":{"kind":"compact","revision":1}}',
      'field return to be later than the call',
    ],
    [
      '{"type":"operation","id":1,"process":1,"call":[1,1],"status":"fail","request":{"kind":"range","key":"a","rangeend":"b"}}',
      'no field request.rangeend (known: kind, key, rangeEnd',
    ],
    [
      '{"type":"operation","id":1,"process":1,"call":[1,1],"status":"fail","request":{"kind":"range","key":{"hex":"8"}}}',
      'field request.key.hex to be pairs of hexadecimal digits',
    ],
    [
      '{"type":"operation","id":1,"process":1,"call":[1,1],"status":"fail","request":{"kind":"range","key":"\\udc80"}}',
      'field request.key to be valid Unicode',
    ],
    [
      '{"type":"watch","id":1,"call":[1,1],"request":{"key":"a"},"responses":[{"kind":"events","revision":1,"at":[1,1],"events":[{"type":"put"}]}]}',
      'field responses[0].events[0].key to be a string',
    ],
    [
      '{"type":"history","format":"detcd","version":9}',
      'line 2: a newer release of detcd wrote this history, in format version 9',
    ],
    [
      '{"type":"history","format":"detcd","version":1}',
      'line 2: expected the line of type history before all others, found one after other lines',
    ],
    [
      '{"type":"history","format":"detcd","version":1,"slowPpm":-1}',
      'line 2: expected field slowPpm to be at least 0, found -1',
    ],
    [
      '{"type":"operation","id":1,"process":1,"call":[1,1],"return":null,"status":"ok","request":{"kind":"compact","revision":1},"response":{"kind":"compact"}}',
      'line 2: expected field return to be a time, as the status is ok, found null',
    ],
    [
      '{"type":"operation","id":1,"process":1,"call":[1,1],"return":null,"status":"unknown","request":{"kind":"compact","revision":1},"response":{"kind":"compact"}}',
      'field response to be left out, as the status is unknown',
    ],
    [
      `${plainFail}\n${plainFail}`,
      'line 3: expected field id to be unique, found 1, the id of the operation in line 2, too',
    ],
  ])('report the location of an error: %s', (line, message) => {
    expect(() => parseJsonLines(`{"type":"history","format":"detcd","version":1}\n${line}\n`)).toThrow(
      message,
    );
  });

  it('convert single-key operations in both directions', () => {
    const size = { operations: 300, clients: 4, keys: 3, unknownPer1000: 50, values: 0, revisions: true };
    const history = realHistory(size, drawFrom(4)).map((operation) =>
      operation.input.kind === 'compareAndSwap' &&
      'value' in operation.input.expected &&
      operation.input.expected.value === null
        ? {
            ...operation,
            input: { kind: 'get', key: operation.input.key } as const,
            outcome: { status: 'unknown' } as const,
          }
        : operation,
    );
    const etcd = parseJsonLines(
      writeJsonLines({ operations: history.map(toEtcdOperation), watches: [] }),
    ).operations;
    const strip = (each: unknown): unknown =>
      JSON.parse(
        JSON.stringify(each, (name, value: unknown) =>
          name === 'modRevision' && value === 0 ? undefined : value,
        ),
      );
    expect(etcd.map(toKvOperation).map(strip)).toEqual(history.map(strip));
  });
});
