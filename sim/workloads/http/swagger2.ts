/** Translates an operation of Swagger 2 to OpenAPI 3. Their schemas are alike, so those stay as they are. */
import { type Fields, listOf, type OpenApiDocument } from './document.ts';

export const formType = 'application/x-www-form-urlencoded';
const styles: Fields = { ssv: 'spaceDelimited', pipes: 'pipeDelimited' };

/** Returns the operation with its `parameters`, including those of its path `item`, and its `requestBody`. */
export function fromSwagger2(document: OpenApiDocument, item: Fields, operation: Fields): Fields {
  const { basePath, consumes } = document.root;
  const all = [item, operation].flatMap(({ parameters }) =>
    listOf(parameters).map((each) => document.resolve(each)),
  );
  const body = all.findLast((each) => each['in'] === 'body');
  const form = all.filter((each) => each['in'] === 'formData');
  const types = listOf(operation['consumes'] ?? consumes ?? ['application/json']);
  const produced = listOf(operation['produces']);
  return {
    ...operation,
    servers: [{ url: basePath }],
    parameters: all.filter((each) => each !== body && !form.includes(each)).map(parameterOf),
    requestBody: body === undefined ? formOf(form) : { ...body, content: contentOf(types, body['schema']) },
    responses: { default: { content: contentOf(produced, {}) } },
  };
}

const contentOf = (types: readonly unknown[], schema: unknown): Fields =>
  Object.fromEntries(types.map((type) => [String(type), { schema }]));

/** A parameter of Swagger 2 is its own schema. */
function parameterOf(parameter: Fields): Fields {
  const format = parameter['collectionFormat'];
  return { schema: parameter, ...parameter, style: styles[String(format)], explode: format === 'multi' };
}

function formOf(parameters: readonly Fields[]): Fields | undefined {
  if (parameters.length === 0) return undefined;
  const hasFile = parameters.some(({ type }) => type === 'file');
  const schema = {
    properties: Object.fromEntries(parameters.map((each) => [String(each['name']), each])),
    required: parameters.filter(({ required }) => required === true).map(({ name }) => name),
  };
  return { required: true, content: contentOf([hasFile ? 'multipart/form-data' : formType], schema) };
}
