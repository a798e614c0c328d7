/**
 * Turns the JSON schemas of an OpenAPI document into fast-check arbitraries. The values are meant to pass the
 * server's validation, so that a request reaches the code that faults affect. So they are small and plain,
 * and half of them are the document's own examples.
 */
import type { Arbitrary } from 'fast-check';
import { type Fields, fieldsOf, listOf, type OpenApiDocument } from './document.ts';
import { libraries } from './libraries.ts';

/** From this depth on, a value has only what is required. That ends most cycles. */
const optionalDepthMax = 3;
/** A cycle of required fields has no finite value, so it ends with null here. */
const depthMax = 10;
const numberSpan = 100;
const lengthSpan = 11;
const itemsSpan = 3;
const lettersAndDigits = 'abcdefghijklmnopqrstuvwxyz0123456789'.split('');
const printableAscii = String.fromCharCode(...Array.from({ length: 95 }, (_, at) => 32 + at));
const dates = { min: new Date(Date.UTC(2020, 0)), max: new Date(Date.UTC(2040, 0)), noInvalidDate: true };

const numberOf = (value: unknown): number | undefined => (typeof value === 'number' ? value : undefined);

/** The arbitraries of one document's schemas. */
export class Schemas {
  private readonly document: OpenApiDocument;
  private readonly isTypical: boolean;
  /** By schema and depth. Without it, a graph of schemas would be expanded into a tree. */
  private readonly known = new Map<Fields, Arbitrary<unknown>[]>();

  /** Typical values have every optional field, and are the examples wherever the document has some. */
  constructor(document: OpenApiDocument, { isTypical = false } = {}) {
    this.isTypical = isTypical;
    this.document = document;
  }

  /** Returns the values of a parameter or a media type, which have a `schema` and may have examples. */
  valuesOf({ schema, example, examples }: Fields): Arbitrary<unknown> {
    const named = Object.values(fieldsOf(examples)).map((each) => this.document.resolve(each)['value']);
    return this.withExamples(this.arbitraryOf(schema, 0), [example, ...named]);
  }

  /** Returns the names of a schema's fields, and of the fields of those. */
  fieldNamesOf(schema: unknown): string[] {
    const propertiesOf = (each: unknown): Fields =>
      fieldsOf(this.flatten(this.document.resolve(each))['properties']);
    return Object.entries(propertiesOf(schema)).flatMap(([name, each]) => [
      name,
      ...Object.keys(propertiesOf(each)),
    ]);
  }

  private withExamples(values: Arbitrary<unknown>, given: readonly unknown[]): Arbitrary<unknown> {
    const { fc } = libraries();
    const examples = given.filter((each) => each !== undefined);
    if (examples.length === 0) return values;
    return this.isTypical ? fc.constant(examples[0]) : fc.oneof(fc.constantFrom(...examples), values);
  }

  private arbitraryOf(given: unknown, depth: number): Arbitrary<unknown> {
    if (depth > depthMax) return libraries().fc.constant(null);
    const schema = this.document.resolve(given);
    const byDepth = this.known.getOrInsertComputed(schema, () => []);
    return (byDepth[depth] ??= this.create(this.flatten(schema), depth));
  }

  /** Merges the parts of an `allOf` into one schema. */
  private flatten(schema: Fields, parents: readonly Fields[] = []): Fields {
    const { allOf, ...own } = schema;
    if (parents.includes(schema)) return {};
    // The example of one part lacks the fields of the others.
    const parts = listOf(allOf).map((part) => ({
      ...this.flatten(this.document.resolve(part), [...parents, schema]),
      example: undefined,
      examples: undefined,
    }));
    return parts.length === 0 ? own : [...parts, own].reduce(merge);
  }

