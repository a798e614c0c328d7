/**
 * Turns the accounts with which services explain their own violations into actions. An account lists the
 * steps that led to the violation, the client operations involved, the failpoints that fired, and figures.
 * A flaw is a step that breaks the service's protocol.
 */
import type { ServiceStep } from '../run/scenario/service.ts';
import { type Action, type Capture, lastEventAt, momentOf } from './action.ts';
import { consensusAccounts } from './consensus.ts';
import type { Failure, ServiceAccounts } from './failure.ts';
import { tracedMessages } from './messages.ts';
import { likelyEvidence } from './reads.ts';

/** Merges the accounts of the violation that the services and the consensus groups give. */
export function serviceAccountsOf(
  failure: Pick<Failure, 'run' | 'violation' | 'faultGroups' | 'experiments'>,
): ServiceAccounts {
  const {
    run: { capture, all },
    violation,
  } = failure;
  const cited = all.filter(({ kind, order }) => kind === 'log' && violation.evidence.includes(order));
  const read =
    cited.length > 0
      ? []
      : likelyEvidence(
          failure,
          all.filter(({ atNs }) => atNs <= violation.atNs),
        );
  const lines = [...cited, ...read].filter(({ kind }) => kind === 'log').map(({ order }) => order);
  const ofServices = capture.services.flatMap(({ name, instance }) => {
    const account = instance.explain?.(violation, lines, failure.experiments?.neededLosses ?? []) ?? null;
    return account === null ? [] : [{ name, ...account }];
  });
  const accounts = [...ofServices, ...consensusAccounts(capture.world, violation)];
  const serviceSteps = accounts.flatMap(({ steps }) => steps);
  const sends = serviceSteps.filter(({ isMessage }) => isMessage);
  const localSteps = serviceSteps.filter(({ isMessage }) => !isMessage);
  // `tracedMessages` scans the whole trace, which is wasted without a message to look up.
  const messages = sends.length === 0 ? [] : tracedMessages(capture, sends);
  const serviceActions = [...localSteps.map((step) => localActionOf(capture, step)), ...messages];
  const operationIds = new Set<number | undefined>(accounts.flatMap(({ operations }) => operations));
  const clientActions = all.filter(({ operation }) => operationIds.has(operation));
  // An action keeps its step's `order`, the position in the trace, which therefore identifies the flaws.
  const flawOrders = serviceSteps.filter(({ isFlaw }) => isFlaw).map(({ order }) => order);
  const steps = [...serviceActions, ...clientActions];
  return {
    steps: steps.length === 0 ? [] : [...steps, ...read],
    evidence: [
      ...serviceActions.filter(({ order }) => flawOrders.includes(order)),
      ...(steps.length === 0 ? [] : read),
    ],
    owners: accounts.map(({ name }) => name),
    firings: accounts.flatMap(({ firings }) => firings),
    figures: accounts.flatMap(({ figures }) => figures),
  };
}

/** Converts a service's step on one machine to an action, linked to the last trace event before it. */
function localActionOf({ trace }: Capture, { lane, atNs, order, label }: ServiceStep): Action {
  const event = lastEventAt(order);
  return { kind: 'service', cause: momentOf(trace, event).cause, atNs, order, lane, events: [event], label };
}
