/** The element's stage: the machines at one moment, below a headline. */
import { h, svg } from '../drawing/dom.ts';
import { Ring } from '../drawing/ring.ts';
import { hasStage } from '../drawing/stage_position.ts';
import { palettes } from '../drawing/theme.ts';
import { t } from '../model/text.ts';
import { newsAt } from '../panels/stage_news.ts';
import { advancePlayback } from '../panels/stage_pace.ts';
import { targetOfMove } from '../panels/stage_steps.ts';
import type { View, ViewHost } from './view.ts';

export function stageView({ model, period: given, theme, seek }: ViewHost): View {
  if (!hasStage(model)) throw new Error(t`This run has no machines to show.`);
  const period = given ?? { startNs: 0, endNs: model.durationNs };
  const news = h('p', { class: 'figure-headline ring-news', role: 'status' });
  const picture = svg('svg', { role: 'group', 'aria-label': t`The machines and their messages` });
  let shownNs = period.startNs;
  const draw = (): void => {
    const headline = newsAt(model, shownNs, null);
    if (news.textContent !== headline) news.title = news.textContent = headline;
    const view = { palette: palettes[theme.name], plain: null, isFixed: true };
    new Ring(picture as SVGSVGElement, model, shownNs, view).draw();
  };
  theme.onChange(draw);
  const element = h(
    'section',
    { class: 'stage-view', tabindex: 0, 'aria-label': t`The stage` },
    news,
    picture,
  );
  new ResizeObserver(draw).observe(element);
  return {
    element,
    period,
    show(atNs) {
      shownNs = atNs ?? period.startNs;
      draw();
    },
    after: (atNs, elapsedMs) => advancePlayback(model, atNs, elapsedMs),
    onKey({ key, shiftKey }, atNs) {
      if (key !== 'ArrowRight' && key !== 'ArrowLeft') return false;
      const direction = key === 'ArrowRight' ? 1 : -1;
      seek(
        targetOfMove(model, atNs, { kind: 'step', to: shiftKey ? 'message' : 'event', direction }) ?? atNs,
      );
      return true;
    },
  };
}
