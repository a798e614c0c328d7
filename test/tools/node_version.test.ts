/** The one message that an older Node gets, from each entry point. */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, readFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { directoryWith } from '../cli/directory_with.ts';
import { root } from '../tidy/sources.ts';

const { engines, exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
  engines: { node: string };
  exports: Record<string, unknown>;
};
const oldest = engines.node.replace('>=', '');
const messageFor = (version: string): string =>
  `detcd needs Node.js ${oldest} or later, but this is ${version}. Install it from https://nodejs.org.\n`;

it.for([
  ['26.9.0', 2],
  [oldest, 0],
  ['100.0.0', 0],
] as const)('compares %s with `engines` by number', { tags: 'slow' }, ([value, status]) => {
  const script = `Object.defineProperty(process.versions, 'node', { value: '${value}' });
    import('./cli/require_node.mjs');`;
  expect(spawnSync(process.execPath, ['--eval', script], { cwd: root, encoding: 'utf8' })).toMatchObject({
    status,
    stderr: status === 0 ? '' : messageFor(value),
  });
});

// Node 20 cannot load TypeScript, and Node 24 can.
describe.skipIf(process.platform === 'win32').each(['20.20.2', '24.24.1'])(
  'Node %s',
  { tags: 'long' },
  (version) => {
    let PATH: string;
    beforeAll(() => {
      const args = ['--yes', '-p', `node@${version}`, 'node', '-p', 'process.execPath'];
      PATH =
        dirname(execFileSync('npx', args, { encoding: 'utf8' }).trim()) + delimiter + process.env['PATH'];
    });
    const sh = (command: string, cwd = root) =>
      spawnSync(command, { cwd, shell: true, env: { PATH }, encoding: 'utf8' });
    const refusal = { status: 2, stdout: '', stderr: messageFor(version) };

    it.each(['npm --silent start', 'npm --silent test', 'node cli/detcd.mjs'])(
      '`%s` prints only the message',
      (command) => {
        expect(sh(command)).toMatchObject(refusal);
      },
    );

    it('an install from git prints only the message', () => {
      const clone = directoryWith({});
      for (const path of ['cli/node_version.mjs', 'cli/require_node.mjs', 'tools/prepare.mjs'])
        cpSync(join(root, path), join(clone, path));
      expect(sh('node tools/prepare.mjs', clone)).toMatchObject(refusal);
    });

    // This fails if the bundle has syntax, or imports a name from Node, that this version lacks.
    it.each(Object.keys(exports).filter((path) => !path.endsWith('.json')))(
      'the export %s throws it',
      (path) => {
        const { stdout } = sh(
          `node -e "import('detcd${path.slice(1)}').catch((error) => console.log(error.message))"`,
        );
        expect(stdout).toBe(messageFor(version));
      },
    );
  },
);
