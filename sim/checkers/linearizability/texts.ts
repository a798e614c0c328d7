/**
 * Checks keys with get, put and append, as in Porcupine's key-value logs. This is the smallest checker, so
 * copy it to start a new one.
 *
 *     client 1   append(x, "a") |---|
 *     client 2                         get(x) = "" |---|      <- violation: the append had returned
 */
import type { TextInput, TextOperation, TextOutput } from '../history/operation.ts';
import { type CheckOptions, checkAgainstModel, type LinearizabilityReport } from './check.ts';
import { impossible, type Model } from './model.ts';
import { msg } from '../../base/message.ts';

/** Checks a history of gets, puts and appends, key by key. */
export function checkTextStore(
  history: readonly TextOperation[],
  options: CheckOptions,
): LinearizabilityReport {
  return checkAgainstModel(history, textModel, options);
}

/** The state is one key's string. An unwritten key holds the empty string. */
export const textModel: Model<string, TextInput, TextOutput> = {
  initial: '',
  part: ({ key }) => key,
  step: (state, { kind, value }, output) => {
    if (kind === 'get') return output === state ? state : impossible;
    return kind === 'put' ? value : state + value;
  },
  key: (state) => state,
  writes: ({ kind }) => kind !== 'get',
  describe: ({ kind, key, value }, output) =>
    kind === 'get'
      ? `get(${key})${typeof output === 'string' ? ` = ${JSON.stringify(output)}` : ''}`
      : `${kind}(${key}, ${JSON.stringify(value)})`,
  describeState: (state) => msg('state/text', 'the text is {text}', { text: JSON.stringify(state) }),
};
