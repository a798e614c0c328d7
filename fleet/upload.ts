/**
 * Decides which files `detcd fleet submit` uploads. The filter runs on the packed tarball, so
 * "files", .npmignore, bundled dependencies and pack scripts cannot bypass it.
 */
import { existsSync, readdirSync, realpathSync, statSync } from 'node:fs';
import { copyFile, mkdir, readFile } from 'node:fs/promises';
import { dirname, isAbsolute, join, relative, resolve } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { create, extract } from 'tar';
import { grouped, plural, UsageError } from '../cli/internal.ts';

type ExclusionReason = 'secret' | 'version control' | 'run output' | 'symbolic link';

/** A filtered build. Paths are sorted and relative to the package root. */
export interface Upload {
  readonly tarball: Uint8Array;
  readonly files: readonly string[];
  readonly excluded: readonly { readonly path: string; readonly reason: ExclusionReason }[];
}

/** Each pattern matches a whole file or directory name, at any depth. */
const anyName = (...patterns: RegExp[]): RegExp =>
  new RegExp(`(?:^|/)(?:${patterns.map(({ source }) => source).join('|')})(?:/|$)`, 'i');

const secretNames = anyName(
  /\.env[^/]*|[^/]*\.env|\.dev\.vars[^/]*|\.secrets?/,
  /\.(?:npmrc|yarnrc|pypirc|netrc|pgpass|my\.cnf|htpasswd|git-credentials|vault-token)[^/]*|_netrc/,
  /\.(?:ssh|gnupg|aws|azure|gcloud|kube|docker|dockercfg|terraform|terraformrc|s3cfg|boto|\w+_history)/,
  /\.(?:mcp\.json|sentryclirc|pg_service\.conf)|local\.settings\.json/,
  /\.config\/(?:gcloud|gh)/,
  /id_(?:rsa|dsa|ecdsa|ed25519)[^/]*/,
  /[^/]*\.(?:pem|key|p8|p12|pfx|ppk|jks|keystore|kdbx|tfvars|tfstate)(?:\.json)?/,
);
const versionControlNames = anyName(/\.(?:git|hg|svn|jj)/);
const outputNames = anyName(/[^/]*\.d?etcd|report\.html/);

// These are also ordinary words, so they do not apply to source code or to bundled dependencies.
const secretDataNames = anyName(
  /(?:[^/]*[._-])?(?:secrets?|credentials|service[_-]?account(?:key)?|kubeconfig)(?:[._-][^/]*)?/,
);
/** Only files: a directory called `env` or `token` is ordinary. */
const secretDataFiles =
  /(?:^|\/)(?:(?:[^/]*\.)?env(?:\.[^/]*)?|(?:[^/]*[._-])?token(?:\.txt|\.json)?|\.?auth\.json)$/i;
const outputDataNames = anyName(/runs/);
const code = /\.[cm]?[jt]sx?(?:\.map)?$|(?:^|\/)(?:node_modules\/|package\.json$)/;

