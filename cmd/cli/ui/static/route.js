// The place in the page is the fragment of its address: #/services/web/logs.

export const href = (...parts) => '#/' + parts.map(encodeURIComponent).join('/');
export const go = (...parts) => (location.hash = href(...parts));

export function place() {
  try {
    return location.hash.slice(2).split('/').map(decodeURIComponent);
  } catch {
    return [location.hash];
  }
}

let visit = {};

// What a view remembers until the user leaves it, such as a filter.
export function state(name, initial) {
  if (visit.hash !== location.hash) visit = {hash: location.hash, states: {}};
  return (visit.states[name] ??= initial);
}
