/** Operations in sentences: who did what, when, and what came of it. */
import { requestText, responseText } from '../history/call_words.ts';
import { type EtcdOperation, revisionOf } from '../history/etcd_history.ts';
import { spanText, type TimeText } from '../../../../checkers/linearizability/report.ts';

export class StoreWords {
  readonly time: TimeText;

  constructor(time: TimeText) {
    this.time = time;
  }

  /** `get(x) = "2" by c3` */
  name({ input, outcome, process, client }: EtcdOperation): string {
    const answer = outcome.status === 'ok' ? responseText(input, outcome.output) : '';
    return `${requestText(input)}${answer} by ${client ?? `client ${process}`}`;
  }

  /** `get(x) = "2" by c3, from 300 ms to 310 ms, at revision 7` */
  line(operation: EtcdOperation): string {
    const { outcome, callNs, returnNs } = operation;
    const name = this.name(operation);
    const start = `${name}, from ${this.time(callNs)}`;
    if (outcome.status === 'fail') return `${start}, refused without effect`;
    if (outcome.status === 'unknown')
      return `${start}, outcome unknown: it may have taken effect at any time after that`;
    const revision = revisionOf(outcome.output);
    const answered = returnNs === null ? start : `${name}, ${spanText(this.time, callNs, returnNs)}`;
    return `${answered}${revision === undefined ? '' : `, at revision ${revision}`}`;
  }

  returned({ returnNs }: EtcdOperation): string {
    return returnNs === null ? 'an unknown time' : this.time(returnNs);
  }
}
