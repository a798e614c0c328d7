// Renders a config file from keys in etcd, validates it with `check`, and calls `reload`. Even after a power
// loss the file is complete and valid, and an interrupted reload is retried.
import { existsSync } from 'node:fs';
import { readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { mirror, treeOf } from 'example-mirror';
import Mustache from 'mustache';

/** Converts a folder to a list of entries. Subfolders are also available by name. */
function listOf(folder) {
  const list = Object.entries(folder).map(([key, value]) => ({ key, value }));
  for (const { key, value } of list)
    if (typeof value === 'object' && !(key in list) && !/^\d+$/.test(key)) list[key] = listOf(value);
  return list;
}

export async function confd({ etcd = 'localhost:2379', prefix = '/', template, dest, check, reload, once }) {
  const text = await readFile(template, 'utf8');
  const [staged, owed] = [`${dest}.staged`, `${dest}.reload`];
  for await (const copy of mirror(etcd.split(','), prefix)) {
    const tree = treeOf(copy);
    const wanted = Mustache.render(text, { ...tree, each: listOf(tree) }, {}, { escape: String });
    try {
      if (wanted !== (await readFile(dest, 'utf8').catch(() => null))) {
        const { mode } = await stat(dest).catch(() => ({}));
        await writeFile(staged, wanted, { flush: true, mode });
        await check(staged);
        await writeFile(owed, '');
        await rename(staged, dest);
        console.log(`replaced ${dest}`);
      }
      if (existsSync(owed)) await reload(dest).then(() => rm(owed));
    } catch (error) {
      if (once) throw error;
      console.error(error.message);
    }
    if (once) return;
  }
}
