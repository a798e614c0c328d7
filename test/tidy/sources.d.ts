export declare const root: string;
/**
 * The detcd package whose command the tests run, and which their temporary projects import. test/e2e/package sets
 * the variable to an installed copy.
 */
export declare const packageUnderTest: string;
export interface Source {
    /** Path from the root, with '/'. */
    readonly path: string;
    readonly text: string;
    /** The text with comments and string contents blanked out, line for line. */
    readonly code: string;
}
/** The directories of sim/ that must not depend on any particular service or runtime, lowest layer first. */
export declare const genericDirectories: string[];
export declare function sources(pattern?: RegExp): Source[];
/** Returns the comments in a source text. */
export declare function commentsOf(text: string): string[];
/**
 * Returns a file's imports: package names unchanged, and relative paths resolved from the repository root.
 */
export declare function importsOf(source: Source): string[];
//# sourceMappingURL=sources.d.ts.map