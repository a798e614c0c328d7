/** The debugger's files, database and goroutines. Each panel asks one question at the selected event. */
import type { Lane } from '../../sim/base/lane.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import { callsOf } from '../../sim/trace/queries/listings.ts';
import type {
  Answer,
  DirectoryAnswer,
  FileAnswer,
  QueryAnswer,
  Question,
} from '../../sim/trace/queries/question.ts';
import type { SourceLine } from '../../sim/trace/violation.ts';
import { type Child, h } from '../drawing/dom.ts';
import type { RunModel } from '../model/run_model.ts';
import { formatCount, t } from '../model/text.ts';
import { eventsOf } from '../model/trace.ts';
import {
  changeNote,
  choice,
  codeField,
  commandNote,
  type DebuggedRun,
  frameButton,
  note,
  type Panel,
  type Position,
  ReplayOutlet,
  scroller,
  textButton,
  toolbar,
} from './parts.ts';
import type { Goroutine } from '../../sim/runtimes/go_tasks.ts';

const rowsMax = 500;
const hexBytesMax = 4096;

interface QuestionForm {
  readonly label: string;
  readonly controls: readonly Child[];
  /** Returns the question at an event, and the same as arguments of `detcd show`, without `--at`. */
  readonly question: (at: { readonly event: number }) => { question: Question; args: readonly string[] };
  readonly render: (answer: Answer) => readonly Child[];
}

class QuestionPanel implements Panel {
  readonly element: HTMLElement;
  private readonly run: DebuggedRun;
  private readonly form: QuestionForm;
  private readonly outlet: ReplayOutlet<Answer>;
  private event = 0;

  constructor(run: DebuggedRun, form: QuestionForm) {
    this.run = run;
    this.form = form;
    this.outlet = new ReplayOutlet(run);
    const tools = run.replays.canReplay ? toolbar(() => this.ask(), ...form.controls) : null;
    this.element = h('div', {}, tools, scroller(form.label, this.outlet.element));
  }

  show({ event }: Position): void {
    this.event = event;
    this.ask();
  }

  ask(): void {
    const { run, form, outlet, event } = this;
    const { question, args } = form.question({ event });
    if (!run.replays.canReplay)
      return outlet.set(
        commandNote(run, t`To see it at this moment:`, 'show', [
          question.kind,
          ...args,
          '--at',
          String(event),
        ]),
      );
    outlet.load(
      question,
      (stop) => run.replays.send({ kind: 'ask', question }, stop),
      (answer) => [changeNote(answer.changed), ...form.render(answer)],
    );
  }
}

const namesOf = (lanes: readonly Lane[]): string[] => lanes.map(({ name }) => name);

// --- Files

/** It shows the file that a program wrote last, until the user chooses one. */
export function filesPanel(run: DebuggedRun): Panel {
  const { trace, machines, info } = run.model;
  const databases = new Set(databasesOf(run.model).map(({ id }) => id));
  const changes = eventsOf(trace, 'write', 'truncate', 'rename');
  const machine = choice(t`Machine`, namesOf(machines), () => open('/'));
  const path = codeField(t`Path`);
  const durable = h('input', { type: 'checkbox', onchange: () => panel.ask() });
  let isChosen = false;
  const panel: QuestionPanel = new QuestionPanel(run, {
    label: t`Files`,
    controls: [
      machine,
      path,
      textButton(t`Up`, () => open(path.value.replace(/[^/]+\/?$/, ''))),
      h('label', {}, durable, t`only synced`),
    ],
    question: (at) => ({
      question: { kind: 'file', machine: machine.value, path: path.value, durable: durable.checked, at },
      args: [`${machine.value}:${path.value}`],
    }),
    render(answer) {
      const directory = path.value.replace(/\/?$/, '/');
      if (answer.kind === 'directory') return directoryRows(answer, (name) => open(directory + name));
      return answer.kind === 'file' ? fileContent(answer) : [];
    },
  });

  function open(next: string): void {
    isChosen = true;
    path.value = next;
    // The row that the user has chosen is about to be replaced.
    document.activeElement?.closest<HTMLElement>('.debug-scroller')?.focus();
    panel.ask();
  }

  function showLastWritten(now: number): void {
    const last = changes.findLast(
      (event) => event === now || (event < now && !databases.has(trace.lanes[event] as number)),
    );
    path.value = last === undefined ? '/' : `/${trace.text(last, trace.kinds[last] === Kind.rename ? 1 : 0)}`;
    if (last !== undefined) machine.value = info.lanes[trace.lanes[last] as number]?.name ?? '';
  }

  path.addEventListener('input', () => (isChosen = true));
  return {
    element: panel.element,
    show(position) {
      if (!isChosen) showLastWritten(position.event);
      panel.show(position);
    },
  };
}

