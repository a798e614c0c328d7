/** The exit codes that all commands share. Only a swarm with `--against` can be `different`. */
export const exitCodes = {
  passed: 0,
  failed: 1,
  usage: 2,
  inconclusive: 3,
  internal: 4,
  different: 5,
} as const;
