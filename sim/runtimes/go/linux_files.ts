/**
 * Selects the files of the program's packages, and of its dependencies, that a build for linux/amd64 without
 * cgo would compile. The compiler's target is wasip1/wasm, so the overlay hides the files that only this
 * target has, and adds the others under names and with constraints that fit any target.
 *
 * A package that has assembly, or a dependency that does not compile like this, gets the next `variants`.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { withBodies, withMappingsKeyedByStart, withoutConstraint } from './declarations.ts';
import { overlayFile } from './overlay.ts';
import { decodeText } from '../../host/text_file.ts';

/** The part of `go list -json` that describes a package. */
export interface GoPackage {
  readonly ImportPath: string;
  readonly Name?: string;
  readonly Dir?: string;
  readonly Standard?: boolean;
  readonly GoFiles?: readonly string[];
  readonly CgoFiles?: readonly string[];
  readonly SFiles?: readonly string[];
  readonly EmbedFiles?: readonly string[];
  readonly IgnoredGoFiles?: readonly string[];
  readonly Imports?: readonly string[];
  readonly Module?: {
    readonly Path: string;
    readonly Version?: string;
    readonly Dir?: string;
    readonly GoMod?: string;
  };
}

/** The fields of `GoPackage`. */
export const packageFields =
  'ImportPath,Name,Dir,Standard,GoFiles,CgoFiles,SFiles,EmbedFiles,IgnoredGoFiles,Imports,Module';

/** The settings under which `go list` selects files. */
export interface Platform {
  readonly env: Readonly<Record<string, string>>;
  /** The build tags, besides the user's. */
  readonly tags?: readonly string[];
}

/** A package that is not built from the files that Linux uses. */
export interface Substitution {
  readonly package: string;
  /**
   * - `portable`: Linux's files for a processor for which the package has no assembly.
   * - `wasi`: the files for wasip1.
   * - `stubs`: Linux's files, in which a call of a function in assembly fails.
   * - `no-cgo`: the files for CGO_ENABLED=0.
   */
  readonly kind: 'portable' | 'wasi' | 'stubs' | 'no-cgo';
}

/** The changes to one package's directory. */
export interface PackageChanges {
  readonly package: GoPackage;
  /** The names of the files that are compiled as they are. */
  readonly kept: readonly string[];
  readonly hidden: readonly string[];
  /** The sources of new files, by name. A renamed file starts with `//line NAME:1:1`, for its old name. */
  readonly added: ReadonlyMap<string, string>;
}

/** The platform whose files a program consists of. */
export const linux: Platform = { env: { GOOS: 'linux', GOARCH: 'amd64', GOAMD64: 'v1' } };
const wasi: Platform = { env: {} };
const withCgo: Platform = { env: { ...linux.env, CGO_ENABLED: '1' } };

/** The ways to build a package, from the most faithful one on. */
const variants: readonly { readonly platform: Platform; readonly kind: Substitution['kind'] | null }[] = [
  { platform: linux, kind: null },
  { platform: { ...linux, tags: ['purego', 'noasm'] }, kind: 'portable' },
  { platform: { env: { GOOS: 'linux' } }, kind: 'portable' },
  { platform: wasi, kind: 'wasi' },
  { platform: linux, kind: 'stubs' },
];

/** Its assembly only makes system calls, which overlay/unix.go makes instead. */
const unixPackage = 'golang.org/x/sys/unix';

interface Choice {
  readonly package: GoPackage;
  /** An index into `variants`. */
  readonly variant: number;
}

const read = ({ Dir = '' }: GoPackage, name: string): string =>
  decodeText(readFileSync(join(Dir, name)), join(Dir, name));
/** An empty assembly file only allows functions without a body. */
const assemblyOf = (each: GoPackage): string[] =>
  (each.SFiles ?? []).filter((name) => /^\s*TEXT\b/m.test(read(each, name)));

/** Whether a package has a file that is left out because cgo is off, or for another reason, and imports C. */
export function hasCgoFile(each: GoPackage): boolean {
  return (each.IgnoredGoFiles ?? []).some((name) => /^(?:import |\t)"C"/m.test(read(each, name)));
}

/** The files of one program. */
export class LinuxFiles {
  /** The main package, last, and all that it imports on Linux. */
  readonly packages: readonly GoPackage[];
  private readonly list: (platform: Platform, args: readonly string[]) => readonly GoPackage[];
  private readonly listed = new Map<Platform, Map<string, GoPackage>>();
  /** By package: the choices that did not compile. */
  private readonly rejected = new Map<string, Choice[]>();

  /** `list` runs `go list`. */
  constructor(main: string, list: LinuxFiles['list']) {
    this.list = list;
    this.packages = list(linux, ['-deps', main]);
    this.listed.set(linux, new Map(this.packages.map((each) => [each.ImportPath, each])));
  }

  /** Returns the packages outside the standard library that the next build compiles. */
  selected(): GoPackage[] {
    return this.choices().map((choice) => choice.package);
  }

  /** Whether a package has assembly on Linux. */
  hasAssembly(path: string): boolean {
    return path !== unixPackage && assemblyOf(this.find(linux, path)).length > 0;
  }

  /**
   * Moves on to the next variant of a package that did not compile. Returns false if there is none, or if the
   * error is in the user's own files for Linux.
   */
  reject(path: string): boolean {
    const choice = this.choices().find((each) => each.package.ImportPath === path);
    if (choice === undefined) return false;
    if (choice.package.Module?.Version === undefined && !this.hasAssembly(path)) return false;
    const earlier = this.rejected.get(path) ?? [];
    if (this.findChoice(path, [...earlier, choice]) === null) return false;
    this.rejected.set(path, [...earlier, choice]);
    return true;
  }

