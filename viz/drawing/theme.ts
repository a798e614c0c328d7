/**
 * Canvas colours. The group and fault colours are colour-blind safe: they maximize the smallest
 * CIEDE2000 distance under normal, protan, deutan and tritan vision. Their contrast with the background is at
 * least 3:1, and 4.5:1 for text.
 */
import { readStored, writeStored } from '../model/storage.ts';
export interface Palette {
  readonly name: ThemeName;
  readonly background: string;
  readonly stripe: string;
  readonly line: string;
  readonly ink: string;
  readonly muted: string;
  readonly faint: string;
  /** The colour of each message group, in the order append, vote, snapshot, read, client, heartbeat. */
  readonly groups: readonly string[];
  /** Amber, for an injected fault, as in the report. `causeText` has enough contrast for text. */
  readonly cause: string;
  readonly causeText: string;
  /** Light blue, for a machine that is partitioned. */
  readonly partition: string;
  /** Red, for harm such as a lost message or a violation. `faultText` has enough contrast for text. */
  readonly fault: string;
  readonly faultText: string;
  readonly good: string;
  readonly leader: string;
  readonly disk: string;
}

export type ThemeName = 'light' | 'dark';

export const palettes: Readonly<Record<ThemeName, Palette>> = {
  light: {
    name: 'light',
    background: '#ffffff',
    stripe: '#f7f8fb',
    line: '#e2e6ee',
    ink: '#161c28',
    muted: '#566072',
    faint: '#8d97a8',
    groups: ['#403cc1', '#d38200', '#9e80fd', '#47877a', '#471d33', '#8d97a8'],
    cause: '#c27400',
    causeText: '#7a4700',
    partition: '#0b8fc9',
    fault: '#971400',
    faultText: '#971400',
    good: '#0b6b3a',
    leader: '#403cc1',
    disk: '#47505f',
  },
  dark: {
    name: 'dark',
    background: '#0f141b',
    stripe: '#131a23',
    line: '#232d3b',
    ink: '#e9eef6',
    muted: '#9aa7ba',
    faint: '#66748a',
    groups: ['#487bfc', '#efc900', '#e0cdfe', '#c0f3d0', '#865871', '#66748a'],
    cause: '#d9a300',
    causeText: '#f5cf5b',
    partition: '#4cc3f0',
    fault: '#c42003',
    faultText: '#ff7d63',
    good: '#5fd08f',
    leader: '#7aa0ff',
    disk: '#aab6c8',
  },
};

export function groupColor(palette: Palette, group: number): string {
  return palette.groups[group] as string;
}

export type Rgb = readonly [number, number, number];

export function rgbOf(color: string): Rgb {
  const value = Number.parseInt(color.slice(1), 16);
  return [(value >> 16) & 255, (value >> 8) & 255, value & 255];
}

export function alpha(color: string, opacity: number): string {
  const [red, green, blue] = rgbOf(color);
  return `rgba(${red},${green},${blue},${opacity})`;
}

/** Relative luminance as WCAG defines it. */
export function luminance(color: string): number {
  const [red, green, blue] = rgbOf(color).map((channel) => {
    const share = channel / 255;
    return share <= 0.04045 ? share / 12.92 : ((share + 0.055) / 1.055) ** 2.4;
  }) as [number, number, number];
  return 0.2126 * red + 0.7152 * green + 0.0722 * blue;
}

/** Returns black or white, whichever is more legible on `color`. */
export function inkOn(color: string): string {
  return luminance(color) > 0.22 ? '#10151d' : '#ffffff';
}

const storageKey = 'detcd-theme';

function stored(): ThemeName | null {
  const value = readStored(storageKey);
  return value === 'light' || value === 'dark' ? value : null;
}

/** The viewer's theme: from the URL, else the user's last choice, else the system setting. */
export class Theme {
  name: ThemeName;
  private listeners: (() => void)[] = [];

  constructor(wanted: string | null) {
    const system: ThemeName = matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light';
    this.name = wanted === 'light' || wanted === 'dark' ? wanted : (stored() ?? system);
    this.apply();
    // Switch to the light theme while the page is printed.
    let onScreen = this.name;
    addEventListener('beforeprint', () => {
      onScreen = this.name;
      this.change('light');
    });
    addEventListener('afterprint', () => this.change(onScreen));
  }

  toggle(): void {
    this.change(this.name === 'light' ? 'dark' : 'light');
    writeStored(storageKey, this.name);
  }

  /** Adds a listener, which stays until `clearListeners` is called. */
  onChange(listener: () => void): void {
    this.listeners.push(listener);
  }

  /** Removes all listeners. Call this when closing a run, or the listeners would keep the run in memory. */
  clearListeners(): void {
    this.listeners = [];
  }

  /** Switches the theme without storing it. */
  change(name: ThemeName): void {
    this.name = name;
    this.apply();
    for (const listener of this.listeners) listener();
  }

  private apply(): void {
    document.documentElement.dataset['theme'] = this.name;
  }
}
