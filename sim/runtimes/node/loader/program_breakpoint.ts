/**
 * Sets a breakpoint in the modules that programs load. A hit is reported by a system call. So it gets its
 * exact place among the trace's events, and it is dropped if a fault has ended the process before it.
 */
import { Breakpoint } from '../breakpoint/breakpoint.ts';
import type { LoadedSource, RawHit, TurnBreakpoint } from '../breakpoint/hit_collector.ts';
import { linkedSources, mappedSources, plainSources, type ScriptSources } from '../breakpoint/sources.ts';
import { awaitDebugger } from '../debugger.ts';
import { outsideProcesses } from '../isolation.ts';
import {
  captureStack,
  currentOrNone,
  type NodeProcess,
  realStackOf,
  Exit,
  stackPosition,
} from '../process.ts';
import type { TurnClocks } from '../protocol.ts';
import { babelParser } from '../babel_parser.ts';
import { type CompiledModule, scriptNameOf, type Source } from './compile.ts';

let breakpoint: Breakpoint | undefined;
let wanted: TurnBreakpoint | undefined;
let split: { readonly expression: string; readonly parts: readonly string[] } | undefined;
const tracked = new WeakMap<CompiledModule, LoadedSource[]>();
/** The source maps of the files that a build has compiled, by real path. */
const linked = new Map<string, ScriptSources>();

/** Sets the breakpoint for the turn that starts now. */
export function setTurnBreakpoint(next: TurnBreakpoint | undefined, [, wallMs]: TurnClocks): void {
  wanted = next;
  if (next !== undefined) {
    breakpoint ??= outsideProcesses(() => new Breakpoint(next, onHit));
    // V8 would refuse the call of the simulated clock, which an expression about a deadline needs.
    const { expression } = next;
    if (expression !== undefined) {
      if (split?.expression !== expression)
        split = { expression, parts: outsideProcesses(() => splitAtClock(expression)) };
      breakpoint.spec = { ...next, expression: split.parts.join(`(${wallMs})`) };
    }
  }
  breakpoint?.setActive(next?.isActive === true);
}

/** Returns the parts of an expression around its calls of `Date.now()`. */
function splitAtClock(expression: string): string[] {
  const cuts = [0];
  const visit = (value: unknown): void => {
    if (typeof value !== 'object' || value === null) return;
    const { type, start, end } = value as { type?: string; start: number; end: number };
    if (type === 'CallExpression' && expression.slice(start, end) === 'Date.now()') cuts.push(start, end);
    else Object.values(value).forEach(visit);
  };
  try {
    // The recovery accepts a private field outside its class.
    visit(babelParser().parseExpression(expression, { errorRecovery: true }));
  } catch {
    // V8 reports the syntax error.
  }
  cuts.sort((a, b) => a - b);
  return cuts.flatMap((from, at) => (at % 2 === 0 ? expression.slice(from, cuts[at + 1]) : []));
}

/** Notes a module that is about to run. */
export function trackForBreakpoint(process: NodeProcess, module: CompiledModule, source: Source): void {
  if (wanted === undefined) return;
  const { file, isForDebugger = false } = wanted;
  const predicate = isForDebugger ? '__detcdIsLastHit' : undefined;
  const loaded =
    tracked.get(module) ??
    outsideProcesses(() =>
      sourcesOf(module, source, file).flatMap(
        (sources) => breakpoint?.add(module.run, sources, predicate) ?? [],
      ),
    );
  tracked.set(module, loaded);
  process.system.send.addSources(loaded);
}

function sourcesOf({ sourceMap }: CompiledModule, source: Source, wantedFile: string): ScriptSources[] {
  const path = source.realPath ?? source.filename;
  if (sourceMap !== undefined) return [mappedSources(new Map([[scriptNameOf(source), path]]), sourceMap)];
  // Reading the maps of all dependencies would take longer than the replay.
  const dependency = /.*\/node_modules\/([^/]+)/.exec(source.filename)?.[1] ?? '';
  const mapped = wantedFile.includes(dependency) ? linkedSources(path, source.text) : undefined;
  if (mapped === undefined) return [plainSources(path)];
  linked.set(path, mapped);
  return [plainSources(path), mapped];
}

/** The debugger must attach before the pause starts, or else Node could miss its command to resume. */
function isLastHit(path: string): boolean {
  if (wanted === undefined) return false;
  if (currentOrNone()?.system.call.addHit({ path, stack: '', evaluation: {} }) !== false) return false;
  wanted = undefined;
  awaitDebugger();
  return true;
}

Object.defineProperty(globalThis, '__detcdIsLastHit', { value: isLastHit, configurable: true });

function onHit(path: string, evaluation: RawHit['evaluation']): boolean {
  const process = currentOrNone();
  if (process === null) return true;
  const stack = realStackOf(captureStack()).replace(stackPosition, (position, file: string, line, column) => {
    const origin = file === path ? undefined : linked.get(file)?.originOf(line - 1, column - 1);
    return origin === undefined ? position : `${origin.path}:${origin.line + 1}:1`;
  });
  try {
    return process.system.call.addHit({ path, stack, evaluation });
  } catch (error) {
    if (!(error instanceof Exit)) throw error;
    // The rest of this turn never happened, but later turns may hit the line.
    breakpoint?.setActive(false);
    return true;
  }
}
