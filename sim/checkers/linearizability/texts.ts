/**
 * Checks keys with get, put and append, as in Porcupine's key-value logs.
 *
 *     client 1   append(x, "a") |---|
 *     client 2                         get(x) = "" |---|      <- violation: the append had returned
 */
import { assert } from '../../../core/base/assert.ts';
import { compareStrings } from '../../../core/base/bytes.ts';
import type { TextInput, TextOperation, TextOutput } from '../history/operation.ts';
import { type CheckOptions, checkAgainstModel, type LinearizabilityReport } from './check.ts';
import {
  type Budget,
  explainsResponses,
  impossible,
  type Model,
  type OpenRules,
  type SearchResult,
} from './model.ts';
import { checkRegister } from './register_search.ts';
import { registerOfTexts } from './unique_appends.ts';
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
  fast: fastCheckText,
  openRules: textRules,
  writes: ({ kind }) => kind !== 'get',
  describe: ({ kind, key, value }, output) =>
    kind === 'get'
      ? `get(${key})${typeof output === 'string' ? ` = ${JSON.stringify(output)}` : ''}`
      : `${kind}(${key}, ${JSON.stringify(value)})`,
  describeState: (state) => msg('state/text', 'the text is {text}', { text: JSON.stringify(state) }),
};

/** A write without a response matters only if a get returns a text that starts with its result. */
function textRules(operations: readonly TextOperation[]): OpenRules<string, TextInput> {
  const texts = operations
    .flatMap(({ input, outcome }) =>
      input.kind === 'get' && outcome.status === 'ok' ? (outcome.output ?? []) : [],
    )
    .sort(compareStrings);
  return {
    isObservable: (state) => {
      let [low, high] = [0, texts.length];
      while (low < high) {
        const middle = (low + high) >> 1;
        if (compareStrings(texts[middle] as string, state) < 0) low = middle + 1;
        else high = middle;
      }
      return texts[low]?.startsWith(state) === true;
    },
  };
}

/** Checks one key as a register. Returns null if its texts do not reveal the order of the appends. */
function fastCheckText(operations: readonly TextOperation[], budget: Budget): SearchResult | null {
  const register = registerOfTexts(operations);
  if (register === null) return null;
  if (register === 'violation') return { verdict: 'violation', order: [], steps: operations.length };
  const result = checkRegister(register, budget);
  // `checkRegister` has verified the order against real time. The model verifies the translation.
  assert(explainsResponses(textModel, operations, result.order), "the register's order must fit the strings");
  return result;
}
