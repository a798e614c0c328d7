/**
 * Rejects a property that reads a module variable which a callback program changes. Each machine has its own
 * copy of that variable (run/scenario/origin.ts), so the property would see no change and always pass.
 *
 * It compares the source text of the functions, so it misses a variable that they reach through a helper.
 */
import { UsageError } from '../base/input.ts';
import type { Scenario } from '../run/scenario/scenario.ts';
import { withoutCombinations } from '../run/scenario/deployment.ts';
import { programOf } from '../runtimes/callback/callback.ts';
import { findField } from './user_code.ts';

const change = String.raw`(?:\.[\w$]+|\[.*?\])*(?:\+\+|--| [-+*|?&]{0,2}= |\.(?:push|unshift|splice|add|set|delete)\()`;

/**
 * Throws UsageError if a property reads a module variable that a callback program changes. `scenario` must
 * come from the source code `bundle`, in which the bundler has given each module variable a unique name.
 */
export function checkSharedVariables(path: string, bundle: string, scenario: Scenario): void {
  const { machines = {}, check, always = {}, eventually = {} } = scenario;
  const programs = codeOf(withoutCombinations(machines).map(programOf));
  const readers = {
    check: codeOf([check]),
    always: codeOf(Object.values(always)),
    eventually: codeOf(Object.values(eventually).map((each) => ('holds' in each ? each.holds : each))),
  };
  for (const [name] of bundle.matchAll(/(?<=^var )\w+/gm)) {
    // Matches a use of the variable. That includes a spread (`...name`), but not a member (`a.name`) or a key
    // (`name:`).
    const use = String.raw`(?<![\w$]|[^.]\.)${name}(?![\w$:])`;
    if (!new RegExp(`${use}${change}|(?:\\+\\+|--)${use}`).test(programs)) continue;
    const [field] = Object.entries(readers).find(([, code]) => new RegExp(use).test(code)) ?? [];
    if (field !== undefined)
      throw new UsageError(
        `${findField(path, [field])}: \`${field}\` reads \`${name}\`, which is state outside the program. Each machine changes its own copy, so \`${field}\` sees no change. Read \`logs\` or \`services\` instead.`,
        [field],
      );
  }
}

/** The functions' source text without string literals and comments. */
function codeOf(functions: readonly unknown[]): string {
  return functions
    .filter((each) => typeof each === 'function')
    .join('\n')
    .replaceAll(/"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`(?:\\.|[^`\\])*`|\/\/.*/g, '""');
}
