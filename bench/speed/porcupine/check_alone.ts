/** Checks the files in its arguments with detcd, and prints the same JSON as driver/main.go. */
import { readFileSync } from 'node:fs';
import { checkParsedHistory, parseRecorded } from '../../../sim/files/history_file.ts';

let checkingSeconds = 0;
const verdicts = process.argv.slice(2).map((file) => {
  const history = parseRecorded(readFileSync(file, 'utf8'));
  const startMs = performance.now();
  const { verdict } = checkParsedHistory(history, { stepsMax: Number.MAX_SAFE_INTEGER });
  checkingSeconds += (performance.now() - startMs) / 1000;
  return verdict;
});
process.stdout.write(JSON.stringify({ verdicts, checkingSeconds }));
