import { describe, expect, it } from 'vitest';
import {
  boxAround,
  dimmedShares,
  distanceToBox,
  overlaps,
  type Point,
  tint,
} from '../../viz/drawing/ring_canvas.ts';
import { distanceToLine } from '../../viz/drawing/ring_cards.ts';
import { layOut } from '../../viz/drawing/ring_layout.ts';
import { luminance, palettes } from '../../viz/drawing/theme.ts';

const screens = [
  { width: 934, height: 600, radiusMax: 48, card: { height: 44, widths: [220, 195, 168], gap: 70 } },
  { width: 455, height: 570, radiusMax: 48, card: { height: 44, widths: [220, 195, 168], gap: 70 } },
  { width: 374, height: 320, radiusMax: 36, card: { height: 33, widths: [177, 150, 128], gap: 36 } },
];
const clusters = [
  [[1, 2, 3]],
  [[2], [1, 3]],
  [[1, 2, 3, 4, 5]],
  [
    [1, 4],
    [2, 3, 5],
  ],
];

describe.for(screens)('a stage of $width by $height pixels', ({ width, height, ...sizes }) => {
  it.for(clusters.map((groups) => ({ groups })))(
    'gives two clients a clear line to any two of the machines $groups',
    { tags: 'slow' },
    ({ groups }) => {
      const all = groups.flat();
      for (const [one, two] of all.flatMap((a) => all.flatMap((b) => (a <= b ? [[a, b] as const] : [])))) {
        const connections = [
          [11, one],
          [12, two],
        ] as const;
        const sides = groups.map((machines) => ({
          machines,
          clients: connections.flatMap(([client, machine]) => (machines.includes(machine) ? client : [])),
        }));
        const input = { ...sizes, sides, connections, chipHeight: 22, badgeWidth: 130, clientGapMin: 6 };
        const { places, radius, cardWidths, columns } = layOut({ x: 0, y: 0, width, height }, input);
        const at = (id: number): Point => places.get(id) as Point;
        const cardOf = (id: number) => boxAround(at(id), cardWidths.get(id) ?? 0, sizes.card.height);
        const problems = overlaps(cardOf(11), cardOf(12)) ? ['the cards overlap'] : [];
        for (const [client, machine] of connections) {
          const column = columns[groups.findIndex((group) => group.includes(machine))];
          if (column === undefined || distanceToBox(at(client), column) > 0) problems.push('beyond the wall');
          for (const other of all) {
            if (distanceToBox(at(other), cardOf(client)) < radius) problems.push(`on n${other}`);
            if (other !== machine && distanceToLine(at(other), at(client), at(machine)) < radius)
              problems.push(`behind n${other}`);
          }
        }
        expect.soft(problems, `n${one} and n${two}`).toEqual([]);
      }
    },
  );
});

it.for(Object.values(palettes))('dimmed text has a contrast of 4.5:1 in the $name theme', (palette) => {
  const text = luminance(tint(palette, palette.ink, dimmedShares.text)) + 0.05;
  for (const color of [palette.background, palette.faultText, ...palette.groups.slice(0, 2)]) {
    const fill = luminance(tint(palette, color, dimmedShares.fill)) + 0.05;
    expect(Math.max(text / fill, fill / text), color).toBeGreaterThanOrEqual(4.5);
  }
});
