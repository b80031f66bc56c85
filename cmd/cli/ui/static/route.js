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

let states = {};
addEventListener('hashchange', () => (states = {}));

// What a view remembers until the user leaves it, such as a filter.
export const state = (name, initial) => (states[name] ??= initial);
