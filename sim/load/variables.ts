/**
 * The environment variables that `--env` gives to a scenario's programs. They become a part of the loaded
 * scenario, so its baseline, its replays and other threads get them too.
 *
 *     given                   saved      printed
 *     --env VERBOSE=1         '1'        --env VERBOSE=1
 *     --env API_TOKEN=x7Gq    null       --env API_TOKEN      it looks like a credential
 *     --env LICENSE           null       --env LICENSE        its value is the shell's
 */
import { UsageError } from '../base/usage_error.ts';
import { type RecordedEnv, storedValuePattern } from '../trace/recorded_env.ts';
import { Redactor } from '../trace/redaction/redact.ts';

/** One use of `--env`. Of several with one name, the last counts. */
export interface GivenVariable {
  readonly name: string;
  readonly value: string;
  /** Whether only its name was given. Its value then counts as a credential (default false). */
  readonly isInherited?: boolean;
}

/** Returns the values by name. */
export const valuesOf = (given: readonly GivenVariable[]): Record<string, string> =>
  Object.fromEntries(given.map(({ name, value }) => [name, value]));

/** Returns the variables in the order of their names, without the values that must not be saved. */
export function recordedEnvOf(given: readonly GivenVariable[]): RecordedEnv {
  const redactor = process.env['DETCD_REDACT'] === '0' ? undefined : new Redactor([valuesOf(given)]);
  const entries = given.map(({ name, value, isInherited = false }) => {
    const forms = { fields: { [name]: value }, assignment: `${name}=${value}` };
    const isCredential = isInherited || (redactor?.redact(forms) ?? forms) !== forms;
    return [name, isCredential || !storedValuePattern.test(value) ? null : value] as const;
  });
  return Object.fromEntries([...new Map(entries)].sort(([a], [b]) => (a < b ? -1 : 1)));
}

/**
 * Returns the variables for repeating a saved run: those that it has stored if it `isTrusted`, and then the
 * `given` ones. A variable such as NODE_OPTIONS can load code, so the user has to repeat those of a run from
 * elsewhere. Throws UsageError, which starts with `subject`, if one is missing.
 */
export function variablesToRepeat(
  subject: string,
  { env = {}, isTrusted }: { readonly env: RecordedEnv | undefined; readonly isTrusted: boolean },
  given: readonly GivenVariable[] = [],
): GivenVariable[] {
  const all = [...(isTrusted ? storedVariables(env) : []), ...given];
  const missing = Object.keys(env).find((name) => !all.some((each) => each.name === name));
  if (missing === undefined) return all;
  const value = env[missing];
  throw new UsageError(
    typeof value === 'string'
      ? `${subject} comes from outside this project, and had the variable ${missing}=${JSON.stringify(value)}. If you trust that value, pass it with --env ${missing}=VALUE.`
      : `${subject} had the variable ${missing}, whose value was not saved. Pass it with --env ${missing}=VALUE, or export it and add --env ${missing}.`,
  );
}

/** Returns the variables whose values were saved. */
export function storedVariables(env: RecordedEnv = {}): GivenVariable[] {
  return Object.entries(env).flatMap(([name, value]) => (value === null ? [] : { name, value }));
}
