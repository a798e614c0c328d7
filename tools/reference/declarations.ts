// Reads the package's declaration files with TypeDoc, and checks that they are fully documented.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import {
  Application,
  Converter,
  ReflectionKind,
  type Logger,
  type ProjectReflection,
  type ReferenceType,
} from 'typedoc';
import { fail } from '../setup.ts';

/**
 * Types that occur in public declarations but that callers never name, so the package does not export them.
 * TypeDoc warns if an entry in this list is no longer needed.
 */
const implementationTypes = [
  // Generic helper types from which public types are computed.
  'ActionIn',
  'ActionOf',
  'Branded',
  'LooselyBranded',
  'Comparison',
  'FieldNames',
  'Flat',
  'ItemOf',
  'NamedVia',
  'OperationsOf',
  'OwnClientOf',
  'StateOf',
  'Tagged',
  'ValueOf',
  'WithOptionals',
  // The lookup tables that those helper types read.
  'CallKind',
  'calls',
  'KnownFaults',
  'RequestBodies',
  'ResponseBodies',
  // Parameters for which callers pass a literal, or the state that a check receives.
  'FailpointAction',
  'FailpointEffect',
  'RunLogs',
  // The values that scripts yield to the scheduler. Callers only pass them on with `yield*`.
  'HostWait',
  'KeeperId',
  'Sleep',
  'Until',
  'WatchId',
  // zod's own types.
  'ZodBoolean',
  'ZodNumber',
  'ZodString',
  'ZodType',
];

/**
 * Returns a module for each of the `entries`, which map its name to a declaration file. Returns undefined if
 * TypeDoc reports anything, such as an undocumented export, an unexported type or an invalid link.
 */
export async function readDeclarations(entries: Record<string, string>) {
  const folder = join(import.meta.dirname, 'dist');
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const compilerOptions = { module: 'nodenext', target: 'es2023', strict: true, types: [] };
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  const entryPoints = Object.entries(entries).map(([name, types]) => {
    const file = join(folder, `${name.replace('/', '-')}.d.ts`);
    const specifier = (path: string) =>
      relative(folder, path)
        .replaceAll('\\', '/')
        .replace(/(\.d)?\.ts$/, '.js');
    const lines = [
      `/** @module ${name} */`,
      `export * from '${specifier(types)}';`,
      ...recipesOf(types).map(([recipe, path]) => `export { ${recipe} } from '${specifier(path)}';`),
    ];
    writeFileSync(file, lines.join('\n'));
    return file;
  });
  const typedoc = await Application.bootstrapWithPlugins({
    entryPoints,
    tsconfig: join(folder, 'tsconfig.json'),
    name: 'detcd',
    readme: 'none',
    disableSources: true,
    excludePrivate: true,
    excludeProtected: true,
    excludeInternal: true,
    excludeExternals: true,
    externalPattern: ['**/node_modules/**', '**/zod/**'],
    sort: ['source-order'],
    validation: { notExported: true, notDocumented: true, invalidLink: true },
    intentionallyNotExported: implementationTypes,
    // This name refers to the constraint of a type parameter, which cannot have a docstring.
    intentionallyNotDocumented: ['detcd.script.Make'],
    // 'Property' is left out of this list, because `checkProperties` below requires docstrings on properties.
    requiredToBeDocumented: [
      'Function',
      'Variable',
      'Class',
      'Interface',
      'TypeAlias',
      'Enum',
      'Method',
      'Accessor',
    ],
    logLevel: 'Warn',
  });
  typedoc.converter.on(Converter.EVENT_END, (context) => {
    omitImplementationDetails(context.project);
    for (const each of Object.values(context.project.reflections))
      each.nodes = context.getSymbolFromReflection(each)?.declarations ?? [];
  });
  const project = await typedoc.convert();
  if (project === undefined) return undefined;
  // TypeDoc validates only declarations from the package that it is documenting. Name that package
  // explicitly, or TypeDoc would assume that it is tools/site.
  project.packageName = 'detcd';
  typedoc.validate(project);
  checkProperties(project, typedoc.logger);
  return typedoc.logger.hasErrors() || typedoc.logger.hasWarnings() ? undefined : project.children;
}

/**
 * Returns the name and declaration file of each etcd client recipe (a lock, an election and so on) that an
 * entry point exports. Those exports are wrappers that are declared only as `typeof original` (see
 * sim/services/etcd/workload/recipes.ts). The reference therefore documents the originals, whose declarations
 * have the full signatures.
 */
function recipesOf(types: string): [name: string, file: string][] {
  const wrappers = /^export \* from '(.*\/recipes)\.ts'/m.exec(readFileSync(types, 'utf8'))?.[1];
  if (wrappers === undefined) return [];
  const file = join(dirname(types), `${wrappers}.d.ts`);
  const text = readFileSync(file, 'utf8');
  return [...text.matchAll(/^export declare const (\w+): typeof (\w+)\.\1;/gm)].map(
    ([, name = '', module]) => {
      const path = new RegExp(`import \\* as ${module} from '(.*)'`).exec(text)?.[1];
      return [name, join(dirname(file), path ?? fail(`${file} has no import of ${module}.`))];
    },
  );
}

/**
 * Removes two things from the reference: `this` parameters, which callers do not pass, and the names of
 * internal base types. Members inherited from an internal base type are then listed as the public type's own.
 */
function omitImplementationDetails(project: ProjectReflection) {
  const isPublic = (type: ReferenceType) => type.reflection !== undefined || type.name === 'Error';
  for (const type of project.getReflectionsByKind(ReflectionKind.ClassOrInterface)) {
    for (const member of type.children ?? [])
      if (member.inheritedFrom && !isPublic(member.inheritedFrom)) member.inheritedFrom = undefined;
    type.extendedTypes = type.extendedTypes?.filter(isPublic);
    type.implementedTypes = type.implementedTypes?.filter(isPublic);
  }
  for (const parameter of project.getReflectionsByKind(ReflectionKind.Parameter))
    if (parameter.name === 'this') project.removeReflection(parameter);
}

/**
 * Requires a docstring on every property of a class or interface. TypeDoc's own rule would also require one
 * on each field of an anonymous type, such as `status` in `{ status: 'ok' }`.
 */
function checkProperties(project: ProjectReflection, logger: Logger) {
  for (const property of project.getReflectionsByKind(ReflectionKind.Property)) {
    if (!property.parent.kindOf(ReflectionKind.ClassOrInterface)) continue;
    // Skip the fields of etcd's API messages. They are generated from schemas, and etcd's rpc.proto documents
    // them.
    if (project.getSymbolIdFromReflection(property)?.packagePath.includes('/core/api/')) continue;
    const signatures = property.type?.declaration?.signatures ?? [];
    if (![property, ...signatures].some((each) => each.hasComment()))
      logger.warn(`${property.getFriendlyFullName()} (Property) does not have any documentation`);
  }
}
