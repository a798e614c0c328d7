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
