/**
 * Writes fault steps as the body of a nemesis script:
 *
 *     const leader = yield* nemesis.untilLeader();
 *     if (leader === 0) return;
 *     yield* nemesis.untilBoundary({ machine: leader, kind: 'sync', target: 'wal' }, 5000);
 *     nemesis.partition([leader], nemesis.peers(leader));
 *
 * A script refers to a replica by its name, or by its role: a variable such as `leader` or `follower`, which
 * fits whichever member gets elected. An anchor describes the I/O boundary that a step waits for.
 */
import type { Lane } from '../../base/lane.ts';
import { Expression, fieldsOf, literal } from '../../base/literal.ts';
import type { AnyAction } from '../../faults/fault.ts';
import { type FaultRegistry, faultsOf } from '../../faults/registry.ts';
import {
  type Anchor,
  anchorTimeoutMs,
  type FaultStep,
  type NamedAction,
  repeatedTimeoutMs,
  replaceMachines,
  stemOf,
  targetsPeer,
} from '../../faults/steps.ts';
import { openRun, type RunRequest } from '../../run/run.ts';
import { layoutOf } from '../../run/scenario/layout.ts';
import { fromNemesisStart } from './boot_steps.ts';

/** Options of `nemesisScript`. */
export interface ScriptOptions {
  readonly registry: FaultRegistry;
  /** The primary service's members, if the script should select them by role. Otherwise it names them. */
  readonly replicas: readonly Lane[] | null;
  /** The names of the machines whose programs may finish. */
  readonly programs: readonly string[];
  readonly durationMs: number;
  /** Whether the script repeats until the fault phase ends. */
  readonly repeats: boolean;
}

/** A longer statement is broken at its object literal. It leaves room for the indentation. */
const widthMax = 90;

/**
 * Writes two scripts for the steps of a run of `base`:
 *
 *     general    selects replicas by role, and repeats its faults if the scenario has the default nemesis
 *     exact      names the machines, and injects each fault once
 *
 * `isExact` states that the steps' times were not rounded.
 */
export function scriptsFor(
  base: RunRequest,
  steps: readonly FaultStep[],
  { isExact = false } = {},
): { general: string[]; exact: string[] } {
  const { scenario } = base;
  const registry = faultsOf(scenario);
  const { primary, lanes } = layoutOf(scenario, base);
  // An action such as a membership change has fixed member numbers, which roles cannot replace.
  const mustNameMachines = steps.some(
    (step) => 'inject' in step && registry.find(step.inject)?.isRequest === true,
  );
  const replicas = mustNameMachines ? null : lanes.filter(({ id }) => primary.members.includes(id));
  // A repetition could exceed the faults that a scenario's own script allows.
  const repeats = typeof scenario.nemesis !== 'function' && steps.length > 0;
  // The script must not restart a job that has finished.
  const programs = machinesThatMayFinish(base);
  const options = { registry, programs, durationMs: base.durationMs ?? scenario.durationMs };
  // The steps count from time 0, but a script starts only after the boot.
  const afterBoot = fromNemesisStart(base, steps, isExact);
  return {
    general: nemesisScript(afterBoot, { ...options, replicas, repeats }),
    exact: nemesisScript(afterBoot, { ...options, replicas: null, repeats: false }),
  };
}

/**
 * Names the machines whose programs may exit by themselves, as a batch job does. A service with a `heal`
 * method brings its own machines back after the faults, which is taken as the sign of a permanent server.
 */
function machinesThatMayFinish(base: RunRequest): string[] {
  const run = openRun({ ...base, faultSchedule: [] });
  const machines = run.services
    .filter(({ instance }) => instance.heal === undefined)
    .flatMap((each) => each.machines);
  const names = machines.map((machine) => run.world.nameOf(machine));
  run.dispose();
  return names;
}

/** Wraps the lines of a script in a scenario's `nemesis` method. */
export function nemesisMethod(script: readonly string[]): string[] {
  if (script.length === 0) return ['*nemesis() {},'];
  return ['*nemesis(nemesis) {', ...script.map((line) => `  ${line}`), '},'];
}

