/** Read access to the files of a user's project. */
import { readdirSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, relative, resolve, sep } from 'node:path';
import { UsageError } from '../../sim/base/usage_error.ts';
import { failureReason } from '../../sim/files/errors.ts';
import { ignoringErrors } from '../../sim/files/leftovers.ts';
import { readOpened } from '../../sim/files/opened_file.ts';

/** The limits of a search, so that a home directory or a large data set does not make it endless. */
const depthMax = 6;
const filesMax = 20_000;
const skippedNames = /^(?:\..*|node_modules|vendor|coverage|runs)$/;

/** A directory. Paths are relative to it, and have forward slashes. */
export class Directory {
  /** The absolute path. */
  readonly path: string;
  private allFiles: string[] | undefined;

  constructor(path: string) {
    this.path = resolve(path);
  }

  resolve(path: string): string {
    return resolve(this.path, path);
  }

  /** Returns the path from this directory to another. */
  relative(path: string): string {
    return relative(this.path, this.resolve(path)).replaceAll(sep, '/') || '.';
  }

  /** Returns a path as the user would write it, from the working directory. */
  shown(path = '.'): string {
    return relative('.', this.resolve(path)).replaceAll(sep, '/') || '.';
  }

  hasFile(path: string): boolean {
    return ignoringErrors(() => statSync(this.resolve(path)))?.isFile() === true;
  }

  hasDirectory(path: string): boolean {
    return ignoringErrors(() => statSync(this.resolve(path)))?.isDirectory() === true;
  }

  sizeOf(path: string): number {
    return ignoringErrors(() => statSync(this.resolve(path)))?.size ?? 0;
  }

  /** Returns a file's text, or undefined if there is no such file. Throws UsageError if it is unreadable. */
  text(path: string): string | undefined {
    if (!this.hasFile(path)) return undefined;
    return readOpened(this.shown(path), (bytes) => bytes.toString().replace(/^\uFEFF/, ''));
  }

  /** Like `text`, for JSON. Throws UsageError if the file is malformed. */
  json(path: string): unknown {
    const text = this.text(path);
    try {
      return text === undefined ? undefined : JSON.parse(text);
    } catch (error) {
      throw new UsageError(`${this.shown(path)} is not valid JSON: ${failureReason(error)}`);
    }
  }

  /** Returns the sorted names in a directory. */
  names(path = '.'): string[] {
    return (ignoringErrors(() => readdirSync(this.resolve(path))) ?? []).sort((a, b) => (a < b ? -1 : 1));
  }

  /** Returns the files below the directory, the shallowest first, without hidden ones and dependencies. */
  files(): readonly string[] {
    if (this.allFiles !== undefined) return this.allFiles;
    const files: string[] = [];
    const folders = [''];
    for (const folder of folders) {
      if (files.length > filesMax) break;
      const entries = ignoringErrors(() => readdirSync(this.resolve(folder), { withFileTypes: true })) ?? [];
      for (const entry of entries.sort((a, b) => (a.name < b.name ? -1 : 1))) {
        if (skippedNames.test(entry.name)) continue;
        if (entry.isFile()) files.push(folder + entry.name);
        else if (entry.isDirectory() && folder.split('/').length <= depthMax)
          folders.push(`${folder}${entry.name}/`);
      }
    }
    return (this.allFiles = files);
  }

  /** Returns the directory of a package that Node would find from here, or undefined. */
  findPackage(name: string): string | undefined {
    const folders = createRequire(join(this.path, 'package.json')).resolve.paths(name) ?? [];
    return folders.map((each) => join(each, name)).find((each) => this.hasFile(join(each, 'package.json')));
  }

  /** Returns this directory and those above it, the nearest first. */
  ancestors(): Directory[] {
    const parent = dirname(this.path);
    return [this, ...(parent === this.path ? [] : new Directory(parent).ancestors())];
  }
}

/** Whether a file belongs to the project's tests, examples or docs, and not to the service. */
export function isAuxiliary(path: string): boolean {
  return /(?:^|\/)(?:_*tests?_*|e2e|testdata|fixtures|examples?|docs?|bench\w*)\/|[._](?:test|spec)\.\w+$/.test(
    path,
  );
}