function directoryRows({ entries }: DirectoryAnswer, open: (name: string) => void): Child[] {
  if (entries.length === 0) return [note(t`Nothing.`)];
  return entries.map(({ name, type, size }) =>
    h(
      'button',
      { type: 'button', class: 'debug-row', onclick: () => open(name) },
      h('code', {}, type === 'directory' ? `${name}/` : name),
      type === 'file' ? h('span', { class: 'quiet' }, `${formatCount(size)} B`) : null,
    ),
  );
}

function fileContent({ content, encoding, size, isTruncated }: FileAnswer): Child[] {
  const isText = encoding === 'utf8';
  const isCut = isText ? isTruncated : size > hexBytesMax;
  return [
    h('pre', { class: 'debug-content' }, isText ? content : hexDump(atob(content).slice(0, hexBytesMax))),
    note(isCut ? t`Only the start of ${formatCount(size)} B is shown.` : `${formatCount(size)} B`),
  ];
}

function hexDump(bytes: string): string {
  const lines = (bytes.match(/.{1,16}/gs) ?? []).map((line) => {
    const hex = line.replaceAll(/./gs, (byte) => `${byte.charCodeAt(0).toString(16).padStart(2, '0')} `);
    return `${hex.padEnd(48)} ${line.replaceAll(/[^ -~]/g, '.')}`;
  });
  return lines.join('\n');
}

// --- The database

/** A query that lists the contents of each kind of service. */
const overviews = new Map<string | undefined, string>([
  ['postgres', 'select schemaname, relname from pg_stat_user_tables'],
  ['redis', 'KEYS *'],
  ['etcd', 'get --prefix'],
]);

/** Returns the machines that answer queries. */
export function databasesOf({ machines }: RunModel): Lane[] {
  return machines.filter(({ service }) => overviews.has(service));
}

export function databasePanel(run: DebuggedRun): Panel {
  const databases = databasesOf(run.model);
  const query = codeField(t`Query`);
  // A group's name asks the service as a whole, as in `detcd show query`. It precedes its machines.
  const targets = new Set(databases.flatMap(({ name, group = name }) => [group, name]));
  const machine = choice(t`Machine`, [...targets], () => {
    const chosen = databases.find(({ name, group }) => [name, group].includes(machine.value))?.service;
    if (chosen !== service) query.value = firstQuery(run.model, chosen);
    service = chosen;
    panel.ask();
  });
  let service = databases[0]?.service;
  query.value = firstQuery(run.model, service);
  const panel: QuestionPanel = new QuestionPanel(run, {
    label: t`Database`,
    controls: [machine, query, textButton(t`Run the query`, () => panel.ask())],
    question: (at) => ({
      question: { kind: 'query', service: machine.value, text: query.value, at },
      args: [machine.value, query.value],
    }),
    render: (answer) =>
      answer.kind === 'query'
        ? [lagNote(run.model, machine.value, answer.event), ...queryResult(answer)]
        : [],
  });
  return panel;
}

