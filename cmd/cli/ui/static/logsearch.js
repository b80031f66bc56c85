// Searches the whole logs of tasks on their nodes, as "skein grep" does.

import {get} from './api.js';
import {h} from './dom.js';
import {count, plain} from './format.js';
import {note} from './parts.js';

/**
 * @typedef {object} Scope whose logs are searched
 * @property {string} [stack]
 * @property {string} [service] its name
 * @property {string} [task] its ID
 */

/** @typedef {SkeinAnswers['/api/skein/logs']} Result */

const maxMatches = 1000;

export const dateAndClock = new Intl.DateTimeFormat('en-GB', {dateStyle: 'medium', timeStyle: 'medium'});

/**
 * Finds a text, without regard to case.
 * @param {Scope} scope
 * @param {string} text
 * @param {AbortSignal} signal
 * @returns {Promise<Result>}
 */
export async function searchLogs(scope, text, signal) {
  // RegExp.escape would write escapes that Go does not read.
  const pattern = `(?i)${text.replace(/[\\.+*?()|[\]{}^$]/g, '\\$&')}`;
  const query = new URLSearchParams({pattern, limit: String(maxMatches)});
  for (const [name, value] of Object.entries(scope)) if (value) query.set(name, value);

  /** @type {Result} */
  const result = await get(`/api/skein/logs?${query}`, signal);

  // A manager of 0.16.0 searches all tasks of the service.
  return {...result, Items: result.Items.filter(line => !scope.task || line.Task.endsWith(`.${scope.task}`))};
}

/**
 * Says how far back a search has looked, and what it has left out.
 * @param {Result} result
 */
export function describeReach(result) {
  return [
    h('p.muted', `${count(result.Items.length, 'line')} found. `, reach(result)),
    result.Problems?.map(problem => note('warn', `The search is not complete: ${plain(problem)}`)),
  ];
}

/** @param {Result} result */
function reach({Items, More, Oldest, Problems}) {
  /** @param {string} stamp */
  const at = stamp => dateAndClock.format(Date.parse(stamp));

  if (More && !Items.length) return 'The search has stopped at its limit of matches. Type a longer text.';
  if (More) return `The search has stopped at its limit of matches, at ${at(Items[0].Time)}. Type a longer text to look further back.`;
  if (Problems?.length) return Oldest && `The oldest line that was searched is from ${at(Oldest)}.`;
  if (!Oldest) return 'All lines that the nodes still have were searched.';
  return `Searched back to ${at(Oldest)}, the oldest line that the nodes still have. The log of a busy task may begin later.`;
}
