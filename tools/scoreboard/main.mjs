// `npm run scoreboard [-- PATTERN]`: searches each release of rows.mjs for its bug, from seed 1 on, and then
// runs the same seeds on the release that has the fix. With DETCD_UPDATE=1 it records the results, and
// regenerates docs/reference/upstream-scoreboard.md. It needs Go, and builds about twenty releases.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { etcd, run } from 'detcd';
import { findScenario } from 'detcd/scenario';
import { print } from '../case_outcome.mjs';
import { measuredCommit } from '../records/commit.mjs';
import { fail, root } from '../setup.mjs';
import { writeCheckout } from './checkout.mjs';
import { documentPath, formatScoreboard, resultsPath } from './document.mjs';
import { rows } from './rows.mjs';

/** @import { Result } from './document.mjs' */
/** @import { Row } from './rows.mjs' */

const updates = process.env.DETCD_UPDATE === '1';
const commit = updates ? measuredCommit() : '';
const cpuSecondsMax = 600;
/** A fix that is tried on one seed shows little, even if that seed has found the bug. */
const fixedRunsMin = 3;

const cpuSeconds = () => Object.values(process.cpuUsage()).reduce((sum, each) => sum + each) / 1e6;
/** @type {(command: string, ...args: string[]) => string} */
const outputOf = (command, ...args) => execFileSync(command, args, { cwd: root, encoding: 'utf8' }).trim();

/**
 * @param {Row} row
 * @returns {Result}
 */
function search({ name, affected, fixed, scenario, messageId, revert }) {
  const issue = `etcd-${Number.parseInt(name, 10)}`;
  const version = revert === undefined ? affected : join(root, 'runs/scoreboard', name);
  if (revert !== undefined) writeCheckout(affected, revert, version);
  const definition = findScenario(scenario) ?? fail(`there is no scenario ${scenario}.`);
  /** @type {(release: string, seed: number) => import('detcd').Run} */
  const runOn = (release, seed) => run(definition, { etcd: release, seed, bugs: revert ? [] : [issue] });
  /** @param {import('detcd').Violation} each */
  const isIt = (each) =>
    (revert !== undefined || each.cause?.issue === issue) && (messageId ?? each.messageId) === each.messageId;

  etcd({ version }).prepare?.();
  const startSeconds = cpuSeconds();
  let [runs, otherFailures] = [0, 0];
  /** @type {import('detcd').Violation | undefined} */
  let found;
  while (found === undefined && cpuSeconds() - startSeconds < cpuSecondsMax) {
    const { violations } = runOn(version, ++runs);
    found = violations.find(isIt);
    if (found !== undefined || violations[0] === undefined) continue;
    otherFailures++;
    print(`  ${affected} seed ${runs} has another failure: ${violations[0].message}`);
  }
  const spentSeconds = Math.round(cpuSeconds() - startSeconds);

  const fixedRuns = found === undefined || fixed === null ? 0 : Math.max(runs, fixedRunsMin);
  let fixedPasses = 0;
  for (let seed = 1; seed <= fixedRuns; seed++) {
    const { passed, violations } = runOn(fixed ?? '', seed);
    if (passed) fixedPasses++;
    else print(`  ${fixed} seed ${seed} fails: ${violations[0]?.message}`);
  }
  return {
    commit,
    go: outputOf('go', 'env', 'GOVERSION'),
    runs,
    cpuSeconds: spentSeconds,
    otherFailures,
    violation: found === undefined ? null : { id: found.id, message: found.message },
    fixedRuns,
    fixedPasses,
  };
}

const pattern = new RegExp(process.argv.slice(2).join('|'));
const chosen = rows.filter(({ name }) => pattern.test(name));
if (chosen.length === 0) fail(`no row matches "${pattern.source}": see tools/scoreboard/rows.mjs.`);

for (const row of chosen) {
  const result = search(row);
  const { violation, runs, fixedRuns, fixedPasses } = result;
  print(
    `${row.name}: ${violation === null ? 'not found' : 'found'} in ${runs} runs and ${result.cpuSeconds} s; ${fixedPasses} of ${fixedRuns} pass with the fix`,
  );
  if (violation !== null) print(`  ${violation.message}`);
  if (violation === null || fixedPasses < fixedRuns) process.exitCode = 1;
  if (!updates) continue;
  // At once, because a row takes minutes, and other rows may be running in another process.
  const results = { ...JSON.parse(readFileSync(resultsPath, 'utf8')), [row.name]: result };
  writeFileSync(resultsPath, `${JSON.stringify(results, null, 2)}\n`);
  writeFileSync(documentPath, await formatScoreboard(results));
}
