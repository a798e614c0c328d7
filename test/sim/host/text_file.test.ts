import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { knownFailuresOption } from '../../../cli/shared/flags.ts';
import { readJson } from '../../../sim/runtimes/node/launch/project.ts';
import { readFailures } from '../../../sim/testing/failures_file.ts';
import { project } from '../runtimes/node/project.ts';

const known = [{ reason: 'é', id: 'scenario/check' }];

it.for<[string, unknown, (path: string) => unknown]>([
  ['known failures', known, (path) => knownFailuresOption().parseArg?.(path, { entries: [] }).entries],
  ['stored failures', { é: ['11'] }, (path) => Object.fromEntries(readFailures(path))],
  ['a manifest', { name: 'é' }, readJson],
])('reads %s with a byte order mark, and rejects other encodings', ([, content, read]) => {
  const path = join(project({ 'a.json': '' }), 'a.json');
  const text = `${JSON.stringify(content, null, 2).replaceAll('\n', '\r\n')}\r\n`;
  writeFileSync(path, `\uFEFF${text}`);
  expect(read(path)).toEqual(content);
  for (const bytes of [Buffer.from(`\uFEFF${text}`, 'utf16le'), Buffer.from(text, 'latin1')]) {
    writeFileSync(path, bytes);
    expect(() => read(path)).toThrow(`${path}: the file is not UTF-8`);
  }
});
