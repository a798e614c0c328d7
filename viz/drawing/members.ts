/**
 * Draws each member as a band, with gaps where it is down or paused. Thickness and colour show the role.
 * Unless the frame is an overview, a number shows the term. The data comes from model/members.ts.
 */
import { firstSpanEndingAfter, type GapSpan, Role, type RoleSpan } from '../model/members.ts';
import { describeGap, describeTerm } from '../model/describe_event.ts';
import { hasElections } from '../model/run_model.ts';
import { t } from '../model/text.ts';
import { font, type Frame, stretch, xOf } from './frame.ts';
import type { LegendKey } from './legend_keys.ts';
import { cross, firstFitting, hatch, LabelSlots, roundedRect, textWidth } from './pen.ts';
import { bandHeight, type Row } from './rows.ts';
import { alpha, inkOn } from './theme.ts';

export function drawBands(frame: Frame): void {
  const hasLeaders = hasElections(frame.model);
  for (const row of frame.rows.list) {
    const life = frame.model.lives.get(row.lane.id);
    if (life === undefined) continue;
    const first = firstSpanEndingAfter(life.roles, frame.window.startNs);
    let lastPixel = -Infinity;
    // In an overview, a client's band would hide the outcomes of its operations.
    const spans = frame.detail === 'overview' && row.lane.kind === 'client' ? 0 : life.roles.length;
    for (let i = first; i < spans; i++) {
      const span = life.roles[i] as RoleSpan;
      if (span.startNs > frame.window.endNs) break;
      // Skip a role span that ends in the same pixel as the previous span. Leader spans are always drawn.
      const pixel = Math.floor(xOf(frame, span.endNs));
      if (pixel === lastPixel && span.role !== Role.leader) continue;
      lastPixel = pixel;
      drawSpan(frame, row, span, hasLeaders);
    }
    for (const gap of life.gaps) drawGap(frame, row, gap);
    drawTermLabels(frame, row, life.roles, first);
  }
}

const legendKeys: Readonly<Record<number, LegendKey>> = {
  [Role.leader]: 'leader',
  [Role.candidate]: 'candidate',
  [Role.preCandidate]: 'candidate',
};

function colorOf({ palette }: Frame, { role }: RoleSpan): string {
  if (role === Role.none) return palette.faint;
  return role === Role.leader ? palette.leader : role === Role.follower ? palette.faint : palette.muted;
}

function drawSpan(frame: Frame, row: Row, span: RoleSpan, hasLeaders: boolean): void {
  const seen = stretch(frame, span.startNs, span.endNs);
  if (seen === null) return;
  const { context, palette } = frame;
  const color = colorOf(frame, span);
  // A machine of a group with roles has none only while it starts.
  const isFollower = hasLeaders && (span.role !== Role.none || row.lane.kind === 'member');
  frame.drawn.add(legendKeys[span.role] ?? (isFollower ? 'follower' : 'running'));
  const height = bandHeight(span.role, row);
  const y = row.center - height / 2;
  const width = Math.max(1, seen.width);
  if (span.role === Role.leader) {
    context.fillStyle = color;
    roundedRect(context, seen.x, y, Math.max(2, width), height, 4);
    context.fill();
  } else if (span.role === Role.candidate || span.role === Role.preCandidate) {
    const fine = span.role === Role.preCandidate;
    context.fillStyle = alpha(color, 0.18);
    context.fillRect(seen.x, y, Math.max(2, width), height);
    context.fillStyle = hatch(context, color, fine ? 4 : 7, fine ? 1 : 2.4, frame.pixelRatio);
    context.fillRect(seen.x, y, Math.max(2, width), height);
    context.strokeStyle = color;
    context.lineWidth = 1;
    context.strokeRect(seen.x + 0.5, y + 0.5, Math.max(1, width - 1), height - 1);
  } else {
    context.fillStyle = alpha(color, palette.name === 'light' ? 0.36 : 0.62);
    context.fillRect(seen.x, y, width, height);
  }
  if (frame.detail === 'overview') return;
  // Draw an edge at each change of role or term, because the colour does not show the term.
  context.fillStyle = color;
  context.fillRect(seen.x, y, 1.5, height);
}

