/** Formats etcd operations for messages: the request, its result, the client and the times. */
import { requestText, responseText } from '../history/call_format.ts';
import { type EtcdOperation, revisionOf } from '../history/etcd_history.ts';
import { spanText, type TimeText } from '../../../../checkers/linearizability/report.ts';
import { msg, type StructuredMessage } from '../../../../base/message.ts';
import { withSuffix } from '../../../../checkers/history/messages.ts';

export class StoreFormatter {
  readonly time: TimeText;

  constructor(time: TimeText) {
    this.time = time;
  }

  /** Formats an operation with its result and client: `get(x) = "2" by c3`. */
  name(operation: EtcdOperation): StructuredMessage {
    const { input, outcome } = operation;
    const responseSuffix = outcome.status === 'ok' ? responseText(input, outcome.output) : '';
    return msg('history/etcd-operation', '{request}{response} by {client}', {
      request: requestText(input),
      response: responseSuffix,
      client: this.client(operation),
    });
  }

  /** Names an operation's client: `c3`. */
  client({ client, process }: EtcdOperation): StructuredMessage | string {
    return client ?? msg('history/client', 'client {process}', { process });
  }

  /**
   * Formats an operation with its result, client, times and revision: `get(x) = "2" by c3, from 300 ms to 310
   * ms, at revision 7`.
   */
  line(operation: EtcdOperation): StructuredMessage {
    const { outcome, callNs, returnNs } = operation;
    const name = this.name(operation);
    const start = msg('history/operation-start', '{operation}, from {time}', {
      operation: name,
      time: this.time(callNs),
    });
    if (outcome.status === 'fail')
      return msg('history/operation-failed', '{operation}, refused without effect', { operation: start });
    if (outcome.status === 'unknown')
      return msg(
        'history/operation-unknown',
        '{operation}, outcome unknown: it may have taken effect at any time after that',
        { operation: start },
      );
    const revision = revisionOf(outcome.output);
    const withTimes =
      returnNs === null
        ? start
        : msg('history/operation-interval', '{operation}, {interval}', {
            operation: name,
            interval: spanText(this.time, callNs, returnNs),
          });
    return withSuffix(
      withTimes,
      revision === undefined ? '' : msg('history/at-revision', ', at revision {revision}', { revision }),
    );
  }

  returned({ returnNs }: EtcdOperation): StructuredMessage {
    return returnNs === null ? msg('history/unknown-time', 'an unknown time') : this.time(returnNs);
  }
}