/** Returns the script's lines, without the indentation of its function. With `repeats`, they form a loop. */
export function nemesisScript(steps: readonly FaultStep[], options: ScriptOptions): string[] {
  const writer = new ScriptWriter(options);
  const [first] = steps;
  // The first sleep only leads up to the faults, so a loop would waste its time on it.
  const skipsFirst = options.repeats && first !== undefined && 'sleepMs' in first;
  const body = skipsFirst ? steps.slice(1) : steps;
  for (const [index, step] of body.entries()) writer.add(step, body[index - 1], body[index + 1]);
  if (!options.repeats) return writer.lines;
  return [
    '// The faults repeat, so that one of the attempts meets the bug even after the program has changed.',
    'for (;;) {',
    ...[...writer.lines, 'yield* nemesis.sleepBetween(1, 1000);'].map((line) => `  ${line}`),
    '}',
  ];
}

class ScriptWriter {
  readonly lines: string[] = [];
  private readonly options: ScriptOptions;
  /** By machine name: the variable that holds the replica in its role. */
  private readonly variables = new Map<string, string>();
  /** The programs that the script has ended and not yet restarted. */
  private readonly down = new Set<string>();
  /** The variable that holds the latest leader. */
  private leader: string | undefined;

  constructor(options: ScriptOptions) {
    this.options = options;
  }

  /** Writes a step. The two directions of a partition are adjacent steps, and become a single call. */
  add(step: FaultStep, previous: FaultStep | undefined, next: FaultStep | undefined): void {
    if ('sleepMs' in step) this.lines.push(`yield* nemesis.sleep(${step.sleepMs});`);
    else if ('until' in step) this.addWait(step.until);
    else if ('leader' in step) this.addLeader(step.leader);
    else if (areOppositePartitions(step, next)) {
      const from = String(this.referToAll(step.inject['from']));
      const to = String(this.referToAll(step.inject['to']));
      this.addCall(`partition(${from}, ${to})`);
    } else {
      const isAlreadyWritten = areOppositePartitions(step, previous);
      if (!isAlreadyWritten) this.addFault(step.inject);
    }
  }

  /**
   * Declares a variable for the replica `name`, which led the stored run, unless it has one or the script
   * uses no roles. The script ends if no leader is elected in time:
   *
   *     const leader = yield* nemesis.untilLeader();
   *     if (leader === 0) return;
   */
  private addLeader(name: string): void {
    const usesRoles = this.options.replicas !== null;
    if (!usesRoles || this.variables.has(name)) return;
    // After a change of leader, wait up to 10 s for another one than the last.
    const parameters = this.leader === undefined ? '' : `10_000, ${this.leader}`;
    this.leader = this.declareVariable(name, 'leader', `yield* nemesis.untilLeader(${parameters})`);
    this.lines.push(`if (${this.leader} === 0) return;`);
  }

  /** Writes a call of `untilBoundary`, in a loop if the anchor is a later occurrence than the first. */
  private addWait(anchor: Anchor): void {
    const { nth = 1, timeoutMs: storedMs = anchorTimeoutMs } = anchor;
    const { repeats, durationMs } = this.options;
    // A repeating script waits only briefly, so that its faults land even if the boundary never occurs.
    const timeoutMs = repeats ? Math.min(storedMs, repeatedTimeoutMs(durationMs)) : storedMs;
    const filter = {
      machine: this.referTo(anchor.machine),
      kind: anchor.kind,
      target: this.targetFilter(anchor),
      text: textFilter(anchor),
    };
    const wait = `yield* nemesis.untilBoundary(${literal(filter)}, ${timeoutMs});`;
    const lines =
      wait.length <= widthMax
        ? [wait]
        : ['yield* nemesis.untilBoundary(', `  ${literal(filter)},`, `  ${timeoutMs},`, ');'];
    if (nth === 1) this.lines.push(...lines);
    else this.lines.push(`for (let i = 0; i < ${nth}; i++) {`, ...lines.map((line) => `  ${line}`), '}');
  }

