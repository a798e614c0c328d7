/** Finds the BEGIN and END of private keys in successive texts, even if line breaks cut them. */

const label = String.raw`(?:[ +]|%20)[A-Z\d +%]{0,40}PRIVATE(?:[ +]|%20)KEY(?: BLOCK)? ?----`;
export const beginPattern = `----[- ]BEGIN${label}-?`;
export const endPattern = `----[- ]END${label}-?`;
const wholeMarkers = new RegExp(`(${beginPattern})|${endPattern}`, 'g');

/** A line of a log can have any text around its piece of a marker, so a cut one needs a known label. */
const knownMarkers = ['', 'RSA ', 'EC ', 'DSA ', 'ENCRYPTED ', 'OPENSSH '].flatMap((kind) => [
  `-----BEGIN ${kind}PRIVATE KEY----`,
  `-----END ${kind}PRIVATE KEY----`,
]);
const piecesMax = 4;

export interface Marker {
  readonly isBegin: boolean;
  /** The position in its last text from which the key may follow. */
  readonly end: number;
}

/** The start of a marker, of which each of the last `pieces` texts has had a piece. */
interface PartialMarker {
  readonly marker: string;
  readonly length: number;
  readonly pieces: number;
}

/** Reads the texts that one machine wrote, in order. */
export class MarkerReader {
  private partial: PartialMarker[] = [];

  /** Returns the markers that end in `text`. */
  read(text: string): Marker[] {
    if (this.partial.length === 0 && !text.includes('-')) return [];
    const whole = [...text.matchAll(wholeMarkers)].map(({ 0: marker, 1: begin, index }) => ({
      isBegin: begin !== undefined,
      end: index + marker.length,
    }));
    const rest = text.replace(wholeMarkers, '\n');
    const continued = this.partial.flatMap((each) => extend(each, rest));
    const cut = continued.find(({ marker, length }) => length === marker.length);
    this.partial = [
      ...(cut === undefined ? continued.filter(({ pieces }) => pieces < piecesMax) : []),
      ...knownMarkers.flatMap((marker) => extend({ marker, length: 0, pieces: 0 }, rest)),
    ];
    return cut === undefined ? whole : [{ isBegin: cut.marker.includes('BEGIN'), end: 0 }, ...whole];
  }
}

/** Adds the longest piece that `text` has, if any. A line break may have replaced a space. */
function extend({ marker, length, pieces }: PartialMarker, text: string): PartialMarker[] {
  const start = marker[length] === ' ' ? length + 1 : length;
  let end = start;
  while (end < marker.length && text.includes(marker.slice(start, end + 1))) end++;
  return end === start ? [] : [{ marker, length: end, pieces: pieces + 1 }];
}
