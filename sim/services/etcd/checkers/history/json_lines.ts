/** Reads and writes detcd's history format, one JSON object per line (docs/how-to/check-a-history.md). */
import {
  readRequest,
  readResponse,
  readWatchRequest,
  readWatchResponse,
  requestJson,
  responseJson,
  watchRequestJson,
  watchResponseJson,
} from './call_json.ts';
import type {
  ClockBound,
  EtcdHistory,
  EtcdOperation,
  EtcdResponse,
  PersistedEntry,
  WatchRecord,
} from './etcd_history.ts';
import {
  type Fields,
  HistoryFormatError,
  type HistoryText,
  type OnProgress,
  parseLine,
  visitLines,
} from '../../../../checkers/history/file_reading.ts';
import type { OperationOutcome } from '../../../../checkers/history/operation.ts';
import { parseUntrustedJson } from '../../../../trace/untrusted_input.ts';
import { findVersionProblem, storedFormats } from '../../../../base/stored_formats.ts';

/** Serializes a history as JSON lines: a header line, then the operations in order. */
export function writeJsonLines(history: EtcdHistory): string {
  const { fastPpm = 0, slowPpm = 0, electionMs } = history.clocks ?? {};
  const clocks = { ...(fastPpm > 0 && { fastPpm }), ...(slowPpm > 0 && { slowPpm }), electionMs };
  const { version } = storedFormats.history;
  const lines: object[] = [{ type: 'history', format: 'detcd', version, ...clocks }];
  for (const {
    id,
    process,
    client,
    input,
    callNs,
    callSequence,
    returnNs,
    returnSequence,
    outcome,
  } of history.operations) {
    lines.push({
      type: 'operation',
      id,
      process,
      ...(client === undefined ? {} : { client }),
      call: [callNs, callSequence],
      return: returnNs === null ? null : [returnNs, returnSequence],
      request: requestJson(input),
      status: outcome.status,
      ...(outcome.status === 'ok' ? { response: responseJson(input, outcome.output) } : {}),
    });
  }
  for (const { id, client, request, callNs, callSequence, responses } of history.watches) {
    lines.push({
      type: 'watch',
      id,
      ...(client === undefined ? {} : { client }),
      call: [callNs, callSequence],
      request: watchRequestJson(request),
      responses: responses.map((response) => watchResponseJson(request, response)),
    });
  }
  for (const { request, ...entry } of history.persisted ?? [])
    lines.push({ type: 'persisted', request: requestJson(request), ...entry });
  return `${lines.map((line) => JSON.stringify(line)).join('\n')}\n`;
}

/** Whether a file starts like a history in this format. */
export function isJsonLines(text: string): boolean {
  const [first = ''] = /\S[^\n]*/.exec(text) ?? [];
  if (!first.startsWith('{') || !/"type"\s*:\s*"(?:history|operation|watch|persisted)"/.test(first))
    return false;
  try {
    const { type } = parseUntrustedJson(first) as { readonly type?: unknown };
    return lineTypes.some((each) => each === type);
  } catch {
    // The parser says what is wrong with the line.
    return true;
  }
}

