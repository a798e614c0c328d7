/**
 * The values at a line of code. One replay evaluates them at all of the line's hits, so a step to
 * another hit is immediate. Without an expression, it shows the variables at one hit. With one, it lists
 * its value at every hit.
 */
import type { Answer, Hit, ValueQuestion } from '../../sim/trace/queries/question.ts';
import type { SourceLine } from '../../sim/trace/violation.ts';
import { button, type Child, h, replaceChildren } from '../drawing/dom.ts';
import { facts } from '../drawing/parts.ts';
import { t } from '../model/text.ts';
import { formatStepTime } from '../report/describe_step.ts';
import { MomentList } from './moment_list.ts';
import { codeField, commandNote, type DebuggedRun, note, ReplayOutlet, scroller, toolbar } from './parts.ts';

const hitsMax = 300;
/** If a line has more hits, those from this many events before the moment are requested instead. */
const eventsBefore = 100;

interface HitListeners {
  /** The user has stepped to a hit. */
  readonly onStep: (hit: Hit) => void;
  /** The hit of the selected moment has been found. */
  readonly onHit: (hit: Hit) => void;
}

export class ValuesView {
  readonly element = h('div', { class: 'debug-values' });
  private readonly run: DebuggedRun;
  private readonly listeners: HitListeners;
  private readonly outlet: ReplayOutlet<Answer>;
  private readonly field = codeField(t`Expression`);
  private readonly previous = button('\u2039', t`Previous hit`, () => this.step(this.current - 1));
  private readonly next = button('\u203a', t`Next hit`, () => this.step(this.current + 1));
  private readonly tools = toolbar(() => this.evaluate(), this.previous, this.next, this.field);
  private readonly heading = h('p', { class: 'debug-heading', role: 'status' });
  private readonly variables = scroller(t`Variables`);
  private readonly list = new MomentList<Hit>({
    cells: ({ value, error }) => [h('code', { class: error && 'is-error' }, error ?? value)],
    choose: (hit) => this.step(this.hits.indexOf(hit)),
  });
  private question: ValueQuestion = { kind: 'value', file: '', line: 0 };
  /** Finds the hit to show among those of an answer. */
  private locate: (hits: readonly Hit[]) => number = () => 0;
  private hits: readonly Hit[] = [];
  private current = 0;
  private isTruncated = false;
  private event = 0;

  constructor(run: DebuggedRun, listeners: HitListeners) {
    this.run = run;
    this.listeners = listeners;
    this.outlet = new ReplayOutlet(run);
    // The heading announces a hit. All of its values would be too much.
    this.outlet.element.ariaLive = null;
    this.element.append(this.tools, this.heading, this.outlet.element);
  }

  /** Shows the last hit of a line before `event`, on `machine` if it has one. */
  show(line: SourceLine, event: number, machine: string | undefined): void {
    const isGo = line.file.endsWith('.go');
    this.clear();
    this.tools.hidden = isGo || line.line === 0 || !this.run.replays.canReplay;
    if (isGo)
      return this.outlet.set(
        note(t`The variables of Go programs cannot be read. See the goroutines instead.`),
      );
    if (!this.run.replays.canReplay) {
      const place = line.line === 0 ? 'FILE:LINE' : `${line.file}:${line.line}`;
      return this.outlet.set(
        scroller(
          t`Variables`,
          commandNote(this.run, t`To see the variables at this line:`, 'show', ['value', place]),
        ),
      );
    }
    if (line.line === 0) return this.outlet.set(note(t`Select a line to see its values.`));
    // An expression rarely makes sense in another file.
    if (line.file !== this.question.file) this.field.value = '';
    this.event = event;
    this.locate = (hits) => {
      const own = hits.findLastIndex((hit) => hit.event < event && hit.machine === machine);
      return own >= 0 ? own : hits.findLastIndex((hit) => hit.event < event);
    };
    this.question = { kind: 'value', ...line, limit: hitsMax };
    this.evaluate();
  }

  private clear(): void {
    this.hits = [];
    this.heading.textContent = '';
    this.previous.ariaDisabled = this.next.ariaDisabled = 'true';
  }

  private evaluate(from = this.question.from): void {
    const question = { ...this.question, expression: this.field.value.trim() || undefined, from };
    this.question = question;
    this.clear();
    this.outlet.load(
      question,
      (stop) => this.run.replays.send({ kind: 'ask', question }, stop),
      (answer) => this.render(answer),
    );
  }

  private render(answer: Answer): Child[] {
    if (answer.kind !== 'value') return [];
    const { line, from, expression } = this.question;
    const last = answer.hits.at(-1);
    if (last === undefined)
      return [note(from ? t`Line ${line} does not run from here on.` : t`Line ${line} never ran.`)];
    const endsTooEarly = answer.isTruncated && from === undefined && last.event < this.event;
    this.hits = answer.hits;
    this.isTruncated = answer.isTruncated;
    // The outlet has yet to add the elements that are returned here.
    queueMicrotask(() => {
      if (this.hits !== answer.hits) return;
      if (endsTooEarly) return this.evaluate({ event: Math.max(0, this.event - eventsBefore) });
      this.listeners.onHit(this.showHit(Math.min(this.hits.length - 1, Math.max(0, this.locate(this.hits)))));
    });
    return [expression === undefined ? this.variables : this.list.element];
  }

  private step(to: number): void {
    if (this.hits[to] === undefined) return;
    const hit = this.showHit(to);
    this.event = hit.event;
    this.locate = () => to;
    this.listeners.onStep(hit);
  }

  private showHit(at: number): Hit {
    const { hits, question } = this;
    const hit = hits[at] as Hit;
    const isPart = this.isTruncated || question.from !== undefined;
    const count = isPart
      ? t`hit ${at + 1} of ${hits.length} near this moment`
      : t`hit ${at + 1} of ${hits.length}`;
    this.current = at;
    this.heading.textContent = [
      t`Before line ${question.line}`,
      count,
      formatStepTime(hit.atNs),
      hit.machine,
    ].join(' \u00b7 ');
    // A disabled button would lose the focus.
    this.previous.ariaDisabled = String(at === 0);
    this.next.ariaDisabled = String(at === hits.length - 1);
    const variables = Object.entries(hit.variables ?? {}).map(
      ([name, value]) => [name, h('code', { title: value }, value)] as const,
    );
    if (question.expression === undefined)
      replaceChildren(this.variables, hit.error === undefined ? facts(variables) : note(hit.error));
    else this.list.show(hits, at);
    return hit;
  }
}
