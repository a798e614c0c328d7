/** Describes Redis's commands and replies for traces and explanations. */
import { isRespError, isRespList, type RespValue, verbOf } from '../protocols/resp.ts';
import { textOrSize } from './action.ts';

/** Returns a value as one line of text. */
export function describeResp(value: RespValue): string {
  if (value === null) return '(nil)';
  if (typeof value === 'number') return String(value);
  if (isRespList(value)) return value.length === 0 ? '(empty)' : value.map(describeResp).join(' ');
  return textOrSize(isRespError(value) ? value.error : value);
}

const scriptLengthMax = 60;
const hashLengthShown = 8;

/** Returns a command as one line of text. A script is shortened, to keep its keys and arguments in view. */
export function describeCommand(command: RespValue): string {
  if (!isRespList(command)) return describeResp(command);
  // The first argument of EVAL is a script, and that of EVALSHA is a script's hash.
  const [name = null, script, ...rest] = command;
  const verb = verbOf(command);
  if (typeof script !== 'string') return describeResp(command);
  if (verb.startsWith('evalsha')) return describeResp([name, script.slice(0, hashLengthShown), ...rest]);
  if (verb.startsWith('eval') && script.length > scriptLengthMax)
    return describeResp([name, `(a script of ${script.length} bytes)`, ...rest]);
  return describeResp(command);
}
