import { existsSync } from 'node:fs';

export const chromiumPath = process.env['CHROMIUM_PATH'] ?? '/usr/bin/chromium';

/** If set, the tests run in this Firefox instead of Chromium. */
export const firefoxPath = process.env['FIREFOX_PATH'];

/** If true, browser tests fail without a browser instead of being skipped. */
export { oraclesRequired as chromiumRequired } from '../../support/oracle.ts';

/** The reason why no browser is available, or null. */
export const missingBrowser = existsSync(chromiumPath)
  ? null
  : `no Chromium at ${chromiumPath}; install it or set CHROMIUM_PATH`;
