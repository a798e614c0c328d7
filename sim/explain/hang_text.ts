/**
 * Renders each fact about a hang as a finding: a sentence (`label`), a line of code (`source`), and the
 * `actions` that the diagram shows for it, the most important first. An undefined action is skipped. A task
 * is a pending `await` or a blocked goroutine. Its `since` is the start of its wait, if that is known, and
 * `inside` is the line in a library to which its own line has led.
 * The snapshot is the state of all processes when the hang was detected.
 */
import { nsPerMs } from '../../core/limits.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import { formatShortDuration } from '../faults/fault.ts';
import { formatShortTime } from '../faults/schedule.ts';
import type { BlockedTask } from '../run/world/snapshot.ts';
import { abridge, type Action, outcomeOf } from './action.ts';
import { labelOf, quote } from './action_text.ts';
import { type HangState, waitStartNs } from './blockers.ts';
import { type Connection, type Death, openingOf } from './connections.ts';
import { type DraftFinding, placeOf, placeSuffix, quoteWithPlace } from './diagnosis.ts';
import type { ConnectionFact, FactOf, HangFact, ProcessFact, Timer } from './hang_facts.ts';
import { describeError } from './first_error.ts';
import { lastOfEach } from './lists.ts';

const outcomeLengthMax = 48;
/** With more distinct timers than this, only `timerExamples` are named. */
const timersListedMax = 3;
const timerExamples = 2;

/** Returns the finding that states a fact. */
export function describeHangFact(fact: HangFact, hang: HangState): DraftFinding {
  if ('connection' in fact) return describeConnectionFact(fact, hang);
  if ('lane' in fact) return describeProcessFact(fact, hang);
  // Only a deadlock is about neither one connection nor one process.
  const label = msg(
    'hang/deadlock',
    'Deadlock in {machines}: each of the following waits for the next, and the last for the first.',
    { machines: fact.lanes.map((lane) => hang.run.nameOf(lane)) },
  );
  return { label };
}

const withFullStop = (text: StructuredMessage): StructuredMessage =>
  msg('hang/sentence', '{text}.', { text });

// --- Processes

/** Returns the finding for a fact about one process. Its `lane` is the number of its machine. */
function describeProcessFact(fact: ProcessFact, hang: HangState): DraftFinding {
  const machine = hang.run.nameOf(fact.lane);
  switch (fact.kind) {
    case 'pendingCall':
      return describePendingCall(fact, machine, hang.run.nameOf(fact.call.to));
    case 'poolWait':
      return describePoolWait(fact, machine);
    case 'holder':
      return describeHolder(fact, machine);
    case 'ended':
    case 'idleExit':
      return describeEnd(fact, machine);
    case 'ignoredRequests':
      return describeIgnoredRequests(fact, machine, hang.run.nameOf(fact.first.to));
    case 'stuckTask':
      return describeStuckTask(fact, machine, hang);
    case 'timers':
      return { label: withFullStop(describeTimers(fact.timers, machine)) };
    case 'loop':
      return describeLoop(fact, machine);
    case 'idleHolder':
      return {
        label: msg(
          'hang/idle-holder',
          '{machine} has sent nothing on that connection since, and has not closed it.',
          { machine },
        ),
      };
    case 'error':
      return describeError(hang.run, fact.first, fact.count);
    case 'lastLock':
      return describeLastLock(fact);
  }
}

/** States where the mutex of the previous sentence was locked, and where that goroutine is now. */
function describeLastLock({ source, waitsAt, hasEnded }: FactOf<'lastLock'>): DraftFinding {
  const waits =
    waitsAt && msg('hang/locker-waits', ' Its goroutine waits at {place}.', { place: placeOf(waitsAt) });
  const now = hasEnded ? msg('hang/locker-ended', ' Its goroutine has ended.') : (waits ?? '');
  const fields = { place: placeOf(source), now };
  return {
    source,
    label: msg('hang/last-lock', 'The last Lock that acquired the mutex came from {place}.{now}', fields),
  };
}

/** States how far a request without a response has got: it is unread, read, or waits for a database lock. */
function describePendingCall(
  { call, wait }: FactOf<'pendingCall'>,
  machine: string,
  peer: string,
): DraftFinding {
  const fields = { machine, call: quoteWithPlace(call), peer, time: formatShortTime(call.atNs) };
  if (wait !== undefined) {
    const label = msg(
      'hang/lock',
      "{machine}'s {call} has waited since {time} for a lock in {peer}: {lock}.",
      { ...fields, lock: wait.lockWait.lock.name },
    );
    return { label, source: call.source, actions: [call, wait] };
  }
  const label =
    call.request.arrival === undefined
      ? msg('hang/unread', '{machine} sent {call} at {time}, and {peer} has not read it.', fields)
      : msg(
          'hang/unanswered',
          '{machine} sent {call} at {time}. {peer} has read it, but no response has arrived.',
          fields,
        );
  return { label, source: call.source, actions: [call] };
}

