import { describe, expect, it } from 'vitest';
import { isThorough, runs } from '../../support/runs.ts';
import { cutFile, flipBits, createSavedDirectory, noDamage, someBits } from './damage.ts';

const saved = createSavedDirectory();
const { log, snapshot, database } = saved.files;

function bytesOf(path: string): number {
  return saved.disk.sizeBytes(path);
}

function everyBit(path: string): number[] {
  return Array.from({ length: bytesOf(path) * 8 }, (_, bit) => bit);
}

function everySize(path: string, step: number): number[] {
  return Array.from({ length: Math.ceil(bytesOf(path) / step) }, (_, i) => i * step);
}

describe('after one flipped bit, a member either starts correctly or fails and names the file', () => {
  it('in the log', () => {
    const seen = noDamage();
    const bits = isThorough ? everyBit(log) : someBits(bytesOf(log), 5);
    expect(flipBits(saved, log, bits, seen)).toEqual([]);
    expect(seen.refused).toBeGreaterThan(300);
  });

  it('in the snapshot: it recovers from the complete log instead', () => {
    const seen = noDamage();
    expect(flipBits(saved, snapshot, someBits(bytesOf(snapshot), runs(160, 1)), seen)).toEqual([]);
    expect(seen.refused).toBe(0);
  });

  it('in the database', () => {
    const seen = noDamage();
    expect(flipBits(saved, database, someBits(bytesOf(database), runs(151, 1)), seen)).toEqual([]);
    expect(seen.refused).toBeGreaterThan(50);
    // Flipped bits in free pages and in the older meta page are harmless.
    expect(seen.harmless).toBeGreaterThan(50);
  });
});

describe('after a file is truncated, a member either fails to start or treats the lost end as unsynced', () => {
  it('in the log', () => {
    const seen = noDamage();
    expect(cutFile(saved, log, everySize(log, runs(11, 1)), seen)).toEqual([]);
    expect(seen.refused).toBeGreaterThan(100);
  });

  it('in the snapshot and in the database', () => {
    const seen = noDamage();
    expect(cutFile(saved, snapshot, everySize(snapshot, runs(501, 7)), seen)).toEqual([]);
    expect(seen).toMatchObject({ refused: 0, shorter: 0 });
    expect(cutFile(saved, database, everySize(database, runs(1001, 29)), seen)).toEqual([]);
    expect(seen.refused).toBeGreaterThan(10);
    expect(seen.shorter).toBe(0);
  });
});
