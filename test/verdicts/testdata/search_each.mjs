// Imports each file in its arguments, and writes their default exports as JSON.
import { writeFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';

const results = [];
for (const path of process.argv.slice(2)) results.push((await import(pathToFileURL(path).href)).default);
writeFileSync('report.json', JSON.stringify(results));
