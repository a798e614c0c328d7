/** Compares the responses that the lab's clients got with the committed log. */
import { msg, type StructuredMessage } from '../../sim/base/message.ts';
import type { Replica } from '../../sim/checkers/consensus/published_state.ts';
import type { Operation } from '../../sim/checkers/history/operation.ts';
import { dataText } from '../../sim/checkers/linearizability/model.ts';
import { createViolation, type Violation } from '../../sim/trace/violation.ts';
import { type Command, describeCommand } from './clients.ts';
import { helpFor, labProperties, type LabProperty } from './properties.ts';
import { about } from '../../sim/trace/subject.ts';

/** One attempt of a client. */
export type Attempt = Operation<Command, unknown>;

/** Returns the id of a request, or undefined for any other command. */
export function idOf(command: unknown): string | undefined {
  const { client, sequence } = Object(command) as Partial<Command>;
  return client === undefined || sequence === undefined ? undefined : `${client}.${sequence}`;
}

/** Returns a violation that an attempt shows. */
export function violationOf(property: LabProperty, message: StructuredMessage, attempt: Attempt): Violation {
  return createViolation(property, message, attempt.returnNs ?? attempt.callNs, {
    details: helpFor(property.rule, property.stage),
    operations: [attempt.id],
  });
}

/** The requests that any member has committed. */
export class CommittedRequests {
  /** The log index of each request, by its id. */
  private readonly indexes = new Map<string, number>();
  private lastIndex = 0;
  /** A member can commit an entry, put it into a snapshot and crash, all before it publishes that. */
  private hasGap = false;

  /** Records the entries that these members have committed since the last call. */
  update(replicas: readonly Replica[]): void {
    for (const { commitIndex, log, role } of replicas)
      while (this.lastIndex < commitIndex) {
        const index = ++this.lastIndex;
        const isKnown = index > log.snapshotIndex || (role === 'leader' && index in log.terms);
        const id = isKnown ? idOf(log.commands[index]) : undefined;
        this.hasGap ||= !isKnown;
        if (id !== undefined) this.indexes.set(id, index);
      }
  }

  /** Returns the first response that contradicts the log. No request may have been sent twice. */
  check(history: readonly Attempt[]): Violation | undefined {
    const { responses } = labProperties;
    for (const attempt of history) {
      const { input, outcome } = attempt;
      const index = this.indexes.get(idOf(input) ?? '');
      const isLost = outcome.status === 'ok' && index === undefined && !this.hasGap;
      const fields = { client: attempt.client ?? input.client, request: describeCommand(input) };
      if (outcome.status === 'ok' && outcome.output !== input.value)
        return violationOf(
          responses,
          msg(
            'lab/wrong-response',
            "{request} of {client} returned {response}, but the response is the key's new value",
            {
              ...fields,
              response: dataText(outcome.output),
            },
          ),
          attempt,
        );
      if (!isLost && (outcome.status !== 'fail' || index === undefined)) continue;
      const message =
        index !== undefined
          ? msg(
              'lab/refused-but-committed',
              '{request} of {client} was refused, but it was committed as entry {index}: if the outcome is still open, do not respond',
              { ...fields, index },
            )
          : this.indexes.size === 0
            ? about('lab:noCommands').msg(
                'lab/no-commands',
                '{request} of {client} got a response, but no committed entry of the published log has a request as its `command`',
                fields,
              )
            : msg(
                'lab/not-committed',
                '{request} of {client} got a response, but it was never committed',
                fields,
              );
      return violationOf(responses, message, attempt);
    }
    return undefined;
  }
}
