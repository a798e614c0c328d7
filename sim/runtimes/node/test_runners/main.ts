/**
 * Runs one test file in a process, with the libraries of the project's own runner. detcd replaces only the
 * runner's outer layer: its command line, its worker pool and its module loader.
 */
import { defineBuiltin } from '../builtins.ts';
import type { ProgramOptions } from '../launch/executable.ts';
import { startProgram } from '../loader/program.ts';
import { msg } from '../../../base/message.ts';
import { type NodeProcess, unavailableError } from '../process.ts';
import { runJestFile } from './jest.ts';
import { nodeTestOf, runNodeTestFile } from './node_test.ts';
import { type TestProcess, testProcessOf } from './test_process.ts';
import { runVitestFile } from './vitest.ts';

const adapters = { jest: runJestFile, vitest: runVitestFile, 'node:test': runNodeTestFile };

/** Runs the file, and then ends the process even if a server or a connection is still open. */
export function startTestFile(process: NodeProcess, start: ProgramOptions): void {
  // A runner's timeouts do not keep the process alive.
  process.activeHandles.add({ what: 'operation' });
  startProgram(process, start, () => void runFile(process.own(testProcessOf)));
}

async function runFile(test: TestProcess): Promise<void> {
  const { loader, process } = test;
  try {
    // A runner moves these calls above the imports, which may fail without the mock.
    const [mock] = /^(?:vi|jest)\.mock(?=\()/m.exec(loader.resolver.read(loader.main)) ?? [];
    if (mock !== undefined) test.refuse(`${mock}()`);
    await adapters[test.settings.runner](test);
  } catch (error) {
    test.listener.onFileFailure(test.failureOf(error));
  }
  // The delay lets Node report a rejection that the last test left unhandled.
  process.later(() => process.exit(0));
}

/** Provides `node:test` to the processes that run test files. */
export function installNodeTest(): void {
  defineBuiltin('test', (process) => {
    if ('test' in process.spec.executable) return process.own(nodeTestOf).exports;
    throw unavailableError(
      'node:test',
      msg('node/advice-tests', 'run test files with `workload: tests(...)`'),
    );
  });
}
