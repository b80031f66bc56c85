// Values as people read them.

/** @param {number} n */
export const number = n => n.toLocaleString('en', {maximumFractionDigits: n < 10 ? 2 : n < 100 ? 1 : 0});

/**
 * @param {number} n
 * @param {string} noun
 */
export const count = (n, noun) => `${number(n)} ${noun}${n === 1 ? '' : 's'}`;

/**
 * Capitalizes the first word, unless it may be a name or a command: shop_web, n2, compose.yaml, my-app, "web: …" or "skein deploy".
 * @param {string} text
 */
export function sentence(text) {
  const beginsWithWord = /^[a-z']+([\s,]|\.?$)/.test(text) && !text.startsWith('skein ');
  return beginsWithWord ? text.charAt(0).toUpperCase() + text.slice(1) : text;
}

/** @param {string} id */
export const shortID = id => id.replace('sha256:', '').slice(0, 12);
export const imageName = (image = '') => (image.startsWith('sha256:') ? shortID(image) : image.split('@')[0]);

/**
 * @template Item
 * @param {Item[]} list
 * @param {(item: Item) => number} value
 */
export const sum = (list, value) => list.reduce((total, item) => total + value(item), 0);
export const compare = new Intl.Collator('en', {numeric: true}).compare;

/**
 * @template Item
 * @param {Item[]} list
 * @param {(item: Item) => string} text
 */
export const sortBy = (list, text) => list.toSorted((a, b) => compare(text(a), text(b)));

/** @param {number} n */
export function bytes(n) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(n, 1)) / 10));
  return `${number(n / 1024 ** power)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`;
}

/** @param {number} ms */
export function duration(ms) {
  const s = Math.round(Math.abs(ms) / 1000);
  if (s < 60) return `${s} s`;
  if (s < 3600) return `${Math.floor(s / 60)} min`;
  return s < 172_800 ? `${Math.floor(s / 3600)} h` : count(Math.floor(s / 86_400), 'day');
}

/**
 * Removes terminal escapes, control characters and overrides of the writing direction.
 * @param {string} text
 */
export const plain = text =>
  // eslint-disable-next-line no-control-regex -- Control characters are what it looks for.
  text.replace(/\x1b\[[0-?]*[ -/]*[@-~]|\x1b\][^\x07\x1b\n]*(\x07|\x1b\\)|[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]/g, '');
