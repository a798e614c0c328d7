import { execFile, spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { updateSharedFile } from '../../../sim/files/shared_file.ts';

let [folder, path] = ['', ''];
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-shared-'));
  path = join(folder, 'shared.txt');
  writeFileSync(path, '');
});
afterEach(() => rmSync(folder, { recursive: true }));

const read = (): string => readFileSync(path, 'utf8');

/** Returns Node's arguments for a process that runs `code` with `update` and `read`. */
function writer(code: string): string[] {
  const module = new URL('../../../sim/files/shared_file.ts', import.meta.url);
  return [
    '--input-type=module',
    '--eval',
    `import { readFileSync } from 'node:fs';
    import { updateSharedFile } from ${JSON.stringify(module)};
    const read = () => readFileSync(${JSON.stringify(path)}, 'utf8');
    const update = (compute) => updateSharedFile(${JSON.stringify(path)}, compute);
    ${code}`,
  ];
}

it('keeps the changes of concurrent processes', { tags: 'slow' }, async () => {
  // The pause between the read and the write makes the writers overlap.
  const code = (letter: string): string => `for (let i = 0; i < 25; i++) update(() => {
    const text = read();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4);
    return text + '${letter}';
  });`;
  const letters = ['a', 'b', 'c', 'd'];
  await Promise.all(letters.map((letter) => promisify(execFile)(process.execPath, writer(code(letter)))));
  expect(read().split('').sort().join('')).toBe(letters.map((letter) => letter.repeat(25)).join(''));
  expect(readdirSync(folder)).toEqual(['shared.txt']);
});

it('goes on after a writer was killed, and removes its draft', { tags: 'slow' }, () => {
  spawnSync(
    process.execPath,
    writer(`update(() => 'a'); update(() => process.kill(process.pid, 'SIGKILL'));`),
  );
  expect(readdirSync(folder)).toHaveLength(2);
  updateSharedFile(path, () => `${read()}b`);
  expect([read(), readdirSync(folder)]).toEqual(['ab', ['shared.txt']]);
});

it('makes a slow writer start again, once another has given up on it', { tags: 'slow' }, () => {
  let calls = 0;
  updateSharedFile(path, () => {
    const text = read();
    if (++calls === 1) updateSharedFile(path, () => `${read()}fast `);
    return `${text}slow`;
  });
  expect([read(), calls]).toEqual(['fast slow', 2]);
});

it('leaves the file, and no draft, if the update throws', () => {
  expect(() => updateSharedFile(path, () => JSON.parse('{'))).toThrow(SyntaxError);
  expect([read(), readdirSync(folder)]).toEqual(['', ['shared.txt']]);
});