/** States where a process waits for a connection from its pool. */
function describePoolWait({ task, openCount }: FactOf<'poolWait'>, machine: string): DraftFinding {
  const { source } = task;
  // The pool is identified by its library's line, or by the caller's if that is unknown.
  const lineInPool = task.inside ?? source;
  const time = formatShortTime(waitStartNs(task));
  const label = msg(
    'hang/pool',
    '{machine} has waited at {place} since {time} for a connection from its pool ({pool}). Its pools have {count} open.',
    { machine, place: placeOf(source), pool: placeOf(lineInPool), time, count: openCount },
  );
  return { label, source };
}

/** States which SQL session holds the lock, or the pooled connection, of the previous sentence. */
function describeHolder(fact: FactOf<'holder'>, machine: string): DraftFinding {
  const { last, earlier } = fact;
  const holder = fact.isInTransaction
    ? msg('hang/transaction', 'an open transaction')
    : msg('hang/session', 'a session');
  const fields = { machine, statement: quoteWithPlace(last), time: formatShortTime(last.atNs), holder };
  const label =
    fact.holds === 'pooledConnection'
      ? msg(
          'hang/pool-holder',
          'One is taken by {holder} of {machine}, whose last completed statement was {statement} at {time}.',
          fields,
        )
      : msg(
          'hang/holder',
          'The lock is held by {holder} of {machine}, whose last completed statement was {statement} at {time}.',
          fields,
        );
  return { label, source: last.source, actions: [last, ...earlier] };
}

/**
 * States when and how a process has ended. In an `idleExit`, Node ran out of work, possibly while the line
 * `awaited` was still waiting.
 */
function describeEnd(fact: FactOf<'ended' | 'idleExit'>, machine: string): DraftFinding {
  const time = formatShortTime(fact.end.atNs);
  const actions = [fact.end, fact.before];
  if (fact.kind === 'ended') {
    const fields = { machine, what: labelOf(fact.end), time };
    return {
      label: msg('hang/not-running', '{machine} is not running. At {time} it {what}.', fields),
      actions,
    };
  }
  const place = fact.awaited && placeOf(fact.awaited);
  const pending = place ? msg('hang/still-awaited', ', while it still waited at {place}', { place }) : '';
  const label = msg(
    'hang/idle-exit',
    '{machine} exited at {time} because no timer or socket kept its event loop alive{pending}.',
    { machine, time, pending },
  );
  return { label, source: fact.awaited, actions };
}

/** States that a peer reads a machine's requests, but no longer responds. */
function describeIgnoredRequests(
  fact: FactOf<'ignoredRequests'>,
  machine: string,
  peer: string,
): DraftFinding {
  const { first, count, lastAnswered } = fact;
  const label = msg(
    'hang/ignored',
    '{peer} has read {count} requests of {machine} without responding. The first was {call} at {time}.',
    { machine, peer, count, call: quote(first), time: formatShortTime(first.atNs) },
  );
  return { label, actions: [first, lastAnswered] };
}

/** States at which line a process waits, for what, and since when if that is known. */
function describeStuckTask(fact: FactOf<'stuckTask'>, machine: string, hang: HangState): DraftFinding {
  const { source, since, count } = fact.task;
  const what = describeAwaited(fact.task);
  const others =
    count > 1 ? msg('hang/other-waits', ' {count} waits are pending at that line.', { count }) : '';
  const fields = { machine, place: placeOf(source), what, others };
  if (since === undefined)
    return { label: msg('hang/blocked', '{machine} waits at {place} for {what}.{others}', fields), source };
  const duration = formatShortDuration(hang.snapshot.atNs - since.atNs);
  const label = msg(
    'hang/waits',
    '{machine} has waited at {place} for {what} since {time} ({duration}).{others}',
    { ...fields, time: formatShortTime(since.atNs), duration },
  );
  // The action before the wait is only context, so there is no main one.
  return { label, source, actions: [undefined, hang.run.causeOf(since)] };
}

/** Names the thing that a task waits for: `a mutex`, or `a promise in pg/client.js:7`. */
function describeAwaited({ reason, inside }: BlockedTask): StructuredMessage {
  const promise = msg('hang/for-promise', 'a promise');
  const what = {
    promise,
    pool: promise, // The user's code awaits a pool like any other promise.
    lock: msg('hang/for-lock', 'a mutex'),
    send: msg('hang/for-send', 'a receiver on a channel'),
    receive: msg('hang/for-receive', 'a value from a channel'),
    select: msg('hang/for-select', 'a case of a select'),
    group: msg('hang/for-group', 'a WaitGroup or a Cond'),
    network: msg('hang/for-network', 'the network'),
    sleep: msg('hang/for-sleep', 'the end of a sleep'),
  }[reason];
  return inside ? msg('hang/inside', '{what} in {place}', { what, place: placeOf(inside) }) : what;
}

