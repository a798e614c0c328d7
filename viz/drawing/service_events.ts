/** Draws what services reported, such as an expired lease, as a labelled diamond at the top of a lane. */
import type { ServiceEvent } from '../../sim/trace/detail.ts';
import { translatedMessage } from '../model/text.ts';
import { font, type Frame, xOf } from './frame.ts';
import { firstFitting, textWidth } from './pen.ts';
import type { Row } from './rows.ts';

const radius = 4;
const centerOf = (row: Row): number => row.y + 9;

function eventsOn({ model, window }: Frame, row: Row): ServiceEvent[] {
  const all = model.info.detail?.serviceEvents ?? [];
  return all.filter(
    ({ lane, atNs }) => lane === row.lane.id && atNs >= window.startNs && atNs <= window.endNs,
  );
}

/** Draws the visible service events. One has a label if that ends before the next event. */
export function drawServiceEvents(frame: Frame): void {
  const { context, palette } = frame;
  const labelFont = font(10.5, 600);
  const measure = (text: string): number => textWidth(context, labelFont, text);
  for (const row of frame.rows.list) {
    const y = centerOf(row);
    eventsOn(frame, row).forEach(({ atNs, label }, at, events) => {
      const x = xOf(frame, atNs);
      const room = xOf(frame, events[at + 1]?.atNs ?? frame.window.endNs) - x - 4 * radius;
      const text = firstFitting(context, labelFont, room, [translatedMessage(label)]);
      frame.drawn.add('serviceEvent');
      context.fillStyle = palette.background;
      if (text !== '') context.fillRect(x, y - 7, measure(text) + 3 * radius, 14);
      Object.assign(context, {
        font: labelFont,
        fillStyle: palette.ink,
        textAlign: 'left',
        textBaseline: 'middle',
      });
      context.fillText(text, x + 2 * radius, y + 0.5);
      context.beginPath();
      context.moveTo(x, y - radius);
      context.lineTo(x + radius, y);
      context.lineTo(x, y + radius);
      context.lineTo(x - radius, y);
      context.fill();
    });
  }
}

/** Returns the service event whose diamond is at a position, if any. */
export function serviceEventNear(frame: Frame, row: Row, x: number, y: number): ServiceEvent | undefined {
  if (Math.abs(y - centerOf(row)) > 2 * radius) return undefined;
  return eventsOn(frame, row).find(({ atNs }) => Math.abs(xOf(frame, atNs) - x) <= 2 * radius);
}
