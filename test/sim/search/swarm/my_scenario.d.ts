/** Installs detcd in a directory, as a symlink. */
export declare function installIn(folder: string): void;
/** Writes two TypeScript files, one of which imports the other. */
export declare function writeTypeScript(folder: string, name?: string, nemesis?: string): string;
export declare function writeJavaScript(folder: string, name?: string, nemesis?: string): string;
//# sourceMappingURL=my_scenario.d.ts.map