/**
 * A breakpoint on one source line, through the inspector of the thread that runs it. A thread's own session
 * is synchronous: V8 calls the listener on top of the paused code, which goes on when the listener returns.
 * V8 also refuses any side effect of the expression, so the run stays the same.
 *
 * A line has several places at which V8 can pause. Each function on the line keeps the first one that it
 * reaches, except for a callback that the line itself calls:
 *
 *     const total = items.reduce((sum, item) => sum + item);     one hit
 *     server.on('request', (request) => handle(request));        one hit, and one for each request
 */
import type { Debugger } from 'node:inspector';
import type { BreakpointSpec, LoadedSource, RawHit } from './hit_collector.ts';
import { OwnInspector } from './own_inspector.ts';
import { formatValue } from './format_value.ts';
import { namesPath, type ScriptSources } from './sources.ts';

/** Gets each hit. It returns false to remove the breakpoint. */
type HitListener = (path: string, evaluation: RawHit['evaluation']) => boolean;

/** The wall time after which an expression counts as an endless loop. */
export const expressionMsMax = 2000;
const valueLengthMax = 4000;
const variableLengthMax = 200;
const loaderVariable = /^(?:\$detcd|__detcd|(?:exports|module|__filename|__dirname)$)/;

export class Breakpoint {
  /** Only its expression may be replaced. */
  spec: BreakpointSpec;
  private readonly session = new OwnInspector();
  private readonly onHit: HitListener;
  /** The source file of each of V8's breakpoints. */
  private readonly paths = new Map<string, string>();
  /** The breakpoint that each function keeps, by the function's location. */
  private readonly kept = new Map<string, string>();
  private isActive = true;

  constructor(spec: BreakpointSpec, onHit: HitListener) {
    this.spec = spec;
    this.onHit = onHit;
    this.session.on('Debugger.paused', ({ params }) => this.onPaused(params));
  }

  /** Calls `listener` for each script of the thread, including those that it compiles later. */
  onEachScript(listener: (script: Debugger.ScriptParsedEventDataType) => void): void {
    // V8 reports the existing scripts before it is ready for breakpoints.
    const existing: Debugger.ScriptParsedEventDataType[] = [];
    let onScript: typeof listener = (script) => void existing.push(script);
    this.session.on('Debugger.scriptParsed', ({ params }) => onScript(params));
    this.enable();
    onScript = listener;
    for (const script of existing) listener(script);
  }

  /** Turns the debugger on. That slows the thread down, so it waits for a script that needs it. */
  private enable(): void {
    this.session.call('Debugger.enable');
    this.session.call('Debugger.setBreakpointsActive', { active: this.isActive });
  }

  setActive(active: boolean): void {
    if (active === this.isActive) return;
    this.isActive = active;
    this.session.post('Debugger.setBreakpointsActive', { active });
  }

  /**
   * Sets the breakpoint in a script, if it has the line. `script` is its id, or one of its functions.
   * `predicate` names a global function of the file's path. It replaces the listener, and decides on a pause.
   */
  add(script: string | object, sources: ScriptSources, predicate?: string): LoadedSource[] {
    return sources.paths.map((path) => {
      if (!namesPath(this.spec.file, path)) return { path, hasBreakpoint: false };
      this.enable();
      const scriptId = typeof script === 'string' ? script : this.session.scriptIdOf(script);
      const locations = this.locationsOfLine(scriptId, sources, path);
      const condition = predicate === undefined ? '' : `${predicate}(${JSON.stringify(path)})`;
      // Two places can have the same position, and V8 then rejects the second.
      for (const location of locations)
        this.session.post('Debugger.setBreakpoint', { location, condition }, (error, result) => {
          if (error === null && predicate === undefined) this.paths.set(result.breakpointId, path);
        });
      return { path, hasBreakpoint: locations.length > 0 };
    });
  }

