// What the tabs of an app's page share.

import {url} from '../../api.js';

export const appsPath = '/api/skein/apps';

/** @param {string} stack */
export const stackPath = stack => url`/api/skein/stacks/${stack}`;

/**
 * The answer has the names of variables, and no values.
 * @param {string} stack
 */
export const recordPath = stack => `${stackPath(stack)}/record`;

/**
 * Returns the name that an object has in the Compose file.
 * @param {string | undefined} stack
 * @param {string} name
 */
export function shortName(stack, name) {
  return stack && name.startsWith(`${stack}_`) ? name.slice(stack.length + 1) : name;
}
