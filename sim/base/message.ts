/**
 * Messages as data. A message has a stable id and typed fields, and its English text is rendered from them
 * once. The id is only a translation key: no logic reads it, and nothing parses or rewrites the text.
 *
 *     msg('raft/two-leaders', '{first} and {second} lead term {term}', { first, second, term })
 *
 * The id and the template must be string literals, so that `npm run suite -- translations` can find them. A
 * numeric field whose name ends in `Ns` is a virtual time, and is rendered with a unit.
 */
import { formatVirtualTime } from './format_values.ts';

/** A field's value. A nested message is a translatable phrase. A list is rendered with commas. */
export type MessageField = string | number | boolean | null | StructuredMessage | readonly MessageField[];

/** A message with the data that it was rendered from. It is plain JSON. */
export interface StructuredMessage {
  /** Identifies the template, such as `raft/two-leaders`. It does not change when the wording does. */
  readonly messageId: string;
  /** The values of the message's placeholders, by name. */
  readonly fields: Readonly<Record<string, MessageField>>;
  /** The English text. */
  readonly message: string;
}

/** A function that completes a message with fields that only its caller knows, such as the member's name. */
export type PendingMessage<Name extends string> = (context: Record<Name, MessageField>) => StructuredMessage;

type FieldNames<Template> = Template extends `${string}{${infer Name}}${infer Rest}`
  ? Name | FieldNames<Rest>
  : never;

/**
 * Creates a message from a stable id, an English template and its fields. The compiler requires a field for
 * each `{name}` in the template.
 */
export function msg<Template extends string>(
  messageId: string,
  template: Template,
  ...[fields]: [FieldNames<Template>] extends [never] ? [] : [Record<FieldNames<Template>, MessageField>]
): StructuredMessage {
  if (fields === undefined) return { messageId, fields: {}, message: template };
  const values: StructuredMessage['fields'] = fields;
  const parts = partsOf(template);
  let message = parts[0] as string;
  for (let at = 1; at < parts.length; at += 2) {
    const name = parts[at] as string;
    message += renderField(name, values[name] ?? null) + (parts[at + 1] as string);
  }
  return { messageId, fields: values, message };
}

/** Templates are literals, so this cache is bounded. */
const templateParts = new Map<string, readonly string[]>();

/** Splits a template into its texts, at even positions, and the field names between them. */
function partsOf(template: string): readonly string[] {
  let parts = templateParts.get(template);
  if (parts === undefined) templateParts.set(template, (parts = template.split(/\{(\w+)\}/)));
  return parts;
}

const verbatimId = 'verbatim';

/** Wraps text that detcd did not write, such as a user's error message. It is never translated or changed. */
export function verbatim(text: string): StructuredMessage {
  return { messageId: verbatimId, fields: { text }, message: text };
}

/** Returns the text that `verbatim` has wrapped, or undefined for any other value. */
export function verbatimText(value: unknown): string | undefined {
  return isMessage(value) && value.messageId === verbatimId ? value.message : undefined;
}

/** Whether a value is a message, or an object that extends one. */
export function isMessage(value: unknown): value is StructuredMessage {
  if (typeof value !== 'object' || value === null) return false;
  return 'messageId' in value && 'fields' in value && 'message' in value;
}

/** Extracts the message from a violation or a similar object, without its other properties. */
export function messageOf({ messageId, fields, message }: StructuredMessage): StructuredMessage {
  return { messageId, fields, message };
}

/** Returns an opaque key that messages of one template share. Compare it only with another such key. */
export function templateKey({ messageId }: StructuredMessage): string {
  return messageId;
}

/** Formats one field. `renderNested` renders nested messages, by default in English. */
export function renderField(
  name: string,
  value: MessageField,
  renderNested = (nested: StructuredMessage): string => nested.message,
): string {
  if (typeof value === 'number' && name.endsWith('Ns')) return formatVirtualTime(value);
  if (typeof value !== 'object' || value === null) return String(value);
  if (isMessage(value)) return renderNested(value);
  return Object.values(value)
    .map((item) => renderField(name, item, renderNested))
    .join(', ');
}

/** An error whose message can be translated. A worker sends `structured` to the viewer. */
export class MessageError extends Error {
  readonly structured: StructuredMessage;

  constructor(structured: StructuredMessage, options?: ErrorOptions) {
    super(structured.message, options);
    this.structured = structured;
  }
}

/** The message of anything thrown. Only a `MessageError` has a translatable one. */
export function messageOfError(error: unknown): StructuredMessage {
  if (error instanceof MessageError) return error.structured;
  return verbatim(error instanceof Error ? error.message : String(error));
}
