/**
 * The debugger's source: a file, the stack, and the values at the selected line. A saved report has only the
 * lines around each frame.
 */
import type { RunSources } from '../../sim/trace/queries/replay_requests.ts';
import type { SourceExcerpt } from '../../sim/trace/explanation.ts';
import type { SourceFile, SourceLine } from '../../sim/trace/violation.ts';
import { type Child, h, replaceChildren } from '../drawing/dom.ts';
import { t } from '../model/text.ts';
import { CodeView } from './code_view.ts';
import {
  changeNote,
  choice,
  type DebuggedRun,
  frameButton,
  note,
  type Panel,
  type Position,
  ReplayOutlet,
  toolbar,
} from './parts.ts';
import { ValuesView } from './values.ts';

const isSameFile = (a: SourceFile, b: SourceFile): boolean => a.file === b.file && a.package === b.package;
const isSameLine = (a: SourceLine, b: SourceLine): boolean => isSameFile(a, b) && a.line === b.line;

export class SourcePanel implements Panel {
  readonly element: HTMLElement;
  private readonly run: DebuggedRun;
  private readonly code = new CodeView((line) => this.selectLine({ ...this.line, line }));
  private readonly picker = choice(t`File`, [], () => this.pickFile());
  private readonly frames = h('div', { class: 'debug-stack', role: 'group', 'aria-label': t`Stack` });
  private readonly unrelated = note(t`The selected event has no line of code.`);
  private readonly loading: ReplayOutlet<RunSources>;
  private readonly values: ValuesView;
  private files: readonly Omit<SourceExcerpt, 'line'>[] = [];
  private position: Position | undefined;
  private stack: readonly SourceLine[] = [];
  /** Its number is 0 if only a file is selected. */
  private line: SourceLine = { file: '', line: 0 };
  /** Set while a step to another hit moves the moment, which must not select another line. */
  private isStepping = false;

  constructor(run: DebuggedRun) {
    this.run = run;
    this.loading = new ReplayOutlet(run);
    this.values = new ValuesView(run, {
      onStep: ({ event, stack }) => {
        this.isStepping = true;
        run.go(Math.max(0, event));
        this.isStepping = false;
        this.unrelated.hidden = true;
        this.showStack(stack);
      },
      onHit: ({ stack }) => this.stack.length === 0 && this.showStack(stack),
    });
    this.picker.hidden = true;
    const file = h(
      'div',
      {},
      toolbar(() => undefined, this.picker, this.frames),
      this.loading.element,
      this.unrelated,
      this.code.element,
    );
    this.element = h('div', { class: 'debug-source' }, file, this.values.element);
  }

  show(position: Position): void {
    const before = this.position;
    this.position = position;
    if (before === undefined && this.run.replays.canReplay)
      this.loading.load(
        'sources',
        (stop) => this.run.replays.send({ kind: 'sources' }, stop),
        (sources) => this.useSources(sources),
      );
    if (this.isStepping || position === before) return this.showCode();
    this.stack = position.stack;
    this.selectLine(position.source ?? (before === undefined ? this.lastKnownLine() : this.line));
    this.unrelated.hidden = position.source !== undefined || this.line.line === 0;
  }

  selectLine({ file, package: name, line }: SourceLine): void {
    this.unrelated.hidden = true;
    this.line = { file, ...(name !== undefined && { package: name }), line };
    this.showStack(this.stack.some((frame) => isSameLine(frame, this.line)) ? this.stack : []);
    this.showCode();
    this.values.show(this.line, this.position?.event ?? 0, this.machineOfStack());
  }

  /** Several machines may run the same code, and the values must be of the one whose stack is shown. */
  private machineOfStack(): string | undefined {
    const { trace, machines } = this.run.model;
    return machines.find(({ id }) => id === trace.lanes[this.position?.event ?? -1])?.name;
  }

  private lastKnownLine(): SourceLine {
    return this.run.model.info.explanation?.steps.findLast(({ source }) => source)?.source ?? this.line;
  }

  private useSources({ files, changed }: RunSources): Child[] {
    this.files = files.map(({ text, ...name }) => ({
      ...name,
      firstLine: 1,
      lines: text.trimEnd().split(/\r?\n/),
    }));
    replaceChildren(this.picker, ...files.map(({ file }) => h('option', {}, file)));
    this.picker.hidden = files.length === 0;
    if (this.line.file === '') this.pickFile();
    else this.showCode();
    return [changeNote(changed)];
  }

  private pickFile(): void {
    const file = this.files[this.picker.selectedIndex];
    if (file !== undefined) this.selectLine({ ...file, line: 0 });
  }

  private showCode(): void {
    const { line, files, picker } = this;
    const { detail, explanation } = this.run.model.info;
    const excerpts = [
      ...(this.position?.stack ?? []),
      ...(detail?.sources ?? []),
      ...(explanation?.steps.flatMap(({ source }) => source ?? []) ?? []),
    ];
    const excerpt = excerpts.find(
      (each) => isSameFile(each, line) && each.lines[line.line - each.firstLine] !== undefined,
    );
    picker.selectedIndex = files.findIndex((each) => isSameFile(each, line));
    this.code.show({ firstLine: 1, lines: [], ...(files[picker.selectedIndex] ?? excerpt), ...line });
  }

  private showStack(stack: readonly SourceLine[]): void {
    const { frames, line } = this;
    const hadFocus = frames.contains(document.activeElement);
    this.stack = stack;
    const buttons = stack.map((frame) => {
      const button = frameButton(frame, () => this.selectLine(frame));
      button.ariaCurrent = String(isSameLine(frame, line));
      return button;
    });
    replaceChildren(
      frames,
      ...buttons,
      stack.length === 0 && line.line > 0 ? note(`${line.file}:${line.line}`) : null,
    );
    if (hadFocus) buttons.find(({ ariaCurrent }) => ariaCurrent === 'true')?.focus();
  }
}
