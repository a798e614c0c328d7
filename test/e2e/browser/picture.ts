import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import pixelmatch from 'pixelmatch';
import { PNG } from 'pngjs';

/**
 * The fraction of pixels that may differ, excluding antialiased edges, which vary between CPUs. A missing,
 * moved or recoloured mark exceeds it.
 */
const differentMax = 0.002;
/** pixelmatch's default colour threshold per pixel. */
const threshold = 0.1;

/**
 * Compares a screenshot with its baseline, and returns the mismatch or null. DETCD_UPDATE=1 updates the
 * baseline.
 */
export function differs(baseline: string, shot: Buffer): string | null {
  if (process.env['DETCD_UPDATE'] === '1') {
    mkdirSync(dirname(baseline), { recursive: true });
    // Re-encode without the opaque alpha channel, to save space.
    writeFileSync(baseline, PNG.sync.write(PNG.sync.read(shot), { colorType: 2, deflateLevel: 9 }));
    return null;
  }
  if (!existsSync(baseline)) return `${baseline} is missing: run with DETCD_UPDATE=1 to create it`;
  const wanted = PNG.sync.read(readFileSync(baseline));
  const found = PNG.sync.read(shot);
  const { width, height } = wanted;
  if (found.width !== width || found.height !== height)
    return `expected ${width} by ${height} pixels, found ${found.width} by ${found.height}`;
  const marked = new PNG({ width, height });
  const different = pixelmatch(wanted.data, found.data, marked.data, width, height, { threshold });
  if (different <= differentMax * width * height) return null;
  const kept = join(tmpdir(), 'detcd-pictures');
  mkdirSync(kept, { recursive: true });
  const name = baseline.slice(dirname(baseline).length + 1, -'.png'.length);
  writeFileSync(join(kept, `${name}.png`), shot);
  writeFileSync(join(kept, `${name}.different.png`), PNG.sync.write(marked));
  return `${different} of ${width * height} pixels differ: see ${join(kept, name)}*.png; DETCD_UPDATE=1 makes it the baseline`;
}
