/** The language and the theme. The address decides, then the stored choice, and then the browser. */
import type { Theme } from '../drawing/theme.ts';
import { pageAddress } from '../model/address.ts';
import { linkParams } from '../model/run_source.ts';
import { readStored, writeStored } from '../model/storage.ts';
import { type Language, setLanguage, t } from '../model/text.ts';

// A plugin in vite.config.ts compiles imports that end in `?messages`.
const [english] = Object.values(
  import.meta.glob<Language>('../languages/en.json', { query: '?messages', import: 'default', eager: true }),
);
const [fetchChinese] = Object.values(
  import.meta.glob<Language>('../languages/zh.json', { query: '?messages', import: 'default' }),
);

const storageKey = 'detcd-language';

/** Returns the viewer's language for a tag such as `zh-CN`, or undefined if it has none. */
const languageOf = (tag: string | null): string | undefined => /^(en|zh)(?:-\w+)*$/.exec(tag ?? '')?.[1];

let current = '';
/** Whether the browser has refused to store the language, so that only the address can keep it. */
let isUnstored = false;

/** Switches the language. The Chinese catalogue is loaded on demand. If that fails, English stays. */
async function useLanguage(language: string): Promise<void> {
  current = language;
  const chinese = language === 'zh' ? ((await fetchChinese?.().catch(() => null)) ?? null) : null;
  if (current !== language) return;
  // The search matches English in either language.
  setLanguage(english as Language);
  if (chinese !== null) setLanguage(chinese);
  document.documentElement.lang = chinese === null ? 'en' : 'zh-Hans';
}

/** Switches to the language that the user has chosen, and keeps it. The caller renders the page again. */
export function chooseLanguage(language: string): Promise<void> {
  isUnstored = !writeStored(storageKey, language);
  // The address would override the stored choice at the next reload.
  if (isUnstored || linkParams(new URL(location.href)).has('lang')) pageAddress.set({ lang: language });
  return useLanguage(language);
}

/**
 * Applies the language and the theme of a new address. Its language is kept, because the links on the page
 * do not repeat it. Returns a promise if the language changes, and otherwise null.
 */
export function followPreferences(theme: Theme): Promise<void> | null {
  const params = linkParams(new URL(location.href));
  const linked = languageOf(params.get('lang'));
  // An embedded viewer belongs to another page, and must not change the visitor's choice.
  if (linked !== undefined && !params.has('embed')) isUnstored = !writeStored(storageKey, linked);
  const language =
    linked ??
    (current || undefined) ??
    [readStored(storageKey), ...navigator.languages].map(languageOf).find(Boolean) ??
    'en';
  const apply = (): void => {
    const { values } = pageAddress;
    values.parsed('lang', languageOf, t`expected one of ${'en, zh'}`);
    if (isUnstored && linked === undefined) pageAddress.set({ lang: language });
    const name = values.oneOf('theme', ['light', 'dark']);
    if (name !== undefined && name !== theme.name) theme.change(name);
  };
  if (language !== current) return useLanguage(language).then(apply);
  apply();
  return null;
}