  private locationsOfLine(scriptId: string, sources: ScriptSources, path: string): Debugger.Location[] {
    const isOnLine = (line: number, column = 0): boolean => {
      const origin = sources.originOf(line, column);
      return origin?.path === path && origin.line + 1 === this.spec.line;
    };
    const { scriptSource } = this.session.call<Debugger.GetScriptSourceReturnType>(
      'Debugger.getScriptSource',
      {
        scriptId,
      },
    );
    return scriptSource.split('\n').flatMap((text, line) => {
      // A source map can only be searched from the compiled side.
      const first = [...text.matchAll(/\w+|\S/g)].find(({ index }) => isOnLine(line, index));
      if (first === undefined) return [];
      const { locations } = this.session.call<Debugger.GetPossibleBreakpointsReturnType>(
        'Debugger.getPossibleBreakpoints',
        {
          start: { scriptId, lineNumber: line, columnNumber: first.index },
          end: { scriptId, lineNumber: line + 1, columnNumber: 0 },
        },
      );
      return locations.filter(({ lineNumber, columnNumber }) => isOnLine(lineNumber, columnNumber));
    });
  }

  private onPaused({ callFrames, hitBreakpoints = [] }: Debugger.PausedEventDataType): void {
    const [frame, ...callers] = callFrames;
    const [id = ''] = hitBreakpoints;
    const path = this.paths.get(id);
    // A `debugger` statement pauses too.
    if (frame === undefined || path === undefined) return;
    const isCallback = callers.some(
      (caller) => lineOf(caller) === lineOf(frame) && functionOf(caller) !== functionOf(frame),
    );
    if (!isCallback && !this.kept.has(functionOf(frame))) this.kept.set(functionOf(frame), id);
    if (this.kept.get(functionOf(frame)) !== id) this.remove(id);
    // An inactive breakpoint would still slow down a hot loop.
    else if (!this.onHit(path, this.evaluate(frame))) for (const each of this.paths.keys()) this.remove(each);
  }

  private remove(breakpointId: string): void {
    this.paths.delete(breakpointId);
    this.session.call('Debugger.removeBreakpoint', { breakpointId });
  }

  private evaluate(frame: Debugger.CallFrame): RawHit['evaluation'] {
    const { expression } = this.spec;
    if (expression === undefined) return { variables: this.variablesOf(frame) };
    let evaluated: Debugger.EvaluateOnCallFrameReturnType;
    try {
      evaluated = this.session.call('Debugger.evaluateOnCallFrame', {
        callFrameId: frame.callFrameId,
        // Otherwise `{ a, b }` would be a block.
        expression: /^\s*\{.*\}\s*$/s.test(expression) ? `(${expression})` : expression,
        throwOnSideEffect: true,
        timeout: expressionMsMax,
      });
    } catch {
      return 'timeout';
    }
    const { result, exceptionDetails } = evaluated;
    if (exceptionDetails === undefined)
      return { value: formatValue(this.session.realValueOf(result), valueLengthMax) };
    if (result.className === 'EvalError')
      return {
        error:
          'the expression may have a side effect, which would change the run: read plain variables and fields',
      };
    return { error: `the expression threw ${String(result.description ?? result.value).split('\n', 1)[0]}` };
  }

  private variablesOf(frame: Debugger.CallFrame): Record<string, string> {
    const variables = new Map<string, unknown>();
    for (const { type, object } of frame.scopeChain) {
      if (type === 'global' || type === 'with') continue;
      for (const [name, value] of initializedIn(this.session.realValueOf(object) as object))
        if (!variables.has(name) && !loaderVariable.test(name)) variables.set(name, value);
    }
    const self = this.session.realValueOf(frame.this);
    if (self !== undefined && self !== globalThis) variables.set('this', self);
    // Most functions in scope are imports.
    const shown = [...variables].filter(([, value]) => typeof value !== 'function');
    return Object.fromEntries(shown.map(([name, value]) => [name, formatValue(value, variableLengthMax)]));
  }
}

const functionOf = (frame: Debugger.CallFrame): string => JSON.stringify(frame.functionLocation);
const lineOf = ({ location }: Debugger.CallFrame): string => `${location.scriptId}:${location.lineNumber}`;

function initializedIn(scope: object): (readonly [string, unknown])[] {
  return Object.getOwnPropertyNames(scope).flatMap((name) => {
    try {
      return [[name, Reflect.get(scope, name)] as const];
    } catch {
      // Its declaration has not run yet.
      return [];
    }
  });
}