  private create(schema: Fields, depth: number): Arbitrary<unknown> {
    const { fc } = libraries();
    if ('const' in schema) return fc.constant(schema['const']);
    const allowed = listOf(schema['enum']);
    if (allowed.length > 0) return fc.constantFrom(...allowed);
    const { oneOf, anyOf, discriminator, example, examples, default: usual, ...shared } = schema;
    const choices = listOf(oneOf ?? anyOf).map((choice) => {
      const own = { ...this.flatten(this.document.resolve(choice)), oneOf: undefined, anyOf: undefined };
      const isPlain = shared['properties'] === undefined && shared['type'] === undefined;
      const tag = tagOf(fieldsOf(discriminator), choice);
      if (isPlain && tag === null) return this.arbitraryOf(choice, depth + 1);
      const values = this.create(merge(shared, own), depth);
      return tag === null ? values : values.map((value) => ({ ...fieldsOf(value), ...tag }));
    });
    const values = choices.length > 0 ? fc.oneof(...choices) : this.ofType(schema, depth);
    return this.withExamples(values, [example, ...listOf(examples), usual]);
  }

  private ofType(schema: Fields, depth: number): Arbitrary<unknown> {
    const { fc } = libraries();
    const types = [schema['type'] ?? []].flat();
    const implied = schema['properties'] ? 'object' : schema['items'] ? 'array' : 'string';
    switch (types.find((each) => each !== 'null') ?? types[0] ?? implied) {
      case 'object':
        return this.objects(schema, depth);
      case 'array':
        return this.arrays(schema, depth);
      case 'integer':
        return numbers(schema, 1);
      case 'number':
        return numbers(schema, 0.01);
      case 'boolean':
        return fc.boolean();
      case 'null':
        return fc.constant(null);
      default:
        return strings(schema);
    }
  }

  private objects({ properties, required }: Fields, depth: number): Arbitrary<unknown> {
    const requiredNames = listOf(required).map(String);
    const names = [...new Set([...Object.keys(fieldsOf(properties)), ...requiredNames])].filter((name) => {
      const property = fieldsOf(fieldsOf(properties)[name]);
      if ((property['readOnly'] ?? this.document.resolve(property)['readOnly']) === true) return false;
      return depth < optionalDepthMax || requiredNames.includes(name);
    });
    return libraries().fc.record(
      Object.fromEntries(
        names.map((name) => [
          name,
          this.arbitraryOf(withImpliedFormat(name, fieldsOf(properties)[name]), depth + 1),
        ]),
      ),
      {
        requiredKeys: names.filter((name) => this.isTypical || requiredNames.includes(name)),
        noNullPrototype: true,
      },
    );
  }

  private arrays(
    { items, prefixItems, minItems, maxItems, uniqueItems }: Fields,
    depth: number,
  ): Arbitrary<unknown> {
    const { fc } = libraries();
    if (Array.isArray(prefixItems))
      return fc.tuple(...prefixItems.map((each) => this.arbitraryOf(each, depth + 1)));
    const minLength = numberOf(minItems) ?? 0;
    const span = depth < optionalDepthMax ? itemsSpan : 0;
    const maxLength = Math.max(minLength, Math.min(numberOf(maxItems) ?? Infinity, minLength + span));
    if (maxLength === 0) return fc.constant([]);
    const values = fc.array(this.arbitraryOf(items, depth + 1), { minLength, maxLength });
    // `uniqueArray` would never return if the items have too few values.
    return uniqueItems === true
      ? values.map((all) => [...new Map(all.map((each) => [JSON.stringify(each), each])).values()])
      : values;
  }
}

/** A generated document often lacks the formats that its server validates. */
function withImpliedFormat(name: string, property: unknown): unknown {
  const { type, pattern } = fieldsOf(property);
  const format = /(?:email|url)$/.exec(name.toLowerCase())?.[0];
  return type === 'string' && pattern === undefined && format !== undefined
    ? { format, ...fieldsOf(property) }
    : property;
}

function merge(one: Fields, two: Fields): Fields {
  const properties = { ...fieldsOf(one['properties']), ...fieldsOf(two['properties']) };
  return {
    ...one,
    ...two,
    ...(Object.keys(properties).length > 0 && { properties }),
    required: [...listOf(one['required']), ...listOf(two['required'])],
  };
}

