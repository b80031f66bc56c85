// What the tabs of an app's page share. The types are those of the Go packages health, project and preview.

import {url} from '../../api.js';

/**
 * @typedef {'healthy' | 'degraded' | 'down'} Health
 *
 * @typedef {object} Condition
 * @property {string} Code
 * @property {string} Text
 * @property {Health} State "healthy" marks a notice
 * @property {string} ObjectType
 * @property {string} Object
 * @property {string} [Log] the line that tells most
 * @property {string} [Cause] type and name of the object whose condition explains this one
 *
 * @typedef {{ID: string, Name: string, State: Health, Running: number, Wanted: number, Reasons?: object[]}} Service
 *
 * @typedef {object} App
 * @property {string} Name
 * @property {string} [Stack] missing for a service outside stacks
 * @property {Health} State
 * @property {Service[]} Services
 * @property {Condition[]} [Conditions]
 * @property {{Revision: number, State: string, Author: string, Started: string}} [Deploy] the latest
 *
 * @typedef {object} Source the Compose files of a deploy
 * @property {{Name: string, Text: string}[]} Files
 * @property {string[]} [Profiles]
 * @property {string} Deploy
 * @property {string} Author
 * @property {string} Time
 * @property {boolean} [Outdated] a client that sends no files has deployed since
 *
 * @typedef {object} Variable
 * @property {string} Name
 * @property {'env set' | 'previews' | 'folder'} Origin
 * @property {string[]} [UsedBy]
 * @property {string[]} [Pending] those of UsedBy that do not have this value yet
 *
 * @typedef {{Stack: string, Of: string, Name: string, State: 'awake' | 'asleep' | 'empty' | 'removing'}} Preview
 */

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
