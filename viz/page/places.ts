/** Which addresses and files lead elsewhere than to a run. The code of these places is fetched when somebody goes there. */
import type { RunParts } from '../lessons/player.ts';
import { linkWords, workerClass } from '../model/run_source.ts';
import { reasonOf } from '../model/text.ts';
import type { PlacesHost, Rooms } from './rooms.ts';

const names = ['lesson', 'lessons', 'gallery', 'swarm', 'fleet'] as const;

/** Whether an address leads to one of the places beside runs. */
function leadsHere(address: URL): boolean {
  const words = linkWords(address);
  return names.some((name) => words.has(name));
}

export class Places {
  private readonly host: PlacesHost;
  private rooms: Promise<Rooms> | null = null;

  constructor(host: PlacesHost) {
    this.host = host;
  }

  /** Goes there, if the address leads to one. */
  open(address: URL): boolean {
    if (!leadsHere(address)) return false;
    this.enter((rooms) => rooms.open(address));
    return true;
  }

  /** Files of results that were dropped or chosen. */
  openResults(files: readonly File[]): void {
    this.enter((rooms) => rooms.openResults(files));
  }

  /** Somebody is shown a run: whoever guides through it takes a place beside it, if the address says so. */
  guide(parts: RunParts, address: URL): void {
    const words = linkWords(address);
    if (words.has('lesson') || words.has('bug')) this.enter((rooms) => rooms.guide(parts, address));
  }

  private enter(go: (rooms: Rooms) => void): void {
    if (workerClass() === undefined) {
      this.host.fail(
        'this page',
        'it can only show recorded runs; lessons, known bugs and swarms need `detcd view`',
      );
      return;
    }
    this.rooms ??= import('./rooms.ts').then((module) => new module.Rooms(this.host));
    this.rooms.then(go).catch((error: unknown) => {
      this.rooms = null;
      this.host.fail('this page', reasonOf(error));
    });
  }
}

/** Whether a file has a swarm's or a fleet's results: traces may be lines of JSON, too, so its name does not say. */
export async function isResults(file: Blob): Promise<boolean> {
  return /^\{\s*"kind": ?"detcd (?:swarm|fleet)"/.test(await file.slice(0, 32).text());
}
