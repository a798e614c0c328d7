/** A module as vitest sends it to a test's thread. vitest 5 keeps the source map apart from the code. */
export interface VitestCode {
  readonly code?: string | undefined;
  readonly sourceMap?: string | null | undefined;
}

/** Returns a module's code without the comments that vitest appends, and its source map as JSON. */
export function splitVitestCode({ code: text = '', sourceMap }: VitestCode = {}): [
  code: string,
  map: string | undefined,
] {
  const [code = '', ...comments] = text.split(/\n\/\/# (?=sourceMapping|vitest)/);
  return [code, sourceMap ?? comments.map(sourceMapIn).findLast(Boolean)];
}

function sourceMapIn(comment: string): string | undefined {
  const [, encoded] = /^sourceMappingURL=data:.*?base64,(.*)/.exec(comment) ?? [];
  return encoded === undefined
    ? /^vitestSourceMap=(.*)/.exec(comment)?.[1]
    : Buffer.from(encoded, 'base64').toString();
}
