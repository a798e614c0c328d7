/** DOM helpers for the viewer. */
type Attributes = Readonly<Record<string, string | number | boolean | ((event: Event) => void) | undefined>>;
export type Child = Node | string | null | undefined;

/**
 * Creates an element with attributes, listeners (`onclick: ...`) and children. Strings are never parsed as
 * HTML.
 */
export function h<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  attributes: Attributes = {},
  ...children: readonly Child[]
): HTMLElementTagNameMap[Tag] {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (value === undefined || value === false) continue;
    if (typeof value === 'function') element.addEventListener(name.slice(2), value);
    // A strict content security policy refuses the attribute, but not the property.
    else if (name === 'style') element.style.cssText = String(value);
    else element.setAttribute(name, value === true ? '' : String(value));
  }
  element.append(...children.filter((child) => child !== null && child !== undefined));
  return element;
}

/** Creates a button that shows `text`, with `label` as its tooltip and accessible name. */
export function button(text: string, label: string, act: () => void, kind = 'plain'): HTMLButtonElement {
  return h('button', { type: 'button', class: kind, title: label, 'aria-label': label, onclick: act }, text);
}

const svgNamespace = 'http://www.w3.org/2000/svg';

/** Creates an SVG element. */
export function svg(
  tag: string,
  attributes: Readonly<Record<string, string | number>>,
  ...children: readonly Element[]
): SVGElement {
  const element = document.createElementNS(svgNamespace, tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, String(value));
  element.append(...children);
  return element;
}

export function replaceChildren(element: Element, ...children: readonly Child[]): void {
  element.replaceChildren(...children.filter((child) => child !== null && child !== undefined));
}

/**
 * Returns a function that converts a point of the viewport to the element's own CSS pixels. The two differ in
 * scale if the page transforms the element, as slides do.
 */
export function localPoints(element: HTMLElement): (x: number, y: number) => { x: number; y: number } {
  const { left, top, width } = element.getBoundingClientRect();
  // `offsetWidth` is rounded.
  const scale = Math.abs(width - element.offsetWidth) < 1 ? 1 : width / element.offsetWidth;
  return (x, y) => ({ x: (x - left) / scale, y: (y - top) / scale });
}

/** Makes the browser download `content` as a file. */
export function download(name: string, content: Blob): void {
  const address = URL.createObjectURL(content);
  const link = document.createElement('a');
  link.href = address;
  link.download = name;
  link.click();
  // Free the object URL after a minute, by which time the browser has started the download.
  setTimeout(() => URL.revokeObjectURL(address), 60_000);
}