function drawGap(frame: Frame, row: Row, gap: GapSpan): void {
  const seen = stretch(frame, gap.startNs, gap.endNs);
  if (seen === null) return;
  const { context, palette } = frame;
  const height = Math.min(26, 2 * (row.y + row.height - row.center) - 2);
  const y = row.center - height / 2;
  const width = Math.max(2, seen.width);
  frame.drawn.add(gap.isClean ? 'stopped' : gap.kind);
  if (gap.isClean) {
    context.fillStyle = palette.muted;
    context.fillRect(seen.x, row.center - 7, 2.5, 14);
    drawGapLabel(frame, row, seen, describeGap(frame.model, row.lane.id, gap), palette.muted);
    return;
  }
  if (gap.kind === 'paused') {
    context.fillStyle = alpha(palette.background, 0.55);
    context.fillRect(seen.x, y, width, height);
    context.fillStyle = hatch(context, alpha(palette.muted, 0.7), 5, 1, frame.pixelRatio);
    context.fillRect(seen.x, y, width, height);
    drawGapLabel(frame, row, seen, t`paused`, palette.muted);
    return;
  }
  context.fillStyle = alpha(palette.fault, palette.name === 'light' ? 0.05 : 0.1);
  context.fillRect(seen.x, y, width, height);
  context.fillStyle = hatch(context, alpha(palette.fault, 0.4), 9, 1.2, frame.pixelRatio);
  context.fillRect(seen.x, y, width, height);
  drawGapLabel(frame, row, seen, t`down`, palette.faultText);
  context.strokeStyle = palette.fault;
  context.lineWidth = 2;
  cross(context, Math.max(seen.x, 6), row.center, 4.5);
}

function drawGapLabel(
  frame: Frame,
  row: Row,
  seen: { readonly x: number; readonly width: number },
  label: string,
  color: string,
): void {
  const { context, palette } = frame;
  const start = Math.max(seen.x, 0) + 16;
  const labelFont = font(11, 600);
  const width = textWidth(context, labelFont, label);
  if (Math.min(frame.width, seen.x + seen.width) - start < Math.max(52, width)) return;
  context.font = labelFont;
  context.fillStyle = palette.background;
  roundedRect(context, start - 4, row.center - 8, width + 8, 16, 4);
  context.fill();
  context.fillStyle = color;
  context.textAlign = 'left';
  context.textBaseline = 'middle';
  context.fillText(label, start, row.center + 0.5);
}

/** Writes the term number at each term change, and the label inside a leader's band. */
function drawTermLabels(frame: Frame, row: Row, roles: readonly RoleSpan[], first: number): void {
  const { context, palette } = frame;
  const slots = new LabelSlots();
  const termFont = font(10.5, 700);
  let term = first > 0 ? (roles[first - 1]?.term ?? -1) : -1;
  let drawn = 0;
  for (let i = first; i < roles.length && drawn < 200; i++) {
    const span = roles[i] as RoleSpan;
    if (span.startNs > frame.window.endNs) break;
    const changed = span.term !== term;
    term = span.term;
    if (span.role === Role.leader) drawLeaderLabel(frame, row, span);
    if (frame.detail === 'overview') continue;
    if ((!changed && i > first) || span.term === 0 || span.role === Role.leader) continue;
    const x = Math.max(2, xOf(frame, span.startNs) + 3);
    const text = String(span.term);
    const width = textWidth(context, termFont, text);
    if (!slots.take(x, width)) continue;
    context.font = termFont;
    drawn += 1;
    context.textAlign = 'left';
    context.textBaseline = 'alphabetic';
    const y = row.center - bandHeight(span.role, row) / 2 - 4;
    context.lineWidth = 3;
    context.strokeStyle = palette.background;
    context.strokeText(text, x, y);
    context.fillStyle = palette.muted;
    context.fillText(text, x, y);
  }
}

/** Returns the widest visible stretch of a span in which its machine is not paused. */
function widestUnpaused(frame: Frame, row: Row, span: RoleSpan): ReturnType<typeof stretch> {
  const gaps = frame.model.lives.get(row.lane.id)?.gaps ?? [];
  const inside = gaps.filter(({ startNs, endNs }) => startNs < span.endNs && endNs > span.startNs);
  const stretches = [span.startNs, ...inside.map(({ endNs }) => endNs)].flatMap((startNs, at) => {
    const endNs = inside[at]?.startNs ?? span.endNs;
    return (startNs < endNs ? stretch(frame, startNs, endNs) : null) ?? [];
  });
  return stretches.toSorted((a, b) => b.width - a.width)[0] ?? null;
}

function drawLeaderLabel(frame: Frame, row: Row, span: RoleSpan): void {
  const seen = widestUnpaused(frame, row, span);
  if (seen === null) return;
  const { context } = frame;
  const start = Math.max(0, seen.x) + 8;
  const room = Math.min(frame.width, seen.x + seen.width) - start - 6;
  const labelFont = font(11, 700);
  const term = describeTerm(frame.model, row.lane.id, span.term);
  const long = term === '' ? t`leader` : `${t`leader`} \u00b7 ${term}`;
  const text = firstFitting(context, labelFont, room, [long, term || long, term && String(span.term)]);
  if (text === '') return;
  context.font = labelFont;
  context.fillStyle = inkOn(colorOf(frame, span));
  context.textAlign = 'left';
  context.textBaseline = 'middle';
  context.fillText(text, start, row.center + 0.5);
}