/** Parses a history from JSON lines. Throws HistoryFormatError, which names the line and the field. */
export function parseJsonLines(text: HistoryText, onProgress?: OnProgress): EtcdHistory {
  const operations: EtcdOperation[] = [];
  const watches: WatchRecord[] = [];
  const persisted: PersistedEntry[] = [];
  /** The line number of each operation, indexed by operation id. Used to report duplicate ids. */
  const seen: number[] = [];
  let clocks: ClockBound | null = null;
  let isFirst = true;
  const add = (operation: EtcdOperation, line: number): void => {
    const other = seen[operation.id];
    if (other !== undefined)
      throw new HistoryFormatError(
        line,
        'field id to be unique',
        `${operation.id}, the id of the operation in line ${other}, too`,
      );
    seen[operation.id] = line;
    operations.push(operation);
  };
  const read = (content: string, line: number): void => {
    const fields = parseLine(line, content);
    const type = fields.oneOf('type', lineTypes);
    if (type === 'history') {
      clocks = readHead(line, fields);
      if (!isFirst) {
        throw new HistoryFormatError(
          line,
          'the line of type history before all others',
          'one after other lines',
        );
      }
    } else if (type === 'operation') add(readOperation(fields), line);
    else if (type === 'watch') watches.push(readWatch(fields));
    else {
      fields.refuseOthers(['type', 'revision', 'request']);
      persisted.push({ request: readRequest(fields.child('request')), ...fields.maybeInteger('revision') });
    }
    isFirst = false;
  };
  visitLines(text, read, onProgress);
  return {
    operations,
    watches,
    ...(persisted.length === 0 ? {} : { persisted }),
    ...(clocks === null ? {} : { clocks }),
  };
}

/** Validates the header line and returns its clock drift bound, if any. */
function readHead(line: number, fields: Fields): ClockBound | null {
  fields.oneOf('format', ['detcd']);
  const version = fields.integer('version');
  const problem = findVersionProblem(storedFormats.history, version);
  if (problem !== null) {
    const error = new HistoryFormatError(
      line,
      `version ${storedFormats.history.version}`,
      `version ${version}`,
    );
    throw Object.assign(error, { message: `line ${line}: ${problem.message}` });
  }
  fields.refuseOthers(['type', 'format', 'version', 'fastPpm', 'slowPpm', 'electionMs']);
  const [fastPpm, slowPpm] = (['fastPpm', 'slowPpm'] as const).map((name) => {
    const ppm = fields.has(name) ? fields.integer(name) : 0;
    return ppm >= 0 ? ppm : fields.fail(name, 'at least 0');
  }) as [number, number];
  const isStated = fastPpm + slowPpm > 0 || fields.has('electionMs');
  return isStated ? { fastPpm, slowPpm, ...fields.maybeInteger('electionMs') } : null;
}

const lineTypes = ['history', 'operation', 'watch', 'persisted'] as const;
const operationFields = [
  'type',
  'id',
  'process',
  'client',
  'call',
  'return',
  'request',
  'status',
  'response',
];
const statuses = ['ok', 'fail', 'unknown'] as const;

function readOperation(fields: Fields): EtcdOperation {
  fields.refuseOthers(operationFields);
  const [callNs, callSequence] = fields.timestamp('call');
  const status = fields.oneOf('status', statuses);
  const end = fields.has('return') ? fields.timestamp('return') : null;
  if (end !== null && (end[0] < callNs || (end[0] === callNs && end[1] < callSequence))) {
    fields.fail('return', 'later than the call');
  }
  const input = readRequest(fields.child('request'));
  const outcome: OperationOutcome<EtcdResponse> =
    status === 'ok' ? { status, output: readResponse(fields.child('response'), input) } : { status };
  if (status === 'ok' && end === null) fields.fail('return', 'a time, as the status is ok');
  if (status !== 'ok' && fields.has('response'))
    fields.fail('response', `left out, as the status is ${status}`);
  const operation = {
    id: fields.integer('id'),
    process: fields.integer('process'),
    input,
    callNs,
    callSequence,
    returnNs: end === null ? null : end[0],
    returnSequence: end === null ? null : end[1],
    outcome,
  };
  return fields.has('client') ? Object.assign(operation, { client: fields.text('client') }) : operation;
}

function readWatch(fields: Fields): WatchRecord {
  fields.refuseOthers(['type', 'id', 'client', 'call', 'request', 'responses']);
  const [callNs, callSequence] = fields.timestamp('call');
  const id = fields.integer('id');
  const client = fields.maybeText('client');
  const request = readWatchRequest(fields.child('request'));
  const responses = fields.children('responses').map((each) => readWatchResponse(each, request));
  return { id, ...client, request, callNs, callSequence, responses };
}
