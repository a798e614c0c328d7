/**
 * Takes the fingerprint of the tested code (sim/trace/fingerprint.ts). It has two parts:
 *
 *     known at load    detcd's build, the scenario's file with its imports, and the scenario's options
 *     known per run    the modules, files, Go builds and engines that the run used (sim/host/inputs.ts)
 *
 * Every run carries its own fingerprint. Whatever combines runs, such as a test, a resumed swarm or a report
 * on shards, joins those and looks for a conflict. So nothing has to watch the files.
 *
 * A fingerprint leaves out what differs between two checkouts of the same code: absolute paths, whatever is
 * missing outside the project, and the output that tools write into the working directory.
 */
import { dirname, isAbsolute, join, relative, resolve, sep } from 'node:path';
import thread from 'node:process';
import { contentHash, ownCodeHash } from '../host/disk_cache.ts';
import { currentInput, hostFiles, type HostInput, inputsOf, recordIn, isBuildKind } from '../host/inputs.ts';
import type { CompleteScenario } from '../run/scenario/scenario.ts';
import { areInConflict, type Fingerprint, joinValues, ownBuildName } from '../trace/fingerprint.ts';
import { reportReads } from './vitest_reads.ts';

type Entry = readonly [name: string, value: string];

const hashDigits = 12;
const scenarioSubject = 'the scenario';
/** The options whose values may be paths on the host. */
const pathOptions = ['program', 'setup', 'version', 'etcd', 'envFile', 'nodeArgs', 'replace', 'openApi'];
/** The fields of a service or a fault type that only word reports and errors, and so are no options. */
const wordingFields = ['bugsHint', 'isConfigurable', 'isUpgradable', 'kindLabel', 'tasksName'];
/** The files of editors, and the directory in which a failing test stores its failure. */
const incidentalName = /^\.|~$|^testdata$/;
const sourceName = /\.(?:[cm]?[jt]sx?|go|sql)$/;

/** The last entry of each input. A program's inputs are the same in all runs, also of other scenarios. */
const lastEntries = new WeakMap<HostInput, { readonly place: string; readonly entry: Entry | null }>();

const shortHash = (text: string): string => contentHash(text).slice(0, hashDigits);

/** Returns the value of this build of detcd in a fingerprint. */
export const ownBuildHash = (): string => ownCodeHash().slice(0, hashDigits);

/** Whether the absolute `path` is in `folder`. */
export function isWithin(path: string, folder: string): boolean {
  return path.startsWith(folder) && (folder.endsWith(sep) || (path[folder.length] ?? sep) === sep);
}

/** Whether a name in a fingerprint stands for the names in a directory. */
export const isListingName = (name: string): boolean => /\/\*?$/.test(name);

/** The parts of a scenario that are known when it is loaded. */
export interface ScenarioParts {
  /** The files that define it. */
  readonly sources?: Iterable<HostInput>;
  /** The scenario, for its options. */
  readonly scenario?: CompleteScenario;
  /** Further entries, such as those that another thread has taken. */
  readonly entries?: Fingerprint | undefined;
}

/** The code that one scenario tests. */
export class TestedCode {
  /** The directory from which paths are named. */
  readonly folder: string;
  private readonly parts: ScenarioParts | undefined;
  private readonly workingDirectory = thread.cwd();
  private readonly runsDirectory = join(this.workingDirectory, 'runs');
  private knownProject: string | undefined;
  private known: Fingerprint | undefined;

  /** `parts` is undefined for a built-in scenario, which is a part of detcd. */
  constructor(folder: string, parts?: ScenarioParts) {
    this.folder = folder;
    this.parts = parts;
  }

  /** The part of the fingerprint that is known before any run. */
  get fingerprint(): Fingerprint {
    const { sources = [], scenario, entries } = this.parts ?? {};
    return (this.known ??= this.withInputs(sources, {
      [ownBuildName]: entries?.[ownBuildName] ?? ownBuildHash(),
      ...(scenario && this.optionsOf(scenario)),
      ...entries,
    }));
  }

  /** The paths of the files that define the scenario. */
  get sourcePaths(): string[] {
    return [...(this.parts?.sources ?? [])].flatMap(({ kind, subject }) =>
      kind === 'content' ? subject : [],
    );
  }

  /** Returns the fingerprint of a finished run. */
  ofRun(world: object): Fingerprint {
    const inputs = inputsOf(world);
    if (this.parts === undefined && inputs.size === 0) return this.fingerprint;
    const fingerprint = this.withInputs(inputs, this.fingerprint);
    reportReads(this, fingerprint);
    return fingerprint;
  }

  /** Returns the absolute path that a name in a fingerprint describes, unless it is a build or an option. */
  pathOf(name: string): string | undefined {
    const subject = name.replace(/^<link> |\/\*$/, '');
    return subject.startsWith('<') ? undefined : resolve(this.folder, subject);
  }

  /** Returns the names of an earlier fingerprint that a run would now find different. */
  changesSince(earlier: Fingerprint, own = this.fingerprint): string[] {
    const unknown = Object.keys(own).filter((name) => name[0] === '<' && !Object.hasOwn(earlier, name));
    const changed = Object.entries(earlier).flatMap(([name, value]) => {
      const now = Object.hasOwn(own, name) && own[name] !== 'file' ? own[name] : this.valueNow(name, value);
      return now === undefined || areInConflict(value, now) ? name : [];
    });
    return [...changed, ...unknown];
  }

  /** Returns the entry for options that are not part of the scenario. `subject` names them in messages. */
  entryForOptions(subject: string, options: unknown): Fingerprint {
    return { [`<options> ${subject}`]: shortHash(this.textOf(options, false, [])) };
  }

