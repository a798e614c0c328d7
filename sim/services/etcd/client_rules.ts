/** Checks the arguments that a user's workload passes to an etcd client, for users without a type checker. */
import { describeValue } from '../../base/input.ts';
import type { CallRules } from '../../world/script.ts';

/** How many of a call's first arguments are keys and values. */
const keysAndValues: Readonly<Record<string, number>> = { get: 1, delete: 1, put: 2, compareAndSwap: 1 };

/** The client's own methods take strings. The methods of `client.etcd` take byte strings. */
export const clientRules: CallRules = {
  nested: ['etcd'],
  checkArguments(call, args) {
    const takesBytes = call.startsWith('etcd.');
    for (let at = 0; at < (keysAndValues[call.replace('etcd.', '')] ?? 0); at++) {
      if (typeof args[at] !== 'string')
        return `expected ${takesBytes ? "a byte string, as bytes('a') makes it" : 'text'}, found ${describeValue(args[at])}`;
    }
    for (const parts = takesBytes ? [...args] : []; parts.length > 0;) {
      const part = parts.pop();
      if (typeof part === 'string' && /[\u0100-\uffff]/.test(part))
        return `expected a byte string, found text: write bytes(${describeValue(part)}), with bytes of detcd/scenario`;
      if (typeof part === 'object' && part !== null) parts.push(...Object.values(part));
    }
    return null;
  },
};