const secretContents = [
  // The key material is required, because a PEM parser contains the header alone.
  /-----BEGIN [A-Z ]*PRIVATE KEY(?: BLOCK)?-----[^]{0,200}?[A-Za-z\d+/]{60}/,
  /aws_secret_access_key["'\s]*[=:]["'\s]*[a-z\d+/]{40}/i,
  // Tokens of GitHub, npm, GitLab, Slack, Stripe, Anthropic, OpenAI, PyPI and Sentry. A prefix alone is no
  // secret.
  /\b(?:gh[pousr]|npm)_[A-Za-z\d]{36}|\bgithub_pat_\w{60}|\bglpat-[\w-]{20}/,
  /\bxox[abeprs]-\d[A-Za-z\d-]{20}|\b[rs]k_live_[A-Za-z\d]{24}/,
  /\b(?:sk-(?:ant|proj|svcacct)-|pypi-AgE|sntry[su]_)[\w-]{40}/,
];
/** The first line of swarm results, or of a trace in JSON Lines format. */
const outputContent = /^\{"(?:kind|format)":"detcd (?:swarm|trace)/;

/**
 * Matches the prefixes and suffixes that editors and people give to a backup copy: `#a#`, `.#a`, `a~`,
 * `a.old`, `a.bak.1`.
 */
const backupMarks =
  /(?<=^|\/)\.?#|(?:[~#]|[._-](?:bak|backup|old|orig|save|copy|tmp|sw[op])\d*|\.~?\d+)+(?=\/|$)/gi;

function classifyPath(given: string): ExclusionReason | null {
  const path = given.replace(backupMarks, '');
  const isData = !code.test(path);
  if (secretNames.test(path) || (isData && (secretDataNames.test(path) || secretDataFiles.test(path))))
    return 'secret';
  if (versionControlNames.test(path)) return 'version control';
  if (path.startsWith('runs/') || outputNames.test(path) || (isData && outputDataNames.test(path)))
    return 'run output';
  return null;
}

function classifyContent(content: string): ExclusionReason | null {
  if (secretContents.some((pattern) => pattern.test(content))) return 'secret';
  return outputContent.test(content) ? 'run output' : null;
}

const relativePath = (from: string, to: string): string => relative(from, to).replaceAll('\\', '/');
const isFile = (path: string): boolean => existsSync(path) && statSync(path).isFile();

/** Options of {@link filterTarball}. */
export interface UploadOptions {
  /** An empty directory for temporary files. */
  readonly scratch: string;
  /** The directory that was packed, or null for a tarball or a registry package. */
  readonly source: string | null;
  /** Files to upload even if npm or the filter omits them, relative to the package root. */
  readonly include: readonly string[];
}

/**
 * Removes secrets and run output from the npm tarball `file`. A tarball that needs no change keeps
 * its bytes, and therefore its hash. Throws UsageError if an included path is not a file of the package.
 */
export async function filterTarball(
  file: string,
  { scratch, source, include }: UploadOptions,
): Promise<Upload> {
  const root = join(scratch, 'package');
  const excluded: Upload['excluded'][number][] = [];
  await mkdir(root);
  await extract({
    file,
    cwd: root,
    strip: 1,
    strict: true,
    filter(path, entry) {
      if (entry.type !== 'SymbolicLink') return true;
      excluded.push({ path: path.slice(path.indexOf('/') + 1), reason: 'symbolic link' });
      return false;
    },
  });
  const included = new Set<string>();
  for (const given of include) included.add(await includeFile(given, root, source ?? root));

  const paths = readdirSync(root, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relativePath(root, join(entry.parentPath, entry.name)))
    .sort();
  // --db can name any directory, so a database is recognized by Postgres' marker file.
  const databases = paths.filter((path) => path.endsWith('/PG_VERSION')).map((path) => `${dirname(path)}/`);
  const classify = async (path: string): Promise<ExclusionReason | null> =>
    databases.some((directory) => path.startsWith(directory))
      ? 'run output'
      : (classifyPath(path) ??
        classifyLinkTarget(path, source) ??
        classifyContent(await readFile(join(root, path), 'latin1')));
  const files: string[] = [];
  for (const path of paths) {
    const reason = included.has(path) ? null : await classify(path);
    if (reason === null) files.push(path);
    else excluded.push({ path, reason });
  }

  if (excluded.length === 0 && included.size === 0) return { tarball: await readFile(file), files, excluded };
  // With a fixed mtime, the same files always have the same hash.
  const tarball = await buffer(
    create(
      { cwd: scratch, gzip: true, portable: true, mtime: new Date('2000-01-01') },
      files.map((path) => `package/${path}`),
    ),
  );
  return { tarball, files, excluded: excluded.sort((a, b) => (a.path < b.path ? -1 : 1)) };
}

/** npm can pack a file under another name by following a symbolic link to its directory. */
function classifyLinkTarget(path: string, source: string | null): ExclusionReason | null {
  if (source === null || !existsSync(join(source, path))) return null;
  return classifyPath(relativePath(realpathSync(source), realpathSync(join(source, path))));
}

/** Copies the file from `source` unless it was packed already. Returns its normalized path. */
async function includeFile(given: string, root: string, source: string): Promise<string> {
  const path = relativePath(source, resolve(source, given));
  const [original, copy] = [join(source, path), join(root, path)];
  if (path.startsWith('../') || isAbsolute(path) || !(isFile(copy) || isFile(original)))
    throw new UsageError(
      `--include ${given}: the package has no such file. Name one file, relative to the package root.`,
    );
  if (!isFile(copy)) {
    await mkdir(dirname(copy), { recursive: true });
    await copyFile(original, copy);
  }
  return path;
}

/** A top-level directory with more files than this is printed as one line. */
const maxListedFiles = 20;

function summarize(paths: readonly string[]): string[] {
  const topLevel = (path: string): string => path.replace(/\/.*/s, '/');
  return [...new Set(paths.map(topLevel))].flatMap((top) => {
    const inside = paths.filter((path) => topLevel(path) === top);
    return inside.length > maxListedFiles ? `${top} (${plural(inside.length, 'file')})` : inside;
  });
}

/** Lists the uploaded and the excluded files for the terminal. */
export function formatUpload({ tarball, files, excluded }: Upload): string {
  const lines = [
    `uploading ${plural(files.length, 'file')} (${grouped(Math.ceil(tarball.length / 1000))} kB):`,
    ...summarize(files).map((line) => `  ${line}`),
  ];
  if (excluded.length > 0)
    lines.push(`excluded ${plural(excluded.length, 'file')} (--include FILE uploads one):`);
  for (const reason of new Set(excluded.map((each) => each.reason))) {
    const paths = excluded.filter((each) => each.reason === reason).map(({ path }) => path);
    lines.push(...summarize(paths).map((line) => `  ${line}: ${reason}`));
  }
  return lines.join('\n');
}
