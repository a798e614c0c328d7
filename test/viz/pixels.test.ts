import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Group, PixelLayer, palettes } from './page_model.ts';

type Line = Parameters<PixelLayer['line']>;
const [width, height] = [8, 6];

function pixelsOf(lines: readonly Line[], into = new Uint32Array(width * height)): Uint32Array {
  const layer = new PixelLayer(width, height);
  for (const line of lines) layer.line(...line);
  layer.tone(into, palettes.light);
  return into;
}

/** Renders lines as ASCII art: `#` where one line passes, and `@` where several do. */
function picture(...lines: Line[]): string[] {
  const marks = Array.from(pixelsOf(lines), (pixel) => (pixel === 0 ? '.' : pixel >>> 24 > 128 ? '@' : '#'));
  return marks.join('').match(/.{8}/g) ?? [];
}

describe('the pixel layer', () => {
  it('draws and clips steep, vertical and flat lines, stronger where they cross', () => {
    expect(picture([0, 0, 2, 6, 0], [4.5, 9, 4.5, -9, 0], [-20, 2.5, 20, 2.5, 0], [6, -9, 7, -1, 0])).toEqual(
      ['#...#...', '#...#...', '@###@###', '.#..#...', '.#..#...', '.#..#...'],
    );
  });

  it('gives a pixel the colour of its lines, in which heartbeats count less', () => {
    const corner = (...groups: number[]): number[] => [
      ...new Uint8Array(pixelsOf(groups.map((group) => [0, 0, 0, 3, group])).buffer, 0, 4),
    ];
    expect(corner(Group.append)).toEqual([0x40, 0x3c, 0xc1, 128]);
    expect(corner(Group.append, Group.append, Group.append, Group.append)).toEqual([0x40, 0x3c, 0xc1, 255]);
    expect(corner(Group.heartbeat)[3]).toBeLessThan(64);
    const [red = 0] = corner(Group.vote);
    expect(corner(Group.append, Group.vote)[0]).toBe((0x40 + red) >> 1);
  });

  it("is independent of line order and of the buffer's previous contents", () => {
    const at = fc.integer({ min: -40, max: 120 }).map((eighths) => eighths / 8);
    const line = fc
      .tuple(at, at, at, at, fc.nat(5))
      .map(([x0, y0, x1, y1, group]): Line => [Math.min(x0, x1), y0, Math.max(x0, x1), y1, group]);
    fc.assert(
      fc.property(fc.array(line), (lines) => {
        expect(pixelsOf(lines.toReversed(), new Uint32Array(width * height).fill(7))).toEqual(
          pixelsOf(lines),
        );
      }),
    );
  });
});