  /**
   * Returns the peer or path that a wait selects. A script that repeats or uses roles accepts any peer of the
   * same group: `/^n\d/` for `n2`.
   */
  private targetFilter({ kind, target }: Anchor): string | Expression | undefined {
    const usesRoles = this.options.replicas !== null;
    const isGeneral = this.options.repeats || usesRoles;
    if (target === undefined || !targetsPeer(kind) || !isGeneral) return target;
    const stem = stemOf(target);
    const isNumbered = stem !== target;
    return isNumbered ? new Expression(`/^${escapePattern(stem)}\\d/`) : target;
  }

  /**
   * Writes a fault as a call of its own nemesis method, or of `inject` if it has none. A long `inject` call
   * gets one line for each field.
   */
  private addFault(action: NamedAction): void {
    // Killing and restarting a job that has already finished would run it twice.
    this.addReturnIfJobFinished(action);
    // `action` has machine names and can be validated. `printable` has expressions, such as `leader`.
    const printable = this.withMachineExpressions(action);
    const dedicatedCall = this.dedicatedCallOf(action, printable);
    const injectCall = `inject(${literal(printable)})`;
    // Another seed, or a fix, may leave the target in a state in which the fault is impossible.
    const isOptional = this.options.registry.find(action)?.whyImpossible !== undefined;
    const [open, close] = isOptional ? ['ifPossible(() => nemesis.', ')'] : ['', ''];
    if (dedicatedCall !== null || injectCall.length <= widthMax)
      this.addCall(open + (dedicatedCall ?? injectCall) + close);
    else
      this.lines.push(
        `nemesis.${open}inject({`,
        ...fieldsOf(printable).map((field) => `  ${field},`),
        `})${close};`,
      );
  }

  /**
   * Returns the call of a fault's own nemesis method, such as `pause(leader)`, or null if it has none.
   * `printable` is the same fault with the script's expressions in place of its machines' names.
   */
  private dedicatedCallOf(action: NamedAction, printable: AnyAction): string | null {
    const { registry } = this.options;
    // The call has numeric fields unquoted, so an invalid stored step could smuggle code into the script.
    if (!hasValidFields(action, registry)) return null;
    // A type of fault that has a method formats the call in `line`, and uses `literal` to quote values.
    const faultType = registry.find(action);
    return faultType?.line?.(printable, literal) ?? null;
  }

  /**
   * Returns a copy of a fault in which expressions replace the names of machines:
   *
   *     member: 'n1'        becomes   member: leader
   *     to: ['n2', 'n3']    becomes   to: nemesis.peers(leader)
   */
  private withMachineExpressions(action: NamedAction): AnyAction {
    // `replaceMachines` works name by name, and would declare a needless variable for each follower. So the
    // two sides of a network fault are blanked for that call, and then converted as whole lists.
    const sides = ['from', 'to'].filter((side) => Array.isArray(action[side]));
    const withoutSides = { ...action };
    for (const side of sides) withoutSides[side] = undefined;
    const result = {
      ...replaceMachines(withoutSides, this.options.registry, (name: string) => this.referTo(name)),
    };
    for (const side of sides) result[side] = this.referToAll(action[side]);
    return result as AnyAction;
  }

  /**
   * Before a fault that ends a program, writes a guard that ends the script if the program has exited by
   * itself. Otherwise the restart that follows would run a finished job again. A program that the script has
   * already ended needs no guard, so this also keeps `down` up to date.
   */
  private addReturnIfJobFinished({ kind, member }: NamedAction): void {
    const mayExitByItself = typeof member === 'string' && this.options.programs.includes(member);
    if (!mayExitByItself) return;
    if (kind === 'restart') this.down.delete(member);
    const endsProgram = ['crash', 'kill', 'stop'].includes(kind);
    if (!endsProgram || this.down.has(member)) return;
    this.down.add(member);
    const machine = String(this.referTo(member));
    this.lines.push(`if (!nemesis.isUp(${machine})) return;`);
  }

  private addCall(call: string): void {
    this.lines.push(`nemesis.${call};`);
  }

