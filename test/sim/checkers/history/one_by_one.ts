/** An operation's function, the value of its call, and that of its response if it differs. */
export type Step = readonly [f: string, request: string, response?: string];

/** Returns the EDN of operations that one process issues one after the other. */
export function oneByOne(...steps: readonly Step[]): string {
  return steps
    .flatMap(([f, request, response = request]) => [
      `{:process 0, :type :invoke, :f :${f}, :value ${request}}`,
      `{:process 0, :type :ok, :f :${f}, :value ${response}}`,
    ])
    .join('\n');
}
