/**
 * Shows a run as one `<detcd-run>`: if the address has `embed`, or in a frame that is too low for its page.
 */
import { isTestRun } from '../../sim/trace/summary/suite.ts';
import { h } from '../drawing/dom.ts';
import { hasStage } from '../drawing/stage_position.ts';
import { defineRunElement, RunElement } from '../element/run_element.ts';
import { pageAddress } from '../model/address.ts';
import { type FigureView, figureViews, timeAttribute } from '../model/figure_values.ts';
import type { RunModel } from '../model/run_model.ts';
import { linkParams } from '../model/run_source.ts';
import { replayViews } from '../model/simulate_views.ts';
import { t } from '../model/text.ts';
import { isReportLink, linkedWindow } from './link.ts';

/** Returns the view that the address names. `embed` without a view is the stage. */
function viewOf(model: RunModel, address: URL): FigureView {
  const params = linkParams(address);
  const isSwitch = ['', 'on'].includes(params.get('embed') ?? 'absent');
  const named = isSwitch ? undefined : pageAddress.values.oneOf('embed', figureViews);
  if (named !== undefined) return named;
  if (isSwitch || params.has('stage')) return hasStage(model) ? 'stage' : 'timeline';
  return isReportLink(address) && model.info.explanation !== undefined && !isTestRun(model.info)
    ? 'steps'
    : 'timeline';
}

export function embeddedPage(model: RunModel): HTMLElement {
  const address = new URL(location.href);
  const [view, { values }] = [viewOf(model, address), pageAddress];
  const period = linkedWindow(values, model.durationNs);
  const event = values.whole('sel', 0, model.trace.length - 1);
  const atNs = values.timeNs('t', model.durationNs) ?? model.trace.timesNs[event ?? -1];
  defineRunElement();
  const figure = new RunElement(
    view === 'stage' && model.views === undefined
      ? replayViews(model).then((views) => (views === null ? model : { ...model, views }))
      : Promise.resolve(model),
  );
  figure.view = view;
  // The address has the timeline's period even while the stage is shown. The stage plays to the run's end.
  if (view === 'timeline' && period !== null)
    [figure.from, figure.to] = [timeAttribute(period.startNs), timeAttribute(period.endNs)];
  const opensAtNs = atNs ?? (view === 'stage' ? period?.startNs : undefined);
  if (opensAtNs !== undefined) figure.time = timeAttribute(opensAtNs);
  if (view === 'stage' && atNs === undefined && !matchMedia('(prefers-reduced-motion: reduce)').matches)
    figure.addEventListener('load', () => figure.play());
  const name = h('h1', {}, model.info.explanation?.test ?? model.info.scenario);
  const heading = linkParams(address).has('embed')
    ? h('header', { class: 'unseen' }, name)
    : h('header', {}, name, h('a', { href: address.href, target: '_blank' }, t`Open in a new tab`));
  return h('main', { class: 'embedded-run' }, heading, figure);
}
