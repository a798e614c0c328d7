/**
 * `npm run bench -- findings [BUG...]`: runs the seeds that `npm run record -- known-bugs` has recorded,
 * and counts those that still find their bug. Any change of timing ages that record, so a miss fails nothing.
 */
import { Command } from 'commander';
import { isCaught } from '../../scenarios/bugs/hunt.ts';
import { hunted } from '../../scenarios/bugs/hunted.ts';
import { injectedBugs } from '../../scenarios/bugs/registry.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { runScenario } from '../../sim/run/run.ts';

const command = new Command('npm run bench -- findings')
  .description('Counts the recorded seeds that still find their injected bug.')
  .argument('[BUG...]', 'the ids of the bugs. Default: all')
  .parse();
const unknown = command.args.find((name) => !injectedBugs.some(({ id }) => id === name));
if (unknown !== undefined) command.error(`there is no bug "${unknown}". \`detcd etcd bugs\` lists them.`);

let [total, current] = [0, 0];
for (const bug of injectedBugs.filter(({ id }) => command.args.length === 0 || command.args.includes(id))) {
  // The record may be older than the lists of bugs and scenarios.
  const found = hunted.findings.find((finding) => finding.bug === bug.id)?.found;
  if (!found) continue;
  const scenario = findScenario(found.scenario);
  const checks = scenario && runScenario({ scenario, seed: found.seed, bugs: [bug.id] }).info.verdict.checks;
  const violated = checks?.filter(({ status }) => status === 'violated').map(({ id }) => id);
  const isFound = isCaught(bug, violated ?? []);
  total++;
  if (isFound) current++;
  process.stdout.write(
    `${isFound ? 'found ' : 'missed'}  ${bug.id} in ${found.scenario}, seed ${found.seed}\n`,
  );
}
process.stdout.write(`${current} of ${total} recorded seeds still find their bug.\n`);
if (current < total) process.stdout.write('`npm run record -- known-bugs` searches again.\n');
