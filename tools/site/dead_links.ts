// Checks the links between the pages of the docs.

/** The files of the viewer to which the pages link. The fragments of its URL are not anchors. */
const viewerFiles = new Set(['', 'docs.css', 'docs.js']);

/**
 * Returns each link or picture whose file or anchor does not exist, as "PAGE: TARGET".
 * @param files The content of each file of the docs, by its path.
 */
export function deadLinks(files: ReadonlyMap<string, Buffer>) {
  const pages = new Map(
    [...files].filter(([path]) => path.endsWith('.html')).map(([path, html]) => [path, String(html)]),
  );
  return [...pages].flatMap(([page, html]) =>
    [...html.matchAll(/<\w+ [^>]*?\b(?:href|src)="([^"]*)"/g)]
      .filter(([, target = '']) => {
        const { protocol, pathname, hash } = new URL(target, `site:/base/${page}`);
        const path = pathname.replace(/^\/base\//, '');
        if (protocol !== 'site:' || viewerFiles.has(path)) return false;
        return hash === '' ? !files.has(path) : pages.get(path)?.includes(` id="${hash.slice(1)}"`) !== true;
      })
      .map(([, target]) => `${page}: ${target}`),
  );
}
