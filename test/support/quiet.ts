/** Sends the output of the code under test to vitest's console, which shows it only for a test that fails. */
const { log } = console;

process.stdout.write = (text: unknown, ...rest: unknown[]): boolean => {
  log(String(text).trimEnd());
  for (const callback of rest) if (typeof callback === 'function') process.nextTick(callback);
  return true;
};
