import { t } from './text.ts';

/** Fetches a trace, relative to the page's URL. Throws an Error with a user-facing message. */
export async function fetchTrace(url: string): Promise<Uint8Array> {
  let response: Response;
  try {
    response = await fetch(url);
  } catch {
    throw new Error(
      location.protocol === 'file:'
        ? t`a page that is opened as a file cannot read other files: serve its folder over HTTP`
        : t`expected a file at this address, but it could not be reached`,
    );
  }
  if (!response.ok) throw new Error(t`expected a file at this address, found HTTP status ${response.status}`);
  const bytes = new Uint8Array(await response.arrayBuffer());
  // The server of a single-page application sends its page in place of any missing file.
  if (/^\s*<(?:!doctype|html)/i.test(new TextDecoder().decode(bytes.subarray(0, 64))))
    throw new Error(t`expected a file at this address, found an HTML page: check the path`);
  return bytes;
}
