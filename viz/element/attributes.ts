/** Reads the attributes of `<detcd-run>`. An invalid one throws an Error that quotes it. */
import type { TimeWindow } from '../drawing/frame.ts';
import type { ThemeName } from '../drawing/theme.ts';
import { type AddressValues, runValues } from '../model/address_values.ts';
import { type FigureView, figureViews, parseTimeNs, timeAttribute } from '../model/figure_values.ts';
import { t } from '../model/text.ts';

export const attributeNames = ['src', 'view', 'from', 'to', 'time', 'theme'] as const;

function valuesOf(element: Element): AddressValues {
  const given = attributeNames.map((name) => [name, element.getAttribute(name) ?? '']);
  return runValues(new URLSearchParams(given.filter(([, value]) => value !== '')));
}

export function readTheme(element: Element): ThemeName | undefined {
  return valuesOf(element).oneOf<ThemeName>('theme', ['light', 'dark']);
}

/** Reads the attributes that choose the view, and checks the times against a run of `durationNs`. */
export function readView(
  element: Element,
  durationNs: number,
): { readonly view: FigureView; readonly period: TimeWindow | null } {
  const values = valuesOf(element);
  const [fromNs, toNs, atNs] = ['from', 'to', 'time'].map((name) =>
    values.parsed(name, parseTimeNs, t`expected a time with a unit, such as ${'2.5s'} or ${'800ms'}`),
  );
  // A period may extend beyond the run. It then shows the run up to its end.
  const period = { startNs: fromNs ?? 0, endNs: Math.min(toNs ?? Infinity, durationNs) };
  const tooLate = t`the run ends at ${timeAttribute(durationNs)}`;
  if (period.startNs >= durationNs) values.refuse('from', tooLate);
  if (period.endNs <= period.startNs)
    values.refuse('to', t`expected a time after ${timeAttribute(period.startNs)}`);
  if (atNs !== undefined && atNs !== Infinity && atNs > durationNs) values.refuse('time', tooLate);
  return {
    view: values.oneOf('view', figureViews) ?? 'timeline',
    period: fromNs === undefined && toNs === undefined ? null : period,
  };
}