  /** Returns the same code with further options, which count as a change of the scenario's own. */
  withOptions(options: unknown): TestedCode {
    const own = this.fingerprint[`<options> ${scenarioSubject}`];
    const entries = { ...this.parts?.entries, ...this.entryForOptions(scenarioSubject, [own, options]) };
    return new TestedCode(this.folder, { ...this.parts, entries });
  }

  private get project(): string {
    return (this.knownProject ??= recordIn(null, () => hostFiles.packageOf(join(this.folder, 'file'))));
  }

  private nameOf(path: string): string {
    const { folder } = this;
    // A final slash marks a listing, so a path that a program has written with one must lose it.
    const isBelow = path[folder.length] === sep && path.startsWith(folder) && !path.endsWith(sep);
    return (isBelow ? path.slice(folder.length + 1) : relative(folder, path)).replaceAll(sep, '/') || '.';
  }

  private withInputs(inputs: Iterable<HostInput>, base: Fingerprint): Fingerprint {
    const place = `${this.folder}\n${this.workingDirectory}`;
    // Without a prototype, V8 stores this as a hash table, and any file name is a safe key.
    const values = Object.assign(Object.create(null) as Record<string, string>, base);
    for (const input of inputs) {
      let last = lastEntries.get(input);
      if (last?.place !== place) lastEntries.set(input, (last = { place, entry: this.entryOf(input) }));
      const { entry } = last;
      if (entry !== null) values[entry[0]] = joinValues(values[entry[0]], entry[1]);
    }
    return Object.setPrototypeOf(values, Object.prototype) as Fingerprint;
  }

  private entryOf({ kind, subject, value }: HostInput): Entry | null {
    if (isBuildKind(kind))
      return [`<${kind}> ${isAbsolute(subject) ? this.nameOf(subject) : subject}`, value.slice(0, 16)];
    if (isWithin(subject, this.runsDirectory)) return null;
    if (value === 'missing' && (kind !== 'entry' || !isWithin(subject, this.project))) return null;
    switch (kind) {
      case 'entry':
        // Without the size, because a program that lists a directory also looks up the logs that grow there.
        return [this.nameOf(subject), value.replace(/ .*/, '')];
      case 'content':
        return [this.nameOf(subject), value.slice(0, hashDigits)];
      case 'link':
        return value !== subject && isWithin(value, this.project)
          ? [`<link> ${this.nameOf(subject)}`, this.nameOf(value)]
          : null;
      case 'names': {
        const hasOutput = isWithin(this.workingDirectory, subject);
        const names = (JSON.parse(value) as string[]).filter(
          (each) => !incidentalName.test(each) && (!hasOutput || sourceName.test(each)),
        );
        const text = names.sort((a, b) => (a < b ? -1 : 1)).join('/');
        return [`${this.nameOf(subject)}/${hasOutput ? '*' : ''}`, shortHash(text)];
      }
    }
  }

  /** Reverses `entryOf`, and repeats the read. Returns undefined if it has no entry any more. */
  private valueNow(name: string, earlier: string): string | undefined {
    const [, kind, subject = name] = /^<(\w+)> ?(.*)$/s.exec(name) ?? [];
    const path = resolve(this.folder, subject.replace(/\/\*$/, ''));
    const read = (...args: Parameters<typeof currentInput>) => this.entryOf(currentInput(...args))?.[1];
    if (kind === 'engine') return read(kind, subject);
    if (isBuildKind(kind)) return read(kind, /@v\d/.test(subject) ? subject : path);
    if (kind === 'link') return read(kind, path);
    if (kind !== undefined) return undefined;
    if (isListingName(name)) return read('names', path);
    return read(['missing', 'directory', 'file'].includes(earlier) ? 'entry' : 'content', path);
  }

  private optionsOf(scenario: CompleteScenario): Fingerprint {
    // A test has another name outside its runner.
    const { machines, ...rest } = { ...scenario, name: undefined, seedPrefix: undefined };
    return Object.assign(
      this.entryForOptions(scenarioSubject, [Object.keys(machines), rest]),
      ...Object.entries(machines).map(([name, each]) => this.entryForOptions(`machines.${name}`, each)),
    ) as Fingerprint;
  }

  /** Describes plain data. A function's text depends on its compiler, so its file stands for it. */
  private textOf(value: unknown, isPath: boolean, parents: readonly object[]): string {
    if (typeof value === 'string')
      return JSON.stringify(isPath && isAbsolute(value) ? this.nameOf(value) : value);
    if (typeof value === 'function') return 'function';
    if (typeof value !== 'object' || value === null) return String(value);
    // By name, because a test runner may have its own `Object`. An instance of a class may have any state.
    const type =
      (Object.getPrototypeOf(value) as { constructor?: () => void } | null)?.constructor?.name ?? 'Object';
    if (type === 'RegExp') return (value as RegExp).toString();
    if ((type !== 'Object' && type !== 'Array') || parents.includes(value)) return 'object';
    const fields = Object.entries(Object.getOwnPropertyDescriptors(value))
      .filter(([, each]) => each.enumerable === true && each.value !== undefined)
      .filter(([name]) => !('kind' in value && wordingFields.includes(name)))
      .map(([name, each]) => {
        const holdsPath = type === 'Array' ? isPath : pathOptions.includes(name);
        // The keys of `replace` are packages, so only a list passes on that its values are paths.
        const field: unknown = name === 'replace' ? Object.entries(Object(each.value) as object) : each.value;
        return `${name}:${this.textOf(field, holdsPath, [...parents, value])}`;
      });
    return `{${fields.join()}}`;
  }
}

/** Returns the code of a scenario that `file` defines. */
export function codeOfFile(file: string, parts: ScenarioParts): TestedCode {
  const { value } = currentInput('link', resolve(file));
  return new TestedCode(dirname(value === 'missing' ? resolve(file) : value), parts);
}
