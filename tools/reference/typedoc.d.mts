// The part of TypeDoc that this directory uses. The type check runs without its dependencies.
export const ReflectionKind: Record<
  'Class' | 'ClassOrInterface' | 'Function' | 'Variable' | 'Parameter' | 'Property',
  number
>;
export const Converter: { readonly EVENT_END: 'end' };
export const Application: { bootstrapWithPlugins(options: object): Promise<Application> };

export interface Application {
  readonly converter: { on(event: 'end', listener: (context: Context) => void): void };
  readonly logger: Logger;
  convert(): Promise<ProjectReflection | undefined>;
  validate(project: ProjectReflection): void;
}

export interface Context {
  project: ProjectReflection;
  getSymbolFromReflection(reflection: DeclarationReflection): { declarations?: SyntaxNode[] } | undefined;
}

/** A node of TypeScript's syntax tree. */
export interface SyntaxNode {
  parent: SyntaxNode;
  name?: SyntaxNode;
  type?: SyntaxNode;
  members?: SyntaxNode[];
  parameters?: SyntaxNode[];
  getText(): string;
}

export interface Logger {
  warn(text: string): void;
  hasErrors(): boolean;
  hasWarnings(): boolean;
}

export interface ProjectReflection {
  packageName?: string;
  reflections: Record<number, DeclarationReflection>;
  children: DeclarationReflection[];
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
  getSignature?: DeclarationReflection;
  /** Its declarations as they are written. declarations.ts adds them. */
  nodes: SyntaxNode[];
  parameters?: DeclarationReflection[];
  typeParameters?: { name: string; type?: Type; default?: Type }[];
  type?: Type;
  flags: Record<'isOptional', boolean>;
  comment?: { summary: { text: string }[]; blockTags: { content: { text: string }[] }[] };
  /** Whether it only repeats an export of another module. */
  isReference(): boolean;
  inheritedFrom: ReferenceType | undefined;
  extendedTypes: ReferenceType[] | undefined;
  implementedTypes: ReferenceType[] | undefined;
  kindOf(kind: number): boolean;
  hasComment(): boolean;
  getFriendlyFullName(): string;
}

export interface Type {
  /** The members or signatures of an anonymous type. */
  declaration?: DeclarationReflection;
  /** The parts of a union or an intersection. */
  types?: Type[];
  toString(): string;
}

export interface ReferenceType extends Type {
  name: string;
  reflection: DeclarationReflection | undefined;
}
