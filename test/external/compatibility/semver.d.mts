// The part of semver that main.ts uses. The type check runs without this directory's dependencies.
export function satisfies(version: string, range: string): boolean;
