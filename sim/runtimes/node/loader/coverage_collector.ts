/**
 * Reads V8's precise coverage in the worker thread. V8 has one set of counters for the whole thread, and
 * reading resets them. So they are read whenever the code that runs next counts for something else: for
 * another session, or for none.
 *
 * A process that has ended counts for none. The runtime ends a process by throwing `Exit` through its code,
 * which enters `catch` and `finally` blocks that a real SIGKILL or `process.exit` would never reach.
 */
import { readFileSync } from 'node:fs';
import type { Profiler } from 'node:inspector';
import { pathToFileURL } from 'node:url';
import { OwnInspector } from '../breakpoint/own_inspector.ts';
import { outsideProcesses } from '../isolation.ts';
import type { CompiledModule, Source } from './compile.ts';
import type { NodeProcess } from '../process.ts';
import type { Coverage } from '../code_coverage/counts.ts';
import { sourceRangesOf } from './source_ranges.ts';

interface CountedScript {
  readonly url: string;
  readonly toSource: ReturnType<typeof sourceRangesOf>;
}

let collector: CoverageCollector | undefined;

/** Turns V8's counters on for the rest of the thread's life. Code that has been compiled earlier has none. */
export function startCoverage(): void {
  collector ??= new CoverageCollector();
}

/** Returns the thread's collector, or undefined if coverage is off. */
export function coverageCollector(): CoverageCollector | undefined {
  return collector;
}

export class CoverageCollector {
  private readonly inspector = new OwnInspector();
  private readonly seen = new WeakSet<CompiledModule>();
  /** By V8's script id. */
  private readonly scripts = new Map<string, CountedScript>();
  private readonly bySession = new Map<number, Coverage>();
  private session: number | null = null;

  constructor() {
    this.inspector.call('Profiler.enable');
    this.inspector.call('Profiler.startPreciseCoverage', { callCount: true, detailed: true });
  }

  /** Notes a module that is about to run. It counts if it has the exact text of a file of the project. */
  track(module: CompiledModule, { realPath, text }: Source): void {
    if (realPath === null || this.seen.has(module)) return;
    this.seen.add(module);
    if (/[\\/]node_modules[\\/]/.test(realPath)) return;
    outsideProcesses(() => {
      if (hasText(realPath, text))
        this.scripts.set(this.inspector.scriptIdOf(module.run), {
          url: pathToFileURL(realPath).href,
          toSource: sourceRangesOf(module, text),
        });
    });
  }

  /** Notes that a process is about to take a turn. */
  enter(process: NodeProcess): void {
    const { session, hasCoverage } = process.spec;
    process.onOver ??= () => this.countFor(null);
    this.countFor(hasCoverage && !process.isOver ? session : null);
  }

  /** Makes the code that runs from now on count for a session, or for none. */
  private countFor(session: number | null): void {
    const previous = this.session;
    if (session === previous) return;
    this.session = session;
    outsideProcesses(() => {
      const { result } = this.inspector.call<Profiler.TakePreciseCoverageReturnType>(
        'Profiler.takePreciseCoverage',
      );
      if (previous === null) return;
      const coverage = this.bySession.getOrInsertComputed(previous, () => []);
      for (const { scriptId, functions } of result) {
        const script = this.scripts.get(scriptId);
        if (script) coverage.push({ scriptId, url: script.url, functions: script.toSource(functions) });
      }
    });
  }

  /** Returns what a session's processes have run, and forgets it. */
  take(session: number): Coverage {
    if (this.session === session) this.countFor(null);
    const coverage = this.bySession.get(session) ?? [];
    this.bySession.delete(session);
    return coverage;
  }
}

/** A `require` hook, or a file on the virtual disk, can give a module another text. */
function hasText(path: string, text: string): boolean {
  try {
    const utf8 = new TextDecoder();
    return utf8.decode(readFileSync(path)) === utf8.decode(Buffer.from(text));
  } catch {
    return false;
  }
}
