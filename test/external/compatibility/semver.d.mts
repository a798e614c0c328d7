// The part of semver that main.mjs uses. The type check runs without this directory's dependencies.
export function satisfies(version: string, range: string): boolean;
