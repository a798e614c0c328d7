// Lists the library's renames and syncs on a real disk. A new directory entry is durable only after an fsync
// of the directory (fsync(2)). This script does not cut the power.
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import write from 'write-file-atomic';
import { conclude } from '../../confirm.ts';

const calls = [];
for (const name of ['fsync', 'fdatasync', 'rename']) {
  const original = fs[name];
  fs[name] = (...args) => {
    calls.push(name);
    original(...args);
  };
}
const directory = fs.mkdtempSync(join(tmpdir(), 'atomic-rename-'));
await write(join(directory, 'n'), '1');
fs.rmSync(directory, { recursive: true });
conclude('fsync, rename, fsync', calls.join(', '));
