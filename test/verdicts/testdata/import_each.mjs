// Imports each file in its arguments, and writes their default exports as JSON. An error becomes a string.
import { writeFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';

const results = [];
for (const path of process.argv.slice(2))
  results.push(await import(pathToFileURL(path).href).then((module) => module.default, String));
writeFileSync('report.json', JSON.stringify(results));
