/** The files on which the result of one test file depends, as they were when it last ran. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { ignoringErrors } from '../files/leftovers.ts';
import { readOpened } from '../files/opened_file.ts';
import { isListingName, isWithin, TestedCode } from '../load/fingerprint.ts';
import { readSources } from '../load/sources.ts';
import type { TestReads } from '../load/vitest_reads.ts';
import { currentInput } from '../host/inputs.ts';
import type { Fingerprint } from '../trace/fingerprint.ts';
import { failuresPathOf } from './failures_file.ts';

/** A fingerprint, after the directory from which it names paths. */
type Part = readonly [folder: string, fingerprint: Fingerprint];

/** An entry of a fingerprint that describes a path. */
interface Input {
  readonly path: string;
  /** Whether it is the list of the names in a directory. */
  readonly isListing: boolean;
  readonly value: string;
  hasChanged(): boolean;
}

export class TestInputs {
  private readonly parts: readonly Part[];
  private readonly inputs: readonly Input[];

  private constructor(parts: readonly Part[]) {
    this.parts = parts;
    this.inputs = parts.flatMap(inputsIn);
  }

  /** Returns the inputs of a test file that has just ended: its reads, its code and its stored failures. */
  static ofTest(testPath: string, reads: TestReads | undefined): TestInputs {
    const failures = failuresPathOf(testPath);
    const stored = [currentInput('entry', failures), currentInput('content', failures)];
    const own = new TestedCode(dirname(resolve(testPath)), {
      sources: [...readSources(testPath), ...stored],
    });
    return new TestInputs([[own.folder, own.fingerprint], ...Object.entries(reads?.byFolder ?? {})]);
  }

  /** Returns undefined if the file is missing or damaged. */
  static load(file: string): TestInputs | undefined {
    return ignoringErrors(() => new TestInputs(JSON.parse(readOpened(file, String)) as Part[]));
  }

  save(file: string): void {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, JSON.stringify(this.parts));
  }

  /** The files, also missing ones, and the directories that were listed. */
  get paths(): string[] {
    return this.inputs.filter(({ value }) => value !== 'directory').map(({ path }) => path);
  }

  /** Whether one of these files was read, or has been deleted from a directory that was listed. */
  includesAny(files: readonly string[]): boolean {
    const given = new Set(files);
    const parentsOfDeleted = new Set(files.filter((file) => !existsSync(file)).map(dirname));
    return this.inputs.some(({ path, isListing }) => (isListing ? parentsOfDeleted : given).has(path));
  }

  /** Whether any input has changed. */
  isStale(): boolean {
    return this.inputs.some((input) => input.hasChanged());
  }

  /** Like `isStale`, but checks only one path and the directories above it. */
  isStaleAt(path: string): boolean {
    return this.inputs.some((input) => isWithin(path, input.path) && input.hasChanged());
  }
}

function inputsIn([folder, fingerprint]: Part): Input[] {
  const code = new TestedCode(folder);
  return Object.entries(fingerprint).flatMap(([name, value]) => {
    const path = code.pathOf(name);
    if (path === undefined) return [];
    const hasChanged = (): boolean => code.changesSince({ [name]: value }, {}).length > 0;
    return { path, isListing: isListingName(name), value, hasChanged };
  });
}
