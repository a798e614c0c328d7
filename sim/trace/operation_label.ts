/**
 * Spells out the parts of an operation's description that the trace abbreviates. The description itself is
 * part of the run's digest, so it cannot change.
 *
 *     txn ; else txn if 1 hold: get a   =>   txn do nothing; else txn if 1 compare holds: get a
 */
export function operationLabel(description: string): string {
  if (description.startsWith('put ')) return description.replace(/ = (?=$| with )/, ' = ""');
  if (!description.startsWith('txn ')) return description;
  return description
    .replaceAll(/(?<=\btxn (?:if \d+ hold: )?)(?=[;,]|$)/g, 'do nothing')
    .replaceAll(/(?<=\btxn if )(\d+) hold:/g, (_, count) =>
      count === '1' ? '1 compare holds:' : `${count} compares hold:`,
    );
}

/** The JSON of an `invoke` event. It has a ready description, or the fields of a call on a single key. */
export interface Invocation {
  readonly description?: string;
  readonly kind?: string;
  readonly key?: string;
  readonly value?: string;
  readonly expected?: string | null;
  /** Set if the recovery phase made the call, and not the scenario. */
  readonly isProbe?: true;
}

/** Returns a call's own description, or else builds one from its fields: `cas key0 = b, if it is a`. */
export function describeInvocation({ description, kind, key, value, expected }: Invocation): string {
  if (description !== undefined) return description;
  const assignment = value === undefined ? '' : ` = ${value}`;
  // A compare-and-swap expects null if the key must not exist.
  const condition = expected === undefined ? '' : `, if it is ${expected ?? 'absent'}`;
  return `${kind} ${key}${assignment}${condition}`;
}
