// The place in the page is the fragment of its address: #/services/web/logs.

/** @param {...string} parts */
export const href = (...parts) => '#/' + parts.map(encodeURIComponent).join('/');

/** @param {...string} parts */
export const go = (...parts) => (location.hash = href(...parts));

export function place() {
  try {
    return location.hash.slice(2).split('/').map(decodeURIComponent);
  } catch {
    return [location.hash];
  }
}

/** @type {{hash?: string, states?: Record<string, unknown>}} */
let visit = {};

/**
 * What a view remembers until the user leaves it.
 * @template State
 * @param {string} name
 * @param {State} initial
 * @returns {State}
 */
export function state(name, initial) {
  if (visit.hash !== location.hash) visit = {hash: location.hash, states: {}};
  return /** @type {State} */ (visit.states[name] ??= initial);
}

/** @type {Map<string, unknown>} */
const chosen = new Map();

/**
 * Like state, for filters and the like: Back and Forward find them again. A link to the same address begins anew.
 * @template State
 * @param {string} name
 * @param {State} initial
 * @returns {State}
 */
export function choices(name, initial) {
  if (!history.state?.entry) history.replaceState({entry: Math.random()}, '');

  const key = [history.state.entry, location.hash, name].join(' ');
  if (!chosen.has(key)) chosen.set(key, initial);
  return /** @type {State} */ (chosen.get(key));
}
