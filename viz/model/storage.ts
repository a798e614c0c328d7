/** Values that outlast a visit. localStorage may be blocked, for example on file:// pages. */

/** Holds the id of the lesson with the latest answer. The start page reads it without loading the lessons. */
export const latestLessonKey = 'detcd-latest-lesson';

/** The values that localStorage has refused. They apply until the viewer is reloaded. */
const unsaved = new Map<string, string>();

/** Returns the stored value, or null if there is none. */
export function readStored(key: string): string | null {
  try {
    return unsaved.get(key) ?? localStorage.getItem(key);
  } catch {
    return null;
  }
}

/** Stores a value. It never throws. Returns false if the value will not outlast the visit. */
export function writeStored(key: string, value: string): boolean {
  try {
    localStorage.setItem(key, value);
    unsaved.delete(key);
  } catch {
    unsaved.set(key, value);
  }
  return !unsaved.has(key);
}