/** Returns the field by which a discriminator selects this choice of a `oneOf`, or null. */
function tagOf({ propertyName, mapping }: Fields, choice: unknown): Fields | null {
  const reference = fieldsOf(choice)['$ref'];
  if (typeof propertyName !== 'string' || typeof reference !== 'string') return null;
  const name = reference.split('/').at(-1);
  const mapped = Object.entries(fieldsOf(mapping)).find(
    ([, target]) => target === reference || target === name,
  );
  return { [propertyName]: mapped?.[0] ?? name };
}

/** Returns multiples of `multipleOf`, or else of `unit`. They start at 1 unless the bounds forbid that. */
function numbers(schema: Fields, unit: number): Arbitrary<number> {
  const step = Math.abs(numberOf(schema['multipleOf']) ?? 0) || unit;
  /** Returns the lowest number of steps within a lower bound. `sign` mirrors an upper bound. */
  const stepsTo = (bound: unknown, exclusive: unknown, sign: number): number => {
    // OpenAPI 3.0 marks a bound as exclusive with a boolean, and 3.1 gives the bound itself.
    const steps = (sign * (numberOf(exclusive) ?? numberOf(bound) ?? -sign * Infinity)) / step;
    const first = exclusive === undefined || exclusive === false ? Math.ceil(steps) : Math.floor(steps) + 1;
    return Math.min(Math.max(first, -Number.MAX_SAFE_INTEGER / 2), Number.MAX_SAFE_INTEGER / 2);
  };
  const lowest = Math.ceil(stepsTo(schema['minimum'], schema['exclusiveMinimum'], 1));
  const highest = -Math.ceil(stepsTo(schema['maximum'], schema['exclusiveMaximum'], -1));
  const span = Math.ceil(numberSpan / step);
  const min = Math.max(lowest, highest >= 1 ? 1 : highest - span);
  return libraries()
    .fc.integer({ min, max: Math.max(min, Math.min(highest, min + span)) })
    .map((steps) => Number((steps * step).toPrecision(15)));
}

function strings({ format, pattern, minLength, maxLength }: Fields): Arbitrary<string> {
  const { fc } = libraries();
  const longest = numberOf(maxLength) ?? Infinity;
  const shortest = Math.min(Math.max(numberOf(minLength) ?? 0, format === 'password' ? 8 : 1), longest);
  const unit = fc.constantFrom(...lettersAndDigits);
  const words = fc.string({ unit, minLength: shortest, maxLength: Math.min(longest, shortest + lengthSpan) });
  const instants = fc.date(dates).map((date) => date.toISOString());
  switch (format) {
    case 'uuid':
      return fc.uuid({ version: 4 });
    case 'date-time':
      return instants;
    case 'date':
      return instants.map((text) => text.slice(0, 10));
    case 'time':
      return instants.map((text) => text.slice(11));
    case 'duration':
      return fc.nat(numberSpan).map((minutes) => `PT${minutes}M`);
    case 'email':
      return words.map((word) => `${word}@example.com`);
    case 'hostname':
      return words.map((word) => `${word}.example.com`);
    case 'uri':
    case 'url':
    case 'uri-reference':
      return words.map((word) => `https://example.com/${word}`);
    case 'ipv4':
      return fc.ipV4();
    case 'ipv6':
      return fc.ipV6();
    case 'byte':
      return fc.base64String({ minLength: 4 });
    default:
      return (typeof pattern === 'string' && matching(pattern, shortest, longest)) || words;
  }
}

/** Returns null for a pattern that fast-check does not support, such as one with a lookahead. */
function matching(pattern: string, shortest: number, longest: number): Arbitrary<string> | null {
  const { fc } = libraries();
  try {
    // fast-check draws a negated class by filtering printable ASCII, which never returns if none of it fits.
    const classes = pattern.match(/\\.|\[(?:\\.|[^\]\\])*\]/gs) ?? [];
    if (classes.some((each) => each.startsWith('[^') && !new RegExp(each).test(printableAscii))) return null;
    // Several tries instead of a filter, which would never return if no length fits.
    return fc
      .array(fc.stringMatching(new RegExp(pattern)), { minLength: 8, maxLength: 8 })
      .map((all) => all.find(({ length }) => length >= shortest && length <= longest) ?? (all[0] as string));
  } catch {
    return null;
  }
}
