/**
 * Chooses the frame of a stack that labels its step. That is the innermost one, unless it is in a wrapper:
 *
 *     db.mjs:6 < api.mjs:8    update accounts set balance = balance - 5     labelled api.mjs:8
 *     db.mjs:6 < api.mjs:9    update accounts set balance = balance + 5     labelled api.mjs:9
 *
 * The label moves out to where the stacks of a line diverge, if the callers there do different things through
 * that line, or reach no other line. So if two routes call the function of lines 8 and 9, the labels stay:
 * both routes run both statements, and a route's line would not tell one statement from the other.
 */
import type { CallSite } from '../run/world/location.ts';
import type { SourceLine } from '../trace/violation.ts';
import { type Action, contentOf, withoutNumbers } from './action.ts';

/** A distinct stack, with the contents of its actions without their numbers. */
interface Stack {
  readonly lines: readonly string[];
  readonly shapes: Set<string>;
}

const linesOf = (site: CallSite): string[] =>
  (site.stack ?? [site]).map(({ package: name, file, line }) => `${name} ${file}:${line}`);

/** The labels of the stacks of some actions. */
export class StackLabels {
  private readonly stacks = new Map<string, Stack>();
  /** By line: the distinct chains of frames that it has called. */
  private readonly callees = new Map<string, Set<string>>();
  /** The index of each stack's label among its frames. */
  private readonly depths = new Map<Stack, number>();

  constructor(actions: readonly Action[]) {
    for (const action of actions) {
      const message = action.kind === 'message' ? action : undefined;
      // Any caller may be the one for which a library opens a connection.
      if (message?.isSetup !== true) this.add(action.source, contentOf(action));
      if (message?.response !== undefined) this.add(message.response.source, message.response.summary);
    }
    this.label([...this.stacks.values()], 0);
  }

  /** Returns the frame that tells a call site from the others. */
  frameOf(site: CallSite): SourceLine {
    const stack = this.stacks.get(linesOf(site).join());
    const depth = stack && this.depths.get(stack);
    return site.stack?.[depth ?? 0] ?? site;
  }

  private add(site: CallSite | undefined, content: string): void {
    if (site === undefined) return;
    const lines = linesOf(site);
    let stack = this.stacks.get(lines.join());
    if (stack === undefined) {
      stack = { lines, shapes: new Set() };
      this.stacks.set(lines.join(), stack);
      for (const [depth, line] of lines.entries())
        this.callees.set(
          line,
          (this.callees.get(line) ?? new Set<string>()).add(lines.slice(0, depth).join()),
        );
    }
    stack.shapes.add(withoutNumbers(content));
  }

  /** Labels stacks that are equal below `depth` with their frame at that depth, or with one further out. */
  private label(stacks: readonly Stack[], depth: number): void {
    for (const sameLine of groupByLine(stacks, depth)) {
      for (const stack of sameLine) this.depths.set(stack, depth);
      let fork = depth + 1;
      while (groupByLine(sameLine, fork).length === 1) fork++;
      const callers = groupByLine(sameLine, fork);
      const reachesOneLine = ({ lines }: Stack): boolean => this.callees.get(lines[fork] ?? '')?.size === 1;
      if (!haveCommonShape(callers) || callers.flat().every(reachesOneLine)) this.label(sameLine, fork);
    }
  }
}

/** Groups stacks by their frame at a depth. Those that end before it are left out. */
function groupByLine(stacks: readonly Stack[], depth: number): Stack[][] {
  const deepEnough = stacks.filter(({ lines }) => lines.length > depth);
  return [...Map.groupBy(deepEnough, ({ lines }) => lines[depth]).values()];
}

/** Whether there is something that every caller does. */
function haveCommonShape([first = [], ...others]: readonly Stack[][]): boolean {
  const isCommon = (shape: string): boolean =>
    others.every((caller) => caller.some(({ shapes }) => shapes.has(shape)));
  return first.some(({ shapes }) => [...shapes].some(isCommon));
}
