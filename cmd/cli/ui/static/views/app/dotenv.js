// Variables that are typed or pasted as the lines of a .env file.

/**
 * Values are taken as they stand, but for quotes around them. It throws for a line that it could misread.
 * @param {string} text
 * @returns {Record<string, string>}
 */
export function parseVariables(text) {
  const entries = [];
  for (const [index, line] of text.split('\n').map(raw => raw.trim()).entries()) {
    if (!line || line.startsWith('#')) continue;
    const [, name, value] = line.match(/^(?:export +)?([^=\s]+)=(.*)$/) ?? [];
    if (!name) throw new Error(`line ${index + 1} of the variables has no value: write NAME=VALUE`);
    const quoted = value.match(/^(["'])(.*)\1$/);
    if (!quoted && /^["']|\s#/.test(value)) {
      throw new Error(`${name} has an open quote or a comment: put the value in quotes, with nothing after them`);
    }
    entries.push([name, quoted ? quoted[2] : value]);
  }
  return Object.fromEntries(entries);
}
