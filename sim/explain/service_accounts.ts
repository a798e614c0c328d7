/**
 * Turns the accounts with which services explain their own violations into actions. An account lists the
 * steps that led to the violation, the client operations involved, the failpoints that fired, and figures.
 * A flaw is a step that breaks the service's protocol.
 */
import type { ServiceAccount, ServiceStep } from '../run/scenario/service.ts';
import type { Violation } from '../trace/violation.ts';
import { type Action, type Capture, lastEventAt, momentOf } from './action.ts';
import { consensusAccounts } from './consensus.ts';
import { tracedMessages } from './messages.ts';
import type { RunActions } from './run_actions.ts';

/** The combined accounts of the services that own a violation. */
export interface ServiceAccounts extends Pick<ServiceAccount, 'firings' | 'figures'> {
  /** The services' steps, and the operations that they name. */
  readonly steps: readonly Action[];
  /** Those of `steps` that break a service's protocol. */
  readonly flaws: readonly Action[];
  /** The names of those services. They are shown machine by machine. */
  readonly owners: readonly string[];
}

/** Merges the accounts of the violation that the services and the consensus groups give. */
export function serviceAccountsOf({ capture, all }: RunActions, violation: Violation): ServiceAccounts {
  const ofServices = capture.services.flatMap(({ name, instance }) => {
    const account = instance.explain?.(violation) ?? null;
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
  return {
    steps: [...serviceActions, ...clientActions],
    flaws: serviceActions.filter(({ order }) => flawOrders.includes(order)),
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