/** Lists a machine's armed timers, or a few examples of many. Those that read the same are named once. */
function describeTimers(timers: readonly Timer[], machine: string): StructuredMessage {
  const count = timers.length;
  if (count === 0) return msg('hang/no-timer', '{machine} has no timeout or other timer armed', { machine });
  // The key has all that a name shows: the duration, the line and, only for a timer that the program keeps
  // restarting (`isPostponed`), the number of its starts.
  const keyOf = ({ durationMs, source, isPostponed, starts }: Timer): string =>
    `${formatShortDuration(durationMs * nsPerMs)}${placeSuffix(source)} ${isPostponed ? starts : ''}`;
  const names = lastOfEach(timers, keyOf).map(describeTimer);
  if (names.length <= timersListedMax)
    return msg('hang/timers', '{machine} has only these timers armed: {timers}', { machine, timers: names });
  const fields = { machine, count, timers: names.slice(0, timerExamples) };
  return msg('hang/many-timers', '{machine} has {count} timers armed, such as {timers}', fields);
}

/**
 * Names a timer by its duration and the line that set it: `5 s (app.js:7)`. One without a line is Node's own.
 * If the program keeps restarting it before it fires (`isPostponed`), the name says how often.
 */
function describeTimer({ durationMs, source, starts, isPostponed }: Timer): StructuredMessage {
  const duration = formatShortDuration(durationMs * nsPerMs);
  const place = source ? placeOf(source) : msg('hang/in-node', "Node's own");
  if (!isPostponed) return msg('hang/timer', '{duration} ({place})', { duration, place });
  const fields = { duration, place, starts };
  return msg(
    'hang/postponed-timer',
    '{duration} ({place}; started at least {starts} times without firing)',
    fields,
  );
}

/** States which action a process keeps repeating, how often, and since when. */
function describeLoop({ first, repetitions }: FactOf<'loop'>, machine: string): DraftFinding {
  const time = formatShortTime(first.atNs);
  const fields = { machine, what: describeRepeated(first), count: repetitions.length, time };
  const label = msg('hang/loop', '{machine} keeps {what}: {count} times since {time}.', fields);
  return { label, source: first.source, actions: [first, repetitions.at(-1)] };
}

/** Describes an action as the phrase that completes "the machine keeps ...". */
function describeRepeated(action: Action): StructuredMessage {
  const call = quoteWithPlace(action);
  if (action.kind === 'log') return msg('hang/logs', 'logging {call}', { call });
  const outcome = abridge(outcomeOf(action), outcomeLengthMax);
  if (outcome === '') return msg('hang/repeats', 'repeating {call}', { call });
  return msg('hang/gets', 'repeating {call} with the outcome "{outcome}"', { call, outcome });
}

// --- Connections

/** Returns the finding for a fact about one end of a connection. `sent` is that end's messages, in order. */
function describeConnectionFact(fact: ConnectionFact, { run }: HangState): DraftFinding {
  const { lane, peer, address, opened, sent } = fact.connection;
  const machine = run.nameOf(lane);
  const connectAction = openingOf(fact.connection);
  switch (fact.kind) {
    case 'unanswered':
      return describeUnanswered(fact, machine);
    case 'silent':
      return describeSilence(fact, machine);
    case 'dead':
      return { label: describeDeath(fact.death, machine, run.nameOf(peer)), fault: fact.death.fault };
    case 'undetected':
      return { label: withFullStop(describeWhyDeathIsUnnoticed(fact, machine)) };
    case 'notReopened':
      return {
        label: describeDisconnection(fact, machine),
        actions: [connectAction, sent.at(-1), fact.nextLog],
      };
    case 'refused': {
      const label = msg(
        'hang/refused',
        "{machine}'s connections to {address} are refused: nothing listens there.",
        { machine, address },
      );
      return { label };
    }
    case 'bufferFull': {
      const label = msg(
        'hang/buffer-full',
        "{machine} cannot write to {address}: the connection's buffers are full of data that the peer has not read.",
        { machine, address },
      );
      return { label, actions: [sent.at(-1)] };
    }
    case 'unfinishedResponse': {
      const label = msg(
        'hang/unfinished',
        '{address} began its response to {call} at {time}, but has not finished it.',
        { address, call: quote(fact.call), time: formatShortTime(fact.response.atNs) },
      );
      return { label, source: fact.response.source, actions: [fact.call] };
    }
    case 'omittedRequest': {
      const label = msg(
        'hang/omitted',
        '{machine} reconnected to {address} at {time}, but has not sent {call} on that connection, as it did on an earlier one.',
        { machine, address, time: formatShortTime(opened.atNs), call: quoteWithPlace(fact.call) },
      );
      return { label, source: fact.call.source, actions: [fact.call, connectAction, sent.at(-1)] };
    }
  }
}

