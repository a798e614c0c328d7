/**
 * Keys with get, put and append, as Porcupine's key-value logs have them. The smallest checker here: a model and ten lines. To judge
 * another object, begin with a copy of it.
 *
 *     client 1   append(x, "a") |---|
 *     client 2                         get(x) = "" |---|      <- broken: the append had returned
 */
import type { TextInput, TextOperation, TextOutput } from '../history/operation.ts';
import { type CheckOptions, judgeHistory, type LinearizabilityReport } from './check.ts';
import { impossible, type Model } from './model.ts';
import { msg } from '../../base/message.ts';

/** Judges a history of gets, puts and appends, key by key. */
export function checkTextStore(
  history: readonly TextOperation[],
  options: CheckOptions,
): LinearizabilityReport {
  return judgeHistory(history, textModel, options);
}

/** The state is the text of a key; one that nobody wrote holds the empty text. */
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
