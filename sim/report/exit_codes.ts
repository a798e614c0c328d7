/** The exit codes that all commands share. */
export const exitCodes = { passed: 0, failed: 1, usage: 2, inconclusive: 3, internal: 4 } as const;
