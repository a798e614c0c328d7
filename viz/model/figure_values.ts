/** The values of the attributes of `<detcd-run>`, which the element reads and the viewer writes. */
import { parseGoDuration } from '../../core/base/duration.ts';

export const figureViews = ['timeline', 'stage', 'steps'] as const;
export type FigureView = (typeof figureViews)[number];

/** Parses a time such as `2.5s`. `end` is Infinity. Returns undefined for anything else. */
export function parseTimeNs(text: string): number | undefined {
  const { ns = -1 } = text === 'end' ? { ns: Infinity } : parseGoDuration(text.replace(/(?<=\d) /, ''));
  return ns >= 0 ? ns : undefined;
}

/** Formats a time for an attribute, without losing a digit. */
export function timeAttribute(atNs: number): string {
  return `${(atNs / 1e9).toFixed(9).replace(/\.?0+$/, '')}s`;
}
