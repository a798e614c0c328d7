// The harmless edits of `npm run bench -- bugs stored`. Each takes the source of one program and returns it
// changed, or unchanged if the edit does not apply. None of them fixes a bug, but most shift the whole run.

/** The first line of the function that is the program of a `callback` case. */
const callbackStart = /^function replica\(machine.*\n/m;

const atStart = (source: string, forNode: string, forCallback: string): string =>
  callbackStart.test(source) ? source.replace(callbackStart, `$&${forCallback}\n`) : `${forNode}\n${source}`;

/** The programs fetch this stub's page before they do anything else. */
const settingsRequest = `new Promise((resolve) => process.getBuiltinModule('http')
  .get('http://settings/', { signal: AbortSignal.timeout(500), agent: false }, (response) => response.resume())
  .on('error', () => {}).on('close', resolve))`;

/** A literal number of milliseconds that is passed to a timer. */
const delay =
  /(?<=(?:sleep|after)\((?:Math\.random\(\) \* )?|set(?:Timeout|Interval)\(.*(?:, |\* )|^ *\}, |^ +)[1-9]\d+0(?=\)|, resend|,$)/gm;

export const edits: Record<string, (source: string, file: string) => string> = {
  log: (source) =>
    atStart(
      source,
      "console.log('starting');\nsetInterval(() => console.log('alive'), 700).unref();",
      "machine.log('starting');",
    ),
  random: (source) => atStart(source, 'Math.random();', 'machine.random.below(100);'),
  request(source, file) {
    if (callbackStart.test(source))
      return atStart(
        source,
        '',
        "for (const each of machine.members) if (each !== machine.number) machine.send(each, { type: 'ack', upTo: 0 });",
      );
    return file.endsWith('.mjs')
      ? `await ${settingsRequest};\n${source}`
      : `${settingsRequest}.then(() => {\n${source}\n});\n`;
  },
  delay: (source) => source.replace(delay, (ms) => String((Number(ms) * 11) / 10)),
  rename(source) {
    const [, declared, assigned] =
      /function (\w+)\(|const (\w+) = (?:async )?\([^)]*\) =>/.exec(source) ?? [];
    const name = declared ?? assigned;
    if (name === undefined) return source;
    // The comment moves every line.
    return `// Renamed.\n${source.replace(new RegExp(`(?<![\\w.'/-])${name}(?![\\w':-])`, 'g'), `${name}Renamed`)}`;
  },
};
