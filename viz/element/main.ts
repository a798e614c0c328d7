/** The entry point `detcd/element`, and the script `detcd-run.js`. api.ts has its types. */
import { type Language, setLanguage } from '../model/text.ts';
import { defineRunElement } from './run_element.ts';

// A plugin in vite.config.ts compiles the English plural forms.
const [english] = Object.values(
  import.meta.glob<Language>('../languages/en.json', { query: '?messages', import: 'default', eager: true }),
);
setLanguage(english as Language);
defineRunElement();
