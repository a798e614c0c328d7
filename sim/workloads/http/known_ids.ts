/**
 * The ids that a run's responses have returned, so that later requests reach real rows. A document rarely
 * links its operations, so values are matched by name:
 *
 *     POST /users -> { id: 7, slug: 'ann' }    is stored as   user.id, user.slug, userid, id and slug
 *     GET /users/{id}                          looks up       user.id
 *     POST /posts { author_id }                looks up       authorid, and else id
 */
import type { RandomStream } from '../../world/random.ts';

type Id = string | number;

const valuesMax = 16;
const depthMax = 4;
const idLengthMax = 100;
const idName = /(?:[_-]id|[a-z\d]I[dD])$/;
/** The fields that only wrap the resource of their route. */
const wrapper = /^(?:data|items?|results?|rows|records|docs|content|value|list|payload)$/i;

const normalized = (name: string): string => name.toLowerCase().replaceAll(/[^a-z\d]/g, '');
const singular = (name: string): string =>
  normalized(name)
    .replace(/ies$/, 'y')
    .replace(/(?<=ss|x|ch|sh)es$|(?<!s)s$/, '');

/** The ids of one run, the newest last. All its clients share them. */
export class KnownIds {
  private readonly values = new Map<string, Id[]>();

  /** Stores the fields of a response. `resource` is the route's last fixed segment, such as `users`. */
  learn(resource: string, body: unknown, depth = 0): void {
    if (typeof body !== 'object' || body === null || depth > depthMax) return;
    if (Array.isArray(body))
      return body.slice(-valuesMax).forEach((each) => this.learn(resource, each, depth + 1));
    for (const [name, value] of Object.entries(body)) {
      if (
        typeof value === 'number' ||
        (typeof value === 'string' && value !== '' && value.length <= idLengthMax)
      )
        for (const key of keysOf(resource, name))
          this.values.set(key, [...this.without(key, value), value].slice(-valuesMax));
      else this.learn(wrapper.test(name) ? resource : name, value, depth + 1);
    }
  }

  /** Drops the id of a row that was deleted. */
  forget(resource: string, name: string, value: unknown): void {
    for (const key of [...keysOf(resource, name), ...keysOf(resource, 'id')])
      this.values.set(key, this.without(key, value));
  }

  /** Returns a value for the path parameter `name` that follows `resource`: mostly a known one. */
  forPath(resource: string, name: string, generated: unknown, random: RandomStream): unknown {
    const own = normalized(name);
    const keys = [`${singular(resource)}.${own}`, ...(own === 'id' ? [] : [own]), `${singular(resource)}.id`];
    return this.pick([...keys, 'id'], generated, random);
  }

  /** Returns a copy of a generated value, in which most fields such as `userId` have a known id. */
  fill(generated: unknown, random: RandomStream, name = ''): unknown {
    if (Array.isArray(generated))
      return generated.map((each) => this.fill(each, random, name.replace(/s$/, '')));
    if (typeof generated === 'object' && generated !== null)
      return Object.fromEntries(
        Object.entries(generated).map(([key, each]) => [key, this.fill(each, random, key)]),
      );
    return idName.test(name) ? this.pick([normalized(name), 'id'], generated, random) : generated;
  }

  private without(key: string, value: unknown): Id[] {
    return (this.values.get(key) ?? []).filter((each) => String(each) !== String(value));
  }

  private pick(keys: readonly string[], generated: unknown, random: RandomStream): unknown {
    const isNumeric = typeof generated === 'number';
    const fitting = (key: string): Id[] =>
      (this.values.get(key) ?? []).filter((each) => !isNumeric || /^\d+$/.test(String(each)));
    const known = keys.map(fitting).find(({ length }) => length > 0);
    if (known === undefined || random.chance(1, 8)) return generated;
    // Clients that meet on the newest row contend for its locks.
    const value = random.chance(1, 2) ? known.at(-1) : random.pick(known);
    return isNumeric ? Number(value) : String(value);
  }
}

function keysOf(resource: string, name: string): string[] {
  const [owner, field] = [singular(resource), normalized(name)];
  return [`${owner}.${field}`, field, ...(field === 'id' ? [`${owner}id`] : [])];
}
