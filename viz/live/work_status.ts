/** Shows the progress and the errors of the tasks that change a run. */
import { h } from '../drawing/dom.ts';
import { reasonOf, t } from '../model/text.ts';

/** A dialog that shows status messages while it is open. */
interface StatusDialog {
  readonly element: HTMLDialogElement;
  showStatus(message: string): void;
}

/**
 * Shows the progress and errors of slow tasks: in the forks dialog if it is open, otherwise above the
 * timeline.
 */
export class WorkStatus {
  private readonly errorElement = h('p', { class: 'work-error', role: 'alert', hidden: true });
  private readonly progressElement = h('p', { role: 'status' });
  private readonly stopper = h('button', { type: 'button', class: 'plain', hidden: true }, t`Stop`);
  private readonly doing = h(
    'div',
    { class: 'work-doing', hidden: true },
    this.progressElement,
    this.stopper,
  );
  readonly elements = [this.errorElement, this.doing];
  private readonly otherPlace: () => StatusDialog | null;
  private busy = false;

  /**
   * `otherPlace` returns a dialog, or null if it has not been created yet. While that dialog is open,
   * messages appear there instead of above the timeline.
   */
  constructor(otherPlace: () => StatusDialog | null) {
    this.otherPlace = otherPlace;
  }

  private get other(): StatusDialog | null {
    const other = this.otherPlace();
    return other?.element.open === true ? other : null;
  }

  /**
   * Runs `work` and shows its progress. If a task is already running, asks the user to wait instead. If
   * `stop` is given, the user gets a Stop button, which cancels the task without an error message.
   */
  attempt(doing: string, work: () => Promise<void>, stop?: AbortController): void {
    if (this.busy) {
      this.showProgress(t`Wait: the previous action is still running.`);
      return;
    }
    this.busy = true;
    this.showError('');
    this.stopper.hidden = stop === undefined;
    this.stopper.onclick = () => stop?.abort(new Error(''));
    this.showProgress(`${doing} \u2026`);
    work()
      .then(() => '')
      .catch(reasonOf)
      .then((reason) => {
        this.busy = false;
        this.stopper.hidden = true;
        const { other } = this;
        this.showProgress(other === null ? '' : reason);
        if (other === null) this.showError(reason);
      })
      .catch(() => undefined);
  }

  showProgress(message: string): void {
    const { other, progressElement, doing } = this;
    other?.showStatus(message);
    progressElement.textContent = other === null ? message : '';
    doing.hidden = progressElement.textContent === '';
  }

  showError(message: string): void {
    this.errorElement.textContent = message;
    this.errorElement.hidden = message === '';
    this.errorElement.classList.remove('is-note');
  }

  /** Adds a note to the message that is shown, if any. */
  addNote(message: string): void {
    const { hidden, textContent } = this.errorElement;
    if (hidden) this.showNote(message);
    else
      this.errorElement.textContent = `${textContent}${/[.\u3002]$/.test(textContent) ? '' : '.'} ${message}`;
  }

  /** Shows a message that is no error, in the place of one. */
  showNote(message: string): void {
    this.showError(message);
    this.errorElement.classList.add('is-note');
  }
}
