/**
 * Decides which groups must serve with only a majority, and in which seeds that is checked. detcd never
 * guesses it from a group's behaviour:
 *
 *     the group                               its majority must serve
 *     `failover` has `true` for it            yes
 *     `failover` has `false` for it           no
 *     it publishes roles                      yes
 *     it is etcd                              yes if nothing else runs, because programs merely use it
 *     any other                               no, and a pass says that its failover was not checked
 *
 * Postgres, Redis and the lab have checks of their own. A script asks for the check with `checkMajority`.
 */
import { UsageError } from '../../base/input.ts';
import { msg } from '../../base/message.ts';
import type { MinorityState } from '../../faults/minority_state.ts';
import { type NemesisOptions, targetsOf } from '../../faults/strategies/default_nemesis.ts';
import { quietStartMs } from '../../faults/strategies/disruptor.ts';
import { planOf } from '../../faults/strategies/seed_plan.ts';
import type { BackgroundStrategy } from '../../faults/strategy.ts';
import type { RunningService, RunParts } from './parts.ts';
import { injectsFaults } from './request.ts';
import { withoutCombinations } from '../scenario/deployment.ts';
import type { ServiceGroup } from '../scenario/layout.ts';
import type { CompleteScenario } from '../scenario/scenario.ts';
import type { AnyService } from '../scenario/service.ts';

/** A smaller group has no majority that lacks a member. */
const membersMin = 3;
const pollMs = 100;

const familyByState = {
  down: 'kill',
  paused: 'pause',
  partitioned: 'partition',
  mute: 'partition',
  deaf: 'partition',
} as const satisfies Record<MinorityState, string>;

function hasOwnChecks(service: AnyService): boolean {
  return withoutCombinations({ service }).every(
    ({ collapsed, hasOwnCheckers }) => collapsed === true || hasOwnCheckers === true,
  );
}

/** Throws UsageError if `failover` names a group that cannot be checked. `place` is the field's location. */
export function checkFailoverField({ failover = {}, machines }: CompleteScenario, place: () => string): void {
  for (const [name, isDeclared] of Object.entries(failover)) {
    const service = Object.hasOwn(machines, name) ? machines[name] : undefined;
    const reject = (problem: string): never => {
      throw new UsageError(`${place()}: \`failover\` names "${name}", ${problem}`, ['failover', name]);
    };
    if (service === undefined) reject(`but \`machines\` has ${Object.keys(machines).join(', ')}.`);
    else if (hasOwnChecks(service) && service.hasFailover !== true)
      reject(`but ${service.kind} checks its own recovery: remove the entry.`);
    else if (isDeclared && service.members < membersMin)
      reject(`but a majority of it is the whole group: give it a \`count\` of at least ${membersMin}.`);
  }
}

/** Returns the groups that can be checked, are large enough, and that `failover` does not exclude. */
export function candidateGroups({ services, request }: RunParts): RunningService[] {
  const { failover } = request.scenario;
  return services.filter(
    ({ name, service, members, instance }) =>
      failover?.[name] !== false &&
      members.length >= membersMin &&
      (service.hasFailover === true ||
        (!hasOwnChecks(service) && instance.heal === undefined && instance.exempt !== true)),
  );
}

/** Whether the group has published its roles so far. */
export function publishesRoles({ world }: RunParts, { name }: ServiceGroup): boolean {
  return world.groupsWithRoles.has(name);
}

const isDeclared = ({ request }: RunParts, { name }: ServiceGroup): boolean =>
  request.scenario.failover?.[name] === true;

/** Whether the group's majority must serve although `failover` does not name it. */
function impliesFailover(run: RunParts, group: ServiceGroup): boolean {
  if (group.service.hasFailover !== true) return publishesRoles(run, group);
  return run.services.length === 1 && typeof run.request.scenario.workload !== 'object';
}

/** Returns the default nemesis's strategy that calls `checkMajority`, in half of the seeds. */
export function majorityStrategy(run: RunParts, options: NemesisOptions): BackgroundStrategy {
  const nemesis = run.injector.createNemesis(run.primary.name, 'majority');
  const { random } = nemesis;
  const allowed = (Object.keys(familyByState) as MinorityState[]).filter(
    (state) => options.faults?.includes(familyByState[state]) ?? true,
  );
  const isPlanned = planOf(nemesis.internals.seedNumber).checksMajority === true;
  // A built-in scenario is checked only on request.
  const isImplied = run.request.scenario.rejectsVacuousPass === true;
  // A group of programs may publish its roles later.
  const mayBeImplied = (group: ServiceGroup): boolean =>
    isImplied && (group.service.hasFailover !== true || impliesFailover(run, group));
  const candidates = candidateGroups(run).filter((group) => mayBeImplied(group) || isDeclared(run, group));
  return {
    name: 'majority',
    isDrawn: candidates.length > 0 && allowed.length > 0 && isPlanned,
    *run() {
      const { generic } = targetsOf(nemesis, options);
      const targeted = candidates.filter(({ members }) => members.every((each) => generic.includes(each)));
      for (const group of candidates.filter((each) => isDeclared(run, each) && !targeted.includes(each)))
        run.world.warn(
          msg('majority/exempt', 'The failover of `{group}` was not checked, because a member is `exempt`.', {
            group: group.name,
          }),
          { kind: 'unchecked' },
        );
      const findGroups = (): ServiceGroup[] =>
        targeted.filter((group) => isDeclared(run, group) || impliesFailover(run, group));
      yield* nemesis.sleep(quietStartMs);
      while (findGroups().length === 0) yield* nemesis.sleep(pollMs);
      const group = random.pick(findGroups());
      // A deaf leader keeps the Raft of the paper from electing another, so publishing roles does not imply
      // that a group survives one. Over TCP it is no separate case: a sender without acknowledgements stops.
      const mayBeDeaf = isDeclared(run, group) && !nemesis.usesTcp;
      nemesis.checkMajority(group.name, random.pick(allowed.filter((each) => mayBeDeaf || each !== 'deaf')));
    },
  };
}

/** Notes the groups whose failover no seed checks. Call it at the end of the run. */
export function noteUncheckedFailover(run: RunParts): void {
  const { world, injector, request } = run;
  const { scenario } = request;
  if (scenario.rejectsVacuousPass !== true || !injectsFaults(scenario) || world.violations.length > 0) return;
  const isScripted = typeof scenario.nemesis === 'function';
  for (const each of candidateGroups(run)) {
    const { name: group } = each;
    if (injector.record.some((entry) => entry.kind === 'checkMajority' && entry.group === group)) continue;
    const key = /^[a-z_]\w*$/i.test(group) ? group : `'${group}'`;
    if (isScripted && isDeclared(run, each) && !run.hasSingleFault)
      world.warn(
        msg(
          'majority/scripted',
          "The failover of `{group}` was not checked, because the nemesis is a script. Call `nemesis.checkMajority('{group}')` in it.",
          { group },
        ),
        { kind: 'unchecked' },
      );
    else if (
      !isScripted &&
      !isDeclared(run, each) &&
      !publishesRoles(run, each) &&
      each.service.hasFailover !== true
    )
      world.warn(
        msg(
          'majority/undeclared',
          'The failover of `{group}` was not checked. If a majority of it must serve alone, set `{setting}`, and otherwise `false`.',
          { group, setting: `failover: { ${key}: true }` },
        ),
        { kind: 'unchecked' },
      );
  }
}
