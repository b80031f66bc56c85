// Prints TypeScript declarations for the schemas of an OpenAPI file. docs/openapi.yaml is generated from the Go types, so the Go type
// project.Deploy becomes the JSDoc type project.Deploy, and the web UI fails its check if it reads a field that the API does not have.

import {readFileSync} from 'node:fs';
import {load} from 'js-yaml';

function typeOf(schema) {
  if (schema.$ref) return schema.$ref.split('/').at(-1);
  if (schema.anyOf) return schema.anyOf.map(typeOf).join(' | ');
  // A schema without a type stands for any JSON.
  if (!schema.type) return 'unknown';
  const names = [schema.type].flat();
  return names.map(name => namedType(name, schema)).join(' | ');
}

function namedType(name, schema) {
  switch (name) {
    case 'string':
    case 'boolean':
    case 'null':
      return name;
    case 'integer':
    case 'number':
      return 'number';
    case 'array':
      return `Array<${typeOf(schema.items)}>`;
    case 'object':
      return objectType(schema);
    default:
      throw new Error(`the schema has the unknown type ${name}`);
  }
}

// The file does not say which fields Go leaves out when they are empty, so all are optional.
function objectType({properties = {}, additionalProperties}) {
  if (additionalProperties) return `{[key: string]: ${typeOf(additionalProperties)}}`;
  const fields = Object.entries(properties).map(([name, schema]) => `${JSON.stringify(name)}?: ${typeOf(schema)}`);
  return `{${fields.join('; ')}}`;
}

const api = load(readFileSync(process.argv[2], 'utf8'));

for (const [fullName, schema] of Object.entries(api.components.schemas)) {
  const [goPackage, name] = fullName.split('.');
  console.log(`declare namespace ${goPackage} { type ${name} = ${typeOf(schema)}; }`);
}

// SkeinAnswers has the answer of each GET route whose path is constant. The web UI reaches the daemon below /api.
console.log('interface SkeinAnswers {');
for (const [path, methods] of Object.entries(api.paths)) {
  const schema = methods.get?.responses[200]?.content?.['application/json']?.schema;
  if (schema && !path.includes('{')) console.log(`  "/api${path}": ${typeOf(schema)};`);
}
console.log('}');