/** States which requests on a dead connection have had no response. */
function describeUnanswered(fact: FactOf<'unanswered'>, machine: string): DraftFinding {
  const { connection, first, later, lastDelivered } = fact;
  const { address } = connection;
  const fields = { machine, address, call: quote(first), time: formatShortTime(first.atNs) };
  const label =
    later.length === 0
      ? msg('hang/request', '{machine} sent {call} to {address} at {time}, and has had no response.', fields)
      : msg(
          'hang/requests',
          '{machine} sent {call} to {address} at {time}, and {count} more on that connection, and has had no response.',
          { ...fields, count: later.length },
        );
  // `lastDelivered`, a message in either direction, shows when the connection last worked.
  return { label, actions: [first, openingOf(connection), lastDelivered, later.at(-1)] };
}

/** States since when a connection that is still open has delivered nothing. */
function describeSilence(
  { connection, sinceNs, lastDelivered }: FactOf<'silent'>,
  machine: string,
): DraftFinding {
  const { address, opened } = connection;
  const fields = { machine, address, place: placeSuffix(opened.source), time: formatShortTime(sinceNs) };
  const label = msg(
    'hang/silent-connection',
    '{machine} still holds a connection with {address}{place}, on which no message has been delivered since {time}.',
    fields,
  );
  return { label, source: opened.source, actions: [lastDelivered, openingOf(connection)] };
}

/** States why nothing can arrive on a machine's connection with a peer. */
function describeDeath({ cause, atNs }: Death, machine: string, peer: string): StructuredMessage {
  const time = formatShortTime(atNs);
  switch (cause) {
    case 'blackhole':
      return msg(
        'hang/blackholed',
        'That connection is dead: it was blackholed at {time}, and nothing has arrived on it since.',
        { time },
      );
    case 'forgotten':
      return msg(
        'hang/forgotten',
        'That connection is dead: a NAT or firewall on its path forgot it at {time}, which {machine} learns only if it sends something.',
        { time, machine },
      );
    case 'peerLostPower':
      return msg(
        'hang/peer-lost-power',
        'That connection is half-open: {peer} lost power at {time} and forgot it, without notifying {machine}.',
        { machine, peer, time },
      );
    case 'peerEnded':
      return msg(
        'hang/peer-gone',
        'That connection is half-open: it ended on {peer} at {time}, and no FIN or reset has reached {machine}.',
        { machine, peer, time },
      );
  }
}

/** States the two ways in which a process could detect a dead connection: TCP's timeouts, and its own. */
function describeWhyDeathIsUnnoticed(
  { connection, timers }: FactOf<'undetected'>,
  machine: string,
): StructuredMessage {
  const first = describeTcpTimeout(connection);
  // Some runtimes cannot list their timers.
  if (timers === undefined) return first;
  return msg('diagnosis/and', '{first}, and {second}', { first, second: describeTimers(timers, machine) });
}

/** States whether the kernel will ever notice that a connection is dead. */
function describeTcpTimeout({ state: { keepAlive, isRetransmitting } }: Connection): StructuredMessage {
  // TCP sends no keep-alive probes while it has unacknowledged data.
  if (isRetransmitting)
    return msg('hang/retransmitting', 'TCP gives up retransmitting only after about 15 minutes');
  if (keepAlive === null) return msg('hang/no-keep-alive', 'The connection has no TCP keep-alive');
  const fields = { seconds: keepAlive.idleSeconds + keepAlive.probes * keepAlive.intervalSeconds };
  return msg('hang/slow-keep-alive', 'TCP keep-alive needs up to {seconds} s of silence to notice', fields);
}

/** States how a connection has ended, and that the process has not connected again. */
function describeDisconnection(fact: FactOf<'notReopened'>, machine: string): StructuredMessage {
  const { address, opened, state } = fact.connection;
  const how =
    state.failure === null
      ? msg('hang/closed', 'was closed')
      : msg('hang/failed', 'failed with {code}', { code: state.failure });
  return msg(
    'hang/no-connection',
    '{machine} has no connection to {address}, and has not tried to connect since {opened}. That connection {how} at {time}.',
    { machine, address, opened: formatShortTime(opened.atNs), how, time: formatShortTime(fact.endedNs) },
  );
}
