/**
 * Plays /bin/sh for `system` and `popen`. It runs one simple command, with quoting and redirections:
 *
 *     exec "/usr/bin/postgres" --single template1 < "/dev/null" >/dev/null 2>&1
 *
 * Anything else, such as a pipeline or a variable, is reported as not simulated.
 */
import { FileError } from '../../../world/disk/inodes.ts';
import { OpenFlag } from '../../../world/disk/open_flags.ts';
import { SystemError } from '../kernel/abi.ts';
import { failUnsupported } from '../kernel/executor.ts';
import { exitStatus, type Kernel } from '../kernel/kernel.ts';
import { absolutePath, openFile } from './files.ts';

/** Makes descriptor `fd` refer to a file, or with `>&` to what another descriptor refers to. */
interface Redirection {
  readonly fd: number;
  readonly operator: string;
  readonly target: string;
}

/** A simple command. */
export interface ShellCommand {
  readonly words: readonly string[];
  readonly redirections: readonly Redirection[];
}

/** One piece of a word: unquoted, escaped, in single quotes or in double quotes. */
const piece = /[^\s"'\\<>|&;()$`*?#]+|\\.|'[^']*'|"(?:[^"\\$`]|\\.)*"/gs;
const token = new RegExp(String.raw`\s*(?:(\d?)(>>|>&|<|>)\s*)?((?:${piece.source})+)`, 'gsy');

const openFlags: Readonly<Record<string, number>> = {
  '<': OpenFlag.readOnly,
  '>': OpenFlag.writeOnly | OpenFlag.create | OpenFlag.truncate,
  '>>': OpenFlag.writeOnly | OpenFlag.create | OpenFlag.append,
};
const notFoundCode = 127;

function unquote(text: string): string {
  if (text.startsWith('\\')) return text.slice(1);
  if (text.startsWith('"')) return text.slice(1, -1).replace(/\\(["\\$`])/g, '$1');
  return text.startsWith("'") ? text.slice(1, -1) : text;
}

/** Parses a simple command. Returns null for any other syntax. */
export function parseCommand(text: string): ShellCommand | null {
  const words: string[] = [];
  const redirections: Redirection[] = [];
  let parsed = 0;
  for (const [all, fd = '', operator, quoted = ''] of text.matchAll(token)) {
    const word = quoted.replace(piece, unquote);
    parsed += all.length;
    if (operator === undefined) words.push(word);
    else redirections.push({ fd: fd === '' ? Number(operator !== '<') : Number(fd), operator, target: word });
  }
  if (words[0] === 'exec') words.shift();
  return text.slice(parsed).trim() === '' && words.length > 0 ? { words, redirections } : null;
}

/** Replaces the running process with a command. If that fails, the process exits as a shell does. */
export function execCommand(kernel: Kernel, text: string, environment: readonly string[]): never {
  const { process, host } = kernel;
  const { descriptors } = process;
  const { words, redirections } = parseCommand(text) ?? failUnsupported(kernel, `the shell command ${text}`);
  const [name = ''] = words;
  try {
    for (const { fd, operator, target } of redirections) {
      const flags = openFlags[operator];
      descriptors.set(
        fd,
        flags === undefined
          ? descriptors.get(Number(target))
          : openFile(kernel, absolutePath(kernel, target), flags, 0o666),
      );
    }
    const searchPath = environment.find((each) => each.startsWith('PATH='))?.slice(5) ?? '/usr/bin:/bin';
    const candidates = name.includes('/') ? [name] : searchPath.split(':').map((each) => `${each}/${name}`);
    const paths = candidates.map((each) => absolutePath(kernel, each));
    return kernel.exec(paths.find((each) => host.files.peek(each) !== null) ?? '', words, environment);
  } catch (error) {
    if (!(error instanceof FileError || error instanceof SystemError)) throw error;
    descriptors.find(2)?.write(Buffer.from(`sh: ${name}: ${error.message}\n`));
    return kernel.executor.leave(() => kernel.exit(process, exitStatus(notFoundCode)));
  }
}
