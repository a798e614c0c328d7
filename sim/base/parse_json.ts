/** Returns undefined if the text is not JSON. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** A key that one object has twice. Lines count from 1. */
export interface RepeatedKey {
  readonly key: string;
  /** The key of the outermost object that leads to it, which may be the key itself. */
  readonly rootKey: string;
  readonly firstLine: number;
  readonly line: number;
}

/** Finds the repeated keys at any depth of valid JSON. `JSON.parse` silently keeps only their last values. */
export function findRepeatedKeys(json: string): RepeatedKey[] {
  const repeated: RepeatedKey[] = [];
  /** For each object that is open, the lines of its keys. */
  const objects: Map<string, number>[] = [];
  let line = 1;
  let lastString = '';
  let rootKey = '';
  for (const [token] of json.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|[{}:\n]/g)) {
    if (token === '\n') line++;
    else if (token === '{') objects.push(new Map());
    else if (token === '}') objects.pop();
    else if (token !== ':') lastString = token;
    else {
      const key = JSON.parse(lastString) as string;
      const firstLine = objects.at(-1)?.get(key);
      if (objects.length === 1) rootKey = key;
      if (firstLine !== undefined) repeated.push({ key, rootKey, firstLine, line });
      objects.at(-1)?.set(key, line);
    }
  }
  return repeated;
}
