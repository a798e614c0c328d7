/** C programs with the real shim and C library print on the kernel what they print on Linux. */
import { execFileSync, spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { runPrograms } from './support.ts';

const linkModule = new URL('../../../../tools/engines/shim/link.ts', import.meta.url).href;
const { linkCommands, systemLibraries, targetFlags, threadLocalFlags } = (await import(linkModule)) as {
  linkCommands: (options: object) => string[][];
} & Record<'systemLibraries' | 'targetFlags' | 'threadLocalFlags', string[]>;

type Emscripten = Record<'root' | 'llvm' | 'binaryen' | 'sysroot', string> & { env: NodeJS.ProcessEnv };
const toolchainModule = new URL('../../../../tools/engines/toolchain.ts', import.meta.url).href;
const { findEmscripten } = (await import(toolchainModule)) as {
  findEmscripten: () => Emscripten | undefined;
};
const installation = findEmscripten();

const isInstalled = (tool: string): boolean => spawnSync(tool, ['--help']).error === undefined;
const canBuild =
  process.env['DETCD_REQUIRE_ENGINES'] === '1' ||
  (process.platform === 'linux' && isInstalled('gcc') && installation !== undefined);
if (!canBuild) process.stderr.write('SKIPPED: gcc and Emscripten not found; see docs/how-to/engines.md\n');

const scratch = mkdtempSync(join(tmpdir(), 'detcd-posix-'));
afterAll(() => rmSync(scratch, { recursive: true }));

const sourceOf = (name: string): string => join(import.meta.dirname, 'programs', `${name}.c`);
const execute = (tool: string, ...args: string[]): string => execFileSync(tool, args, { encoding: 'utf8' });
let hasLibraries = false;

/** Returns an engine that has only this program. */
function build(name: string) {
  if (installation === undefined) throw new Error('Emscripten not found: run `npm run engines`');
  const { root: emscripten, llvm, binaryen, sysroot, env } = installation;
  if (!hasLibraries) execFileSync('embuilder', ['build', ...systemLibraries], { env });
  hasLibraries = true;
  const [directory, output] = [join(scratch, name), join(scratch, `${name}.wasm`)];
  const flags = [...targetFlags, ...threadLocalFlags, `--sysroot=${sysroot}`, '-D_GNU_SOURCE', '-O1'];
  const commands = [
    ['clang', ...flags, '-c', sourceOf(name), '-o', `${output}.o`],
    ...linkCommands({ inputs: [`${output}.o`], output, emscripten, sysroot }),
  ];
  for (const [tool = '', ...args] of commands)
    execute(join(tool === 'wasm-opt' ? binaryen : llvm, tool), ...args);
  mkdirSync(join(directory, 'bin'), { recursive: true });
  copyFileSync(output, join(directory, 'bin', name));
  return { name, hash: directory, directory };
}

function linesOnLinux(name: string): string[] {
  const program = join(scratch, `${name}.native`);
  execute('gcc', '-w', '-D_GNU_SOURCE', '-pthread', sourceOf(name), '-o', program);
  const cwd = mkdtempSync(join(scratch, 'cwd-'));
  return execFileSync(program, { cwd, encoding: 'utf8' }).trimEnd().split('\n');
}

describe.runIf(canBuild)('C programs', () => {
  it.each(['files', 'processes', 'signals', 'sockets', 'threads'])('%s.c behaves as on Linux', (name) => {
    const [engine, expected] = [build(name), linesOnLinux(name)];
    for (let seed = 1; seed <= 20; seed++) {
      const { lines, violations, exits } = runPrograms(engine, [name], { request: { seed: String(seed) } });
      expect({ seed, lines, violations }).toEqual({ seed, lines: expected, violations: [] });
      expect(exits).toMatchObject([{ code: 0 }]);
    }
  });

  it('are reported with their stack when they fail', () => {
    const { lines, violations, info } = runPrograms(build('failures'), ['failures']);
    expect(lines.map((line) => line.split(' = ').at(-1))).toEqual(['139', '139', '159', '1']);
    expect(violations.map(({ messageId, details }) => [messageId, details[0]?.message])).toEqual([
      ['posix/crashed', 'at corrupt'],
      ['posix/crashed', 'at recurse'],
    ]);
    expect(info.verdict.checks).toContainEqual(
      expect.objectContaining({
        status: 'unknown',
        detail: expect.objectContaining({ messageId: 'posix/not-simulated' }),
      }),
    );
  });
});
