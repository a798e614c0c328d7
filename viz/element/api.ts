/**
 * Defines the element `<detcd-run>`, which shows a stored trace in any page. In Node, as during server-side
 * rendering, importing it does nothing.
 *
 * @example
 * import 'detcd/element';
 * const figure = document.createElement('detcd-run');
 * figure.src = 'lost-write.detcd';
 * figure.currentTime = 2.5;
 * document.body.append(figure);
 */

/**
 * The element `<detcd-run>`. Its string properties reflect its attributes, and are '' without one. A time in
 * an attribute has a unit, as in `2.5s` or `800ms`, or is `end`.
 *
 * It fires `load` when it has a new run or view to show, `error` (an ErrorEvent) when it shows a message
 * instead, and `timeupdate` when `currentTime` changes. None of them bubbles.
 */
export interface DetcdRunElement extends HTMLElement {
  /** The URL of a trace in any stored format. */
  src: string;
  /** `timeline` (the default), `stage` or `steps`. */
  view: string;
  /** The start of the period that the timeline or the stage shows. */
  from: string;
  /** The end of that period. */
  to: string;
  /** The moment to open at. Unlike `currentTime`, it does not follow playback. */
  time: string;
  /** `light` or `dark`. By default, the element is dark if the text around it is light. */
  theme: string;
  /**
   * The moment shown, in virtual seconds. It can be set before the trace has loaded, and is limited to the
   * run. Setting it throws TypeError if the value is not a finite number.
   */
  currentTime: number;
  /** The length of the run in virtual seconds, or NaN until it has loaded. */
  readonly duration: number;
  /** Whether playback is stopped. */
  readonly paused: boolean;
  /** Plays the timeline or the stage up to `to`. It does nothing before the trace has loaded. */
  play(): void;
  /** Stops playback. */
  pause(): void;
}

declare global {
  interface HTMLElementTagNameMap {
    'detcd-run': DetcdRunElement;
  }
}
