/** Separates a program's error from the usage text that command-line parsers print before or after it. */

const usageStart = /^\s*(?:usage\b|(?:options|flags|(?:available )?commands):)/i;
const usageBody = /^[\s[]|^[A-Z][\w ]{0,30}:$|^Usage\b/;
const errorStart = /^\s*(?:\w*error|fatal):/i;

/**
 * Returns the lines of a program's output that can explain its failure. Stack frames and empty lines are left
 * out, and only the first line of a usage text remains.
 */
export function errorLines(output: string): string[] {
  const lines = output.split('\n').filter((line) => !/^\s+at |^\s*$/.test(line));
  const start = lines.findIndex((line) => usageStart.test(line));
  if (start < 0) return lines;
  // The description of a flag may have lines that are not indented.
  const lastFlag = lines.findLastIndex((line) => /^\s+--?\w/.test(line));
  const end = lines.findIndex((line, at) => at > Math.max(start, lastFlag) && !usageBody.test(line));
  return lines.filter((line, at) => at <= start || (end >= 0 && at >= end) || errorStart.test(line));
}