/** Says how far the member `name` lags. Returns null for anything but a member of etcd. */
function lagNote({ members, facts }: RunModel, name: string, event: number): Child {
  const member = members.find((each) => each.name === name);
  if (member === undefined) return null;
  const { applied } = facts.stateAt(member.id, event);
  if (applied === null) return note(t`This is the state of ${name} alone, which may lag.`);
  const peers = members.filter(({ group }) => group === member.group);
  const behind = Math.max(...peers.map(({ id }) => facts.stateAt(id, event).applied ?? 0)) - applied;
  return note(
    behind === 0
      ? t`${name} has applied entry ${applied}, and no member is ahead of it.`
      : t`${name} has applied entry ${applied}, and lags ${behind} behind the cluster.`,
  );
}

/** Suggests a query. For Postgres, it reads the table that the programs seem to have written last. */
function firstQuery(model: RunModel, service: string | undefined): string {
  const statements = service === 'postgres' ? callsOf(model) : [];
  const written = statements
    .map(({ request }) => /^(?:update|insert into) ([\w."]+)/i.exec(request)?.[1])
    .findLast(Boolean);
  return written === undefined ? (overviews.get(service) ?? '') : `select * from ${written} order by 1`;
}

function queryResult({ result, down }: QueryAnswer): Child[] {
  const isRow = (row: unknown): row is Record<string, unknown> =>
    typeof row === 'object' && row !== null && !Array.isArray(row);
  const isTable = Array.isArray(result) && result.every(isRow);
  return [
    down.length === 0 ? null : note(t`Down at this moment: ${down.join(', ')}`),
    ...(isTable ? table(result) : [h('pre', { class: 'debug-content' }, JSON.stringify(result, null, 2))]),
  ];
}

function table(rows: readonly Record<string, unknown>[]): Child[] {
  if (rows.length === 0) return [note(t`Nothing.`)];
  const shown = rows.slice(0, rowsMax);
  const columns = [...new Set(shown.flatMap((row) => Object.keys(row)))];
  const cell = (value: unknown): Child =>
    h('td', {}, h('code', {}, typeof value === 'string' ? value : JSON.stringify(value)));
  return [
    h(
      'table',
      {},
      h('thead', {}, h('tr', {}, ...columns.map((name) => h('th', {}, name)))),
      h('tbody', {}, ...shown.map((row) => h('tr', {}, ...columns.map((name) => cell(row[name]))))),
    ),
    rows.length > rowsMax ? note(t`and ${rows.length - rowsMax} more`) : null,
  ];
}

// --- Goroutines

export function goroutinesPanel(run: DebuggedRun, openLine: (line: SourceLine) => void): Panel {
  const machine = choice(
    t`Machine`,
    namesOf(run.model.machines.filter(({ service }) => service === 'go')),
    () => panel.ask(),
  );
  const panel: QuestionPanel = new QuestionPanel(run, {
    label: t`Goroutines`,
    controls: [machine],
    question: (at) => ({
      question: { kind: 'goroutines', machine: machine.value, at },
      args: ['--machine', machine.value],
    }),
    render: (answer) => (answer.kind === 'goroutines' ? goroutineGroups(answer.goroutines, openLine) : []),
  });
  return panel;
}

/** Lists the goroutines that have the same state and stack once. */
function goroutineGroups(all: readonly Goroutine[], openLine: (line: SourceLine) => void): Child[] {
  if (all.length === 0) return [note(t`Nothing.`)];
  return [...Map.groupBy(all, ({ state, stack }) => JSON.stringify([state, stack])).values()].map((group) => {
    const { state, stack } = group[0] as Goroutine;
    return h(
      'div',
      {},
      h('p', { class: 'debug-heading' }, `${state} \u00b7 goroutine ${group.map(({ id }) => id).join(', ')}`),
      ...stack.map((frame) => frameButton(frame, () => openLine(frame))),
    );
  });
}
