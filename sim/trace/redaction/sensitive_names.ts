/**
 * The one rule for which names hold a credential: those of fields, headers, variables, columns, a store's
 * keys and files. The terminal, the trace and the history all follow it.
 */

/** A pattern for the names of secret keys, such as `api_key`. */
export const keyNames =
  '(?:api|access|private|secret|signing|encryption|master|auth|subscription|account|licen[sc]e|functions|app|application|hmac)[_-]?key';
/** The end of a sensitive name. `client_assertion` is one, and Node's error code ERR_ASSERTION is not. */
export const names = String.raw`(?:(?:pass(?:word|wd|phrase|code)|pwd|secret|token|credential|authorization|cookie|signature|jwt|${keyNames})s?|session[_-]?id|[_-](?:pass|auth|authentication|sig|hmac|otp|csrf)|(?<!err)[_-]assertion)(?:[_-]?(?:hash|digest|confirm(?:ation)?|value|base(?:64)?|b64|hex|\d{1,3}))?`;
const sensitiveName = new RegExp(`(?:${names}|^(?:pass|auth|authentication|otp|creds))$`, 'i');

/** Whether everything under a name is a credential. */
export function isSensitiveName(name: string): boolean {
  return sensitiveName.test(name);
}

/**
 * Returns the parts of a store's key or of a path, from its first sensitive name on. Empty if it has none.
 */
export function sensitivePartsOf(path: string): string[] {
  const parts = path.split(/[/:.]/);
  const at = parts.findIndex(isSensitiveName);
  return at < 0 ? [] : parts.slice(at);
}

/** Whether a file may hold a bare credential. Files have looser names than fields, such as `tls.key`. */
export function isSensitiveFile(path: string): boolean {
  return (
    sensitivePartsOf(path).length > 0 || /secret|token|key|cred|pass|auth|session|\.pem$|\.env/i.test(path)
  );
}