  /** Returns the changes that make the compiler use the selected files, for each selected package. */
  changes(): PackageChanges[] {
    const choices = this.choices();
    this.load(
      wasi,
      choices.map((each) => each.package.ImportPath),
    );
    return choices.map((choice) => changesOf(choice, this.find(wasi, choice.package.ImportPath)));
  }

  /** Returns the selected packages whose files are not those of a usual build on Linux. */
  substitutions(): Substitution[] {
    const choices = this.choices();
    const paths = choices.filter((each) => hasCgoFile(each.package)).map((each) => each.package.ImportPath);
    const listed = paths.length === 0 ? [] : this.list(withCgo, ['-find', ...paths]);
    return choices
      .flatMap(({ package: { ImportPath }, variant }) => {
        const usesCgo = listed.some((each) => each.ImportPath === ImportPath && each.CgoFiles !== undefined);
        const kind = variants[variant]?.kind ?? (usesCgo ? 'no-cgo' : null);
        return kind === null ? [] : { package: ImportPath, kind };
      })
      .sort((a, b) => (a.package < b.package ? -1 : 1));
  }

  private choices(): Choice[] {
    const paths = new Set([this.packages.at(-1)?.ImportPath ?? '']);
    const choices: Choice[] = [];
    for (const path of paths) {
      const onLinux = this.find(linux, path);
      if (onLinux.Standard === true || onLinux.Dir === undefined) continue;
      // Without any choice, the compiler reports the problem.
      const choice = this.findChoice(path, this.rejected.get(path) ?? []) ?? { package: onLinux, variant: 0 };
      choices.push(choice);
      for (const each of choice.package.Imports ?? []) paths.add(each);
    }
    return choices;
  }

  private findChoice(path: string, rejected: readonly Choice[]): Choice | null {
    const first = (rejected.at(-1)?.variant ?? -1) + 1;
    for (const [variant, { platform, kind }] of variants.entries()) {
      if (variant < first) continue;
      const found = this.find(platform, path);
      const isUsable =
        kind === 'stubs'
          ? this.hasAssembly(path)
          : (path === unixPackage || assemblyOf(found).every((name) => name.endsWith('_wasm.s'))) &&
            !rejected.some((each) => String(each.package.GoFiles) === String(found.GoFiles));
      if (isUsable && found.GoFiles !== undefined) return { package: found, variant };
    }
    return null;
  }

  private find(platform: Platform, path: string): GoPackage {
    // One command for all packages that may need this platform.
    if (!this.listed.has(platform))
      this.load(
        platform,
        this.packages.filter((each) => each.Standard !== true).map((each) => each.ImportPath),
      );
    return this.load(platform, [path]).get(path) ?? { ImportPath: path };
  }

  private load(platform: Platform, paths: readonly string[]): Map<string, GoPackage> {
    const known = this.listed.getOrInsertComputed(platform, () => new Map());
    const missing = paths.filter((path) => !known.has(path));
    // Windows limits a command line to 32,767 characters.
    while (missing.length > 0)
      for (const each of this.list(platform, ['-deps', ...missing.splice(0, 200)]))
        known.set(each.ImportPath, each);
    return known;
  }
}

/** `native` is the package as the compiler would see it without changes. */
function changesOf({ package: chosen, variant }: Choice, native: GoPackage): PackageChanges {
  const { ImportPath, Name, GoFiles = [], SFiles = [], EmbedFiles = [] } = chosen;
  const isUnix = ImportPath === unixPackage;
  const hasStubs = variants[variant]?.kind === 'stubs';
  const edit = (source: string): string => {
    if (hasStubs) return withBodies(source, (name) => `panic(detcdAssembly("${ImportPath}.${name}"))`);
    return isUnix ? withMappingsKeyedByStart(withoutUnixAssembly(source)) : source;
  };
  const added = new Map<string, string>();
  const kept = [...EmbedFiles];
  for (const name of GoFiles) {
    const isNative = native.GoFiles?.includes(name) === true;
    if (isNative && !isUnix && !hasStubs) kept.push(name);
    else {
      const source = withoutConstraint(edit(read(chosen, name)));
      // A constraint in a name ends at its first dot. A test must keep its suffix.
      added.set(name.replace(/_test\.go$|\./, '_detcd$&'), `//line ${name}:1:1\n${source}`);
    }
  }
  if (isUnix) added.set('detcd.go', overlayFile('unix.go'));
  if (hasStubs) added.set('detcd.go', overlayFile('assembly.go').replace('package main', `package ${Name}`));
  const assembly = assemblyOf(native);
  kept.push(
    ...(native.SFiles ?? []).filter(
      (name) => !assembly.includes(name) || (SFiles.includes(name) && !hasStubs),
    ),
  );
  const hidden = [...(native.GoFiles ?? []), ...(native.SFiles ?? [])].filter((name) => !kept.includes(name));
  return { package: chosen, kept, hidden, added };
}

/** Turns the declarations that overlay/unix.go replaces into blank functions, which keep imports in use. */
function withoutUnixAssembly(source: string): string {
  return withBodies(source, () => 'panic(0)').replaceAll(
    /^func (?:(?:Raw)?Syscall(?:6|NoError)?|gettimeofday)(?=\(.*panic\(0\) \}$)/gm,
    'func _',
  );
}
