// Measures a whole `simTest` under vitest, from the start of Node to its exit.
import { cpSync, existsSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { install, root } from '../../../tools/setup.ts';
import { executableOf, measure, SkippedError } from './measure.ts';

interface Subject {
  /** The test file. Each checkout runs its own version of an example. */
  file: string;
  /** The name of a test in it that passes. */
  passing: string;
  /** The name of one that meets a bug. */
  failing: string;
  /** The directory that installs its dependencies (default: the repository's root). */
  packages?: string;
}

export const subjects: Record<string, Subject> = {
  etcd: {
    file: 'bench/speed/verdict/etcd/etcd.test.mjs',
    passing: 'etcd survives random faults',
    failing: 'an unsynced write is acknowledged',
  },
  billing: {
    file: 'bench/speed/verdict/billing/billing.test.mjs',
    passing: 'an invoice is charged once',
    failing: 'an invoice is charged twice',
  },
  nestjs: {
    file: 'bench/speed/verdict/nestjs/nestjs.test.mjs',
    passing: 'a ticket is issued once',
    failing: 'a restart repeats a ticket',
    packages: 'bench/speed/verdict/nestjs',
  },
  template: {
    file: 'bench/speed/verdict/template/template.test.mjs',
    passing: 'notes survives faults',
    failing: 'a crash loses a note',
    packages: 'bench/speed/verdict/template',
  },
  go: {
    file: 'examples/raft-store/raft-store.test.ts',
    passing: 'with a barrier, reads are linearizable',
    failing: 'a leader serves stale reads',
  },
  postgres: {
    file: 'examples/write-skew/write-skew.test.ts',
    passing: 'at SERIALIZABLE one of them fails',
    failing: 'both doctors leave a shift',
    packages: 'examples',
  },
  valkey: {
    file: 'examples/redis-lock/redis-lock.test.ts',
    passing: 'a replicated lock survives the failover',
    failing: 'a failover gives the lock to two workers',
    packages: 'examples',
  },
};

/** Without a package.json of its own, a directory of a checkout imports that checkout as `detcd`. */
const notCopied = new Set(['package.json', 'node_modules', 'runs']);

/**
 * Copies a subject into a checkout, and returns the directory. Its tests run `seeds` seeds, or else the
 * default. They have no time limit and lack `finds`, so that they report their bug as a user's test does.
 */
function copySubject(checkout: string, { file, packages }: Subject, seeds: number | undefined) {
  const origin = file.startsWith('examples/') ? checkout : root;
  if (!existsSync(join(origin, file))) throw new SkippedError(`the checkout has no ${file}`);
  const folder = join(checkout, 'runs/verdict', basename(dirname(file)));
  // A stored failure from an earlier measurement would spare the search.
  rmSync(folder, { recursive: true, force: true });
  cpSync(join(origin, dirname(file)), folder, {
    recursive: true,
    filter: (path) => !notCopied.has(basename(path)),
  });
  cpSync(new URL('vitest.config.ts', import.meta.url), join(folder, 'vitest.config.ts'));
  if (packages !== undefined) {
    install(join(origin, packages));
    symlinkSync(join(origin, packages, 'node_modules'), join(folder, 'node_modules'), 'junction');
  }
  const source = readFileSync(join(origin, file), 'utf8')
    .replaceAll(/\bseeds: \d+/g, `${seeds === undefined ? '' : `seeds: ${seeds}, `}timeoutMs: Infinity`)
    .replaceAll(/\bfinds: '[^']*',?/g, '');
  writeFileSync(join(folder, basename(file)), source);
  return folder;
}

/** Measures one test of a subject, and writes its output to the file `logPath` of the result. */
async function measureTest(
  checkout: string,
  subject: Subject,
  kind: 'passing' | 'failing',
  seeds: number | undefined,
) {
  const folder = copySubject(checkout, subject, seeds);
  const [file, name] = [basename(subject.file), subject[kind]];
  // A short run fills the caches of compilers and database setups, and reports a missing tool.
  const warmUp = await measure(folder, [
    executableOf(checkout),
    'run',
    `${file}#${subject.passing}`,
    '--duration=1s',
  ]);
  const usageErrorCode = 2;
  if (warmUp.code === usageErrorCode) throw new SkippedError(warmUp.output.trim());
  const vitest = join(checkout, 'node_modules/vitest/vitest.mjs');
  // By default, the number of threads depends on the machine and its load, and each pays for its warm-up.
  const result = await measure(folder, [vitest, 'run', file, '-t', name], { DETCD_JOBS: '1' });
  const logPath = `${folder}-${kind}.log`;
  writeFileSync(logPath, result.output);
  return { ...result, logPath };
}

/** Measures the passing test. Throws SkippedError unless it passes. */
export async function measurePass(checkout: string, subject: Subject, seeds?: number) {
  const { code, lines, logPath, cpuSeconds, peakMegabytes } = await measureTest(
    checkout,
    subject,
    'passing',
    seeds,
  );
  const [, tried] = lines.map(({ text }) => /^PASSED .*?: (\d+) seeds?/.exec(text)).find(Boolean) ?? [];
  if (code !== 0 || tried === undefined) throw new SkippedError(`the test did not pass: see ${logPath}`);
  return { seeds: Number(tried), 'CPU s': cpuSeconds, 'peak MB': Math.round(peakMegabytes) };
}

/**
 * Measures the failing test, and when its output appears. Throws SkippedError unless it explains a failure.
 */
export async function measureFailure(checkout: string, subject: Subject, seeds = 50) {
  const { lines, logPath, cpuSeconds } = await measureTest(checkout, subject, 'failing', seeds);
  const failed = lines.find(({ text }) => /^seed \w+ fails /.test(text));
  if (failed === undefined || !lines.some(({ text }) => text.includes(' VIOLATION ')))
    throw new SkippedError(`the test did not explain a failure: see ${logPath}`);
  return {
    'to notice': failed.cpuSeconds,
    'CPU s': cpuSeconds,
  };
}
