/**
 * The share dialog: a link, a QR code, an iframe and a `<detcd-run>` for the view on screen. Loaded on first
 * use.
 */
import { generate } from 'lean-qr/nano';
import { button, download, h, replaceChildren, svg } from '../drawing/dom.ts';
import type { TimeWindow } from '../drawing/frame.ts';
import { type FigureView, timeAttribute } from '../model/figure_values.ts';
import type { RunModel } from '../model/run_model.ts';
import { reasonOf, t } from '../model/text.ts';
import { fileName, traceBlob } from './export_dialog.ts';
import '../style/share.css';

/** The view on screen. */
export interface SharedView {
  readonly model: RunModel;
  /** Whether the run is still being simulated, and so has no trace yet. */
  readonly isLive: boolean;
  readonly view: FigureView;
  readonly period?: TimeWindow;
  readonly atNs?: number | undefined;
  /** A URL with a fragment that opens the view, or null if there is none. */
  readonly link: string | null;
  /** Renders further lines, which report to `status`. */
  readonly extras?: (status: HTMLElement) => readonly HTMLElement[];
}

/** Opens the share dialog, which removes itself when closed. */
export function openSharing(shared: SharedView, place: Element): void {
  const status = h('p', { class: 'share-status', role: 'status' });
  const dialog = h(
    'dialog',
    { class: 'help share', 'aria-labelledby': 'share-title', onclose: () => dialog.remove() },
    h(
      'div',
      { class: 'head-line' },
      h('h2', { id: 'share-title' }, shared.view === 'stage' ? t`Share this moment` : t`Share this view`),
      button('\u00d7', t`Close`, () => dialog.close(), 'close'),
    ),
    shared.link === null
      ? h('p', {}, t`This run came from a file and cannot be reproduced here, so it has no link.`)
      : links(shared.link, shared.view, status),
    ...(shared.isLive ? [] : figure(shared, status)),
    ...(shared.extras?.(status) ?? []),
    status,
  );
  place.append(dialog);
  dialog.showModal();
}

/** Renders a read-only field with a button that copies it. */
function copyLine(name: string, value: string, status: HTMLElement): HTMLElement {
  const field = value.includes('\n')
    ? h('textarea', { readonly: true, rows: 3 }, value)
    : h('input', { type: 'text', readonly: true, value });
  const copy = async (): Promise<void> => {
    field.select();
    try {
      await navigator.clipboard.writeText(value);
      replaceChildren(status, h('b', {}, t`\u2713 Copied`), t` the ${name.toLowerCase()}`);
    } catch {
      status.textContent = t`The browser blocked clipboard access. The text is selected: copy it yourself.`;
    }
  };
  const copier = button(t`Copy`, t`Copy the ${name.toLowerCase()}`, () => void copy());
  return h('div', { class: 'share-line' }, h('label', {}, name, field), copier);
}

/** Returns the HTML that shows the view in another page. The file's name has no character to escape. */
function snippetOf({ view, period, atNs }: SharedView, file: string): string {
  // The edges of a period are rounded outwards, to about a pixel.
  const unitNs = period
    ? 10 ** Math.floor(Math.log10(Math.max(1, (period.endNs - period.startNs) / 1000)))
    : 1;
  const times = {
    from: period && Math.floor(period.startNs / unitNs) * unitNs,
    to: period && Math.ceil(period.endNs / unitNs) * unitNs,
    time: atNs,
  };
  const attributes = Object.entries(times).map(([name, ns]) =>
    ns === undefined ? '' : ` ${name}="${timeAttribute(ns)}"`,
  );
  return `<script src="detcd-run.js" defer></script>\n<detcd-run src="${file}" view="${view}"${attributes.join('')}></detcd-run>`;
}

function figure(shared: SharedView, status: HTMLElement): HTMLElement[] {
  const file = fileName(shared.model, '.detcd');
  const save = (): void =>
    void traceBlob(shared.model).then(
      (blob) => download(file, blob),
      (error: unknown) => (status.textContent = t`Not saved: ${reasonOf(error)}`),
    );
  return [
    copyLine(t`Figure for your own page`, snippetOf(shared, file), status),
    h(
      'div',
      { class: 'share-line' },
      h(
        'span',
        { class: 'quiet' },
        t`Put the trace and ${'node_modules/detcd/dist/element/detcd-run.js'} next to that page.`,
      ),
      button(t`Save the trace`, t`Save the trace`, save),
    ),
  ];
}

function links(link: string, view: FigureView, status: HTMLElement): HTMLElement {
  const source = `${link}&embed${view === 'stage' ? '' : `=${view}`}`.replaceAll('&', '&amp;');
  const frame = `<iframe src="${source}" width="880" height="540" title="detcd" style="border:0"></iframe>`;
  const lines = h(
    'div',
    {},
    copyLine(t`Link`, link, status),
    copyLine(t`Frame for a slide or a page`, frame, status),
  );
  const { protocol, hostname } = new URL(link);
  if (protocol !== 'file:' && !/^(?:localhost|127\.[\d.]+|\[::1\])$/.test(hostname))
    return h('div', { class: 'share-links' }, qrCode(link), lines);
  const advice = t`This link works only on this computer. For a QR code that phones on your network can open, start the viewer with \`detcd view --host\`.`;
  lines.append(h('p', { class: 'share-local' }, advice));
  return h('div', { class: 'share-links' }, lines);
}

/** Draws a QR code with its required quiet zone. It is black on white in every theme. */
function qrCode(link: string): Element {
  try {
    const code = generate(link);
    let path = '';
    for (let y = 0; y < code.size; y++)
      for (let x = 0; x < code.size; x++) if (code.get(x, y)) path += `M${x} ${y}h1v1h-1z`;
    const viewBox = `-4 -4 ${code.size + 8} ${code.size + 8}`;
    return svg(
      'svg',
      { viewBox, role: 'img', 'aria-label': t`The link as a QR code` },
      svg('path', { d: path }),
    );
  } catch {
    return h('p', { class: 'quiet' }, t`The link is too long for a QR code.`);
  }
}
