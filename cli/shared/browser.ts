/** Opens a URL or a file in the user's default browser. */
import { spawn } from 'node:child_process';

/** The program that opens it, with its first arguments. `start` would need a shell and its quoting. */
const openers: Partial<Record<NodeJS.Platform, readonly string[]>> = {
  darwin: ['open'],
  win32: ['rundll32', 'url.dll,FileProtocolHandler'],
};

/** Does not wait for the browser. If the program cannot be started, calls `onMissing` with its name. */
export function openInBrowser(target: string, onMissing: (program: string) => void = () => undefined): void {
  const [program = 'xdg-open', ...args] = openers[process.platform] ?? [];
  spawn(program, [...args, target], { stdio: 'ignore', detached: true })
    .on('error', () => onMissing(program))
    .unref();
}
