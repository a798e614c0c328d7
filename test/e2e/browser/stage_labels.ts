import type { Page } from 'playwright-core';

/** The labels on the stage, and the problems that make them hard to read. */
export interface StageLabels {
  /** The text of the picture that the lesson's step is about, or of the only picture. */
  readonly texts: readonly string[];
  /**
   * Labels that overlap, are clipped or are under 11 pixels high, machines that touch, and clients' lines
   * that pass behind a machine.
   */
  readonly problems: readonly string[];
}

/** Measures every label of the stage's visible pictures, as the browser has laid them out. */
export function measureLabels(page: Page): Promise<StageLabels> {
  return page.evaluate(`(async () => {
    await new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)));
    const problems = [];
    const pictures = [...document.querySelectorAll('.ring-pictures svg')].filter((svg) => svg.clientWidth > 0);
    const meet = (a, b) => Math.min(a.right, b.right) - Math.max(a.left, b.left) > 0.5 && Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > 0.5;
    const within = (a, b) => a.left >= b.left - 1 && a.right <= b.right + 1 && a.top >= b.top - 1 && a.bottom <= b.bottom + 1;
    const pairs = (all, visit) => all.forEach((a, at) => all.slice(at + 1).forEach((b) => visit(a, b)));
    const boxesOf = (svg, selector) => [...svg.querySelectorAll(selector)].map((each) => each.getBoundingClientRect());
    for (const svg of pictures) {
      const frame = svg.getBoundingClientRect();
      if (!within(frame, { left: 0, top: 0, right: innerWidth, bottom: innerHeight })) problems.push('the picture leaves the window');
      // A text's box includes the space between lines, so use its font size as its height.
      const labels = [...svg.querySelectorAll('text')].map((text) => {
        const { left, right, top, bottom } = text.getBoundingClientRect();
        const size = text.getAttribute('font-size') * text.getScreenCTM().a;
        const middle = (top + bottom) / 2;
        return { text: text.textContent, size, left, right, top: middle - size / 2, bottom: middle + size / 2 };
      });
      const cards = boxesOf(svg, '.ring-chips rect, .ring-clients rect');
      for (const label of labels) {
        if (label.size < 10.9) problems.push('too small: ' + label.text);
        if (!within(label, frame)) problems.push('clipped: ' + label.text);
        if (cards.some((card) => meet(label, card) && !within(label, card))) problems.push('across a box: ' + label.text);
      }
      pairs(labels, (a, b) => meet(a, b) && problems.push('overlap: ' + a.text + ' / ' + b.text));
      pairs(cards, (a, b) => meet(a, b) && problems.push('two boxes overlap'));
      const discs = [...svg.querySelectorAll('.ring-machines circle')].map((disc) => ['cx', 'cy', 'r'].map((name) => Number(disc.getAttribute(name))));
      pairs(discs, ([x, y, r], [u, v]) => Math.hypot(x - u, y - v) < 2 * r && problems.push('two machines touch'));
      for (const line of svg.querySelectorAll('[data-client]')) {
        const points = Array.from({ length: 41 }, (_, at) => line.getPointAtLength((line.getTotalLength() * at) / 40));
        if (points.some((point) => discs.some(([x, y, r]) => Math.hypot(point.x - x, point.y - y) < r))) problems.push('a line passes behind a machine');
      }
      if (!boxesOf(svg, '.ring-machines circle').every((disc) => within(disc, frame))) problems.push('a machine is clipped');
    }
    const looked = document.querySelector('[data-looking=second]') === null ? pictures[0] : pictures.at(-1);
    return { problems, texts: [...looked.querySelectorAll('text')].map((text) => text.textContent) };
  })()`);
}
