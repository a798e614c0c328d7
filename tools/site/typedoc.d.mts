// The part of TypeDoc that reference.mjs uses. The type check runs without this directory's dependencies.
export const ReflectionKind: Record<'ClassOrInterface' | 'Parameter' | 'Property', number>;
export const Converter: { readonly EVENT_END: 'end' };
export const Application: { bootstrapWithPlugins(options: object): Promise<Application> };

export interface Application {
  readonly converter: { on(event: 'end', listener: (context: { project: ProjectReflection }) => void): void };
  readonly logger: Logger;
  convert(): Promise<ProjectReflection | undefined>;
  validate(project: ProjectReflection): void;
  generateOutputs(project: ProjectReflection): Promise<void>;
}

export interface Logger {
  warn(text: string): void;
  hasErrors(): boolean;
  hasWarnings(): boolean;
}

export interface ProjectReflection {
  packageName?: string;
  getReflectionsByKind(kind: number): DeclarationReflection[];
  getSymbolIdFromReflection(reflection: DeclarationReflection): { packagePath: string } | undefined;
  removeReflection(reflection: DeclarationReflection): void;
}

export interface DeclarationReflection {
  name: string;
  /** Only the project has no parent. */
  parent: DeclarationReflection;
  children?: DeclarationReflection[];
  signatures?: DeclarationReflection[];
  type?: { declaration?: DeclarationReflection };
  typeHierarchy: object | undefined;
  inheritedFrom: ReferenceType | undefined;
  extendedTypes: ReferenceType[] | undefined;
  implementedTypes: ReferenceType[] | undefined;
  kindOf(kind: number): boolean;
  hasComment(): boolean;
  getFriendlyFullName(): string;
}

export interface ReferenceType {
  name: string;
  reflection: DeclarationReflection | undefined;
}