  /** Whether the script refers to a machine by its role. Replicas have roles once a leader is known. */
  private isReplicaWithRole(name: string): boolean {
    return this.leader !== undefined && this.options.replicas?.some((each) => each.name === name) === true;
  }

  /**
   * Returns the expression for a machine: its quoted name, or the variable of its role. At a replica's first
   * use, it writes the declaration of that variable, which picks a random follower.
   */
  private referTo(name: string): Expression {
    if (!this.isReplicaWithRole(name)) return new Expression(literal(name));
    const variable = this.variables.get(name);
    if (variable !== undefined) return new Expression(variable);
    // Roles exist only once `addLeader` has declared the leader. `peers` returns all replicas but `taken`.
    const taken = [...this.variables.values()].join(', ');
    const pickAnother = `nemesis.random.pick(nemesis.peers(${taken}))`;
    return new Expression(this.declareVariable(name, 'follower', pickAnother));
  }

  /**
   * Returns the expression for a list of machine names. It uses `peers` if the list has several replicas, and
   * each omitted one already has a variable: `[...nemesis.peers(leader), 'c1']`. Otherwise it lists each
   * machine.
   */
  private referToAll(given: unknown): Expression {
    const names = given as readonly string[];
    const listEach = () => new Expression(literal(names.map((name) => this.referTo(name))));
    const { replicas } = this.options;
    const usesRoles = replicas !== null;
    // A single replica reads better as its own variable.
    if (!usesRoles || names.filter((name) => this.isReplicaWithRole(name)).length <= 1) return listEach();
    // `peers(a, b)` means all replicas but a and b, so their variables must be declared already.
    const excluded = replicas.filter(({ name }) => !names.includes(name));
    if (excluded.some(({ name }) => !this.variables.has(name))) return listEach();
    const peers = `nemesis.peers(${excluded.map(({ name }) => this.variables.get(name)).join(', ')})`;
    const others = names.filter((name) => !this.isReplicaWithRole(name)).map(literal);
    return new Expression(others.length === 0 ? peers : `[...${peers}, ${others.join(', ')}]`);
  }

  /** Writes the declaration of a machine's variable, and returns its name: `follower`, `follower2`, ... */
  private declareVariable(machine: string, role: string, value: string): string {
    const count = [...this.variables.values()].filter((each) => each.startsWith(role)).length;
    const variable = count === 0 ? role : `${role}${count + 1}`;
    this.variables.set(machine, variable);
    this.lines.push(`const ${variable} = ${value};`);
    return variable;
  }
}

/** Escapes text for a regular expression literal. `source` escapes the line breaks. */
function escapePattern(text: string): string {
  const punctuation = /[^\w\s-]/g;
  return new RegExp(text.replaceAll(punctuation, '\\$&')).source;
}

/** Whether a fault matches its schema, whichever machines it names. */
function hasValidFields(action: NamedAction, registry: FaultRegistry): boolean {
  // The schema expects machines as numbers, and any number will do.
  const numbered = replaceMachines(action, registry, () => 1);
  const parsed = registry.actionIn(JSON.stringify(numbered));
  return parsed !== null;
}

/**
 * Whether two steps are the two directions of one partition, which a single `nemesis.partition` call can
 * replace. That call blocks all messages, so a partition of `only` some types does not count.
 */
function areOppositePartitions({ inject }: { inject: NamedAction }, other: FaultStep | undefined): boolean {
  const reverse = { kind: 'partition', from: inject['to'], to: inject['from'] };
  const blocksAllMessages = inject.kind === 'partition' && inject['only'] === undefined;
  return (
    blocksAllMessages &&
    other !== undefined &&
    'inject' in other &&
    literal(other.inject) === literal(reverse)
  );
}

/**
 * Returns the text that a wait selects. A log line only needs to contain it. A message's type must match as a
 * whole, or `append` would select `appended`.
 */
function textFilter({ kind, text }: Anchor): string | Expression | undefined {
  if (text === undefined || kind === 'log') return text;
  return new Expression(`/^${escapePattern(text)}$/`);
}
