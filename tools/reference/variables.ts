/**
 * The Markdown for each environment variable that a user can set, by subject. test/tidy/variables.test.ts compares
 * the names with those in the product.
 */
export const variables = {
  Tests: {
    DETCD_SEED:
      "Runs only this seed of each `simTest`, to reproduce a failure. The test prints its programs' output, and writes a report even if it passes.",
    DETCD_JOBS:
      'The number of threads on which a `simTest` runs its seeds (default: the free cores). It overrides the option `jobs`, unless that is 1.',
    DETCD_SHARD:
      "`I/N` runs part I of N of each test's seeds, to split them among CI jobs. Together, the parts from `1/N` to `N/N` run each seed once.",
    DETCD_RESUME:
      '`1` continues an interrupted `simTest`, and skips the seeds that have passed. The test starts over if its code has changed.',
  },
  Debugging: {
    DETCD_INSPECT:
      'A port, such as `9229`, on which the Node programs of one run wait for a debugger. In a test, choose the run with `DETCD_SEED`.',
    DETCD_EXPERIMENTS:
      '`0` skips the experiments that narrow the cause of a failure, which saves their replays. Use it for tests that are meant to fail. `all` makes a test run them as `detcd run` does, even if that takes longer than finding the failure.',
    DETCD_REPEAT:
      '`0` keeps `run()` from repeating the first pass of each scenario, which checks that it is deterministic. Use it to measure, or if a script collects data in outer variables.',
    DETCD_REDACT:
      '`0` turns redaction off. Reports, traces and the output then contain passwords, tokens and other secrets.',
    DETCD_STACK: 'If set, a command prints the stack trace of an internal error.',
  },
  Installation: {
    DETCD_CACHE_DIR:
      'The directory for compiled code, temporary files, Go builds and the database engines (default: `detcd` in `XDG_CACHE_HOME`, or else in `~/.cache`). An empty value turns the caching of compiled code off.',
    DETCD_UNTESTED_NODE:
      'A major version of Node, such as `27`. It hides the warning that detcd is not tested on that version.',
  },
  Fleet: {
    DETCD_DB:
      "The fleet's database: a Postgres URL, or a folder for one machine (default: `runs/fleet`). `--db` overrides it.",
    DETCD_FLEET: "The fleet's name in that database (default: `main`). `--fleet` overrides it.",
    DETCD_WEBHOOK:
      'A URL to which a worker POSTs each new failure as `{ text, failure }`, which Slack accepts. `--webhook` overrides it.',
    DETCD_ALLOW_HOST:
      "The dashboard's host names besides localhost, separated by commas. `--allow-host` overrides it.",
    DETCD_LEASE_SECONDS:
      'The time after which the job of an unresponsive worker goes to another (default: 60). Set the same value on all machines.',
  },
};
