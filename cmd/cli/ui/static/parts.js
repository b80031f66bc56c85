// The pieces that views are made of.

import {h} from './dom.js';
import {duration, sentence} from './format.js';
import {href} from './route.js';
import {read} from './store.js';

/**
 * @param {Content} text
 * @param {...string} to
 */
export const link = (text, ...to) => h('a', {href: href(...to)}, text);

/** @param {string} [text] */
export const code = text => text && h('code', text);

/** @param {...Content} text */
export const muted = (...text) => h('span.muted', text);

/** @param {...Content} text */
export const empty = (...text) => h('p.empty', text);

/**
 * @param {string} text
 * @param {Props['onclick']} onclick
 * @param {string} [kind]
 */
export const button = (text, onclick, kind) => h('button', {type: 'button', key: text, class: kind, onclick}, text);

/**
 * @param {string} tone
 * @param {...Content} content
 */
export const note = (tone, ...content) => h('div.note', {class: tone}, content);

/**
 * @param {Error} error
 * @param {Content} [more]
 */
export const failure = (error, more) => h('div.note.bad', {role: 'alert'}, sentence(withNodeNames(error.message)), more);

/** @param {Content[]} [list] */
export const lines = list => (list ?? []).map(item => h('div', item));

/** @param {Record<string, string>} [object] */
export const pairs = object => lines(Object.entries(object ?? {}).map(([key, value]) => code(`${key}=${value}`)));

/**
 * @param {string} label
 * @param {Content} text
 */
export const output = (label, text) => h('pre.output', {tabindex: 0, role: 'group', 'aria-label': label}, text);

/** @param {object} object */
export const json = object => output('JSON', JSON.stringify(object, null, 2));

/** @param {string} d */
export const icon = d => h('svg.icon', {viewBox: '0 0 20 20', 'aria-hidden': 'true'}, h('path', {d}));

/**
 * @param {string} title
 * @param {...Content} content
 */
export const card = (title, ...content) => h('section.card', {key: title}, h('h2', title), content);

/**
 * @param {string} label
 * @param {number} value
 * @param {number} max
 */
export const meter = (label, value, max) => h('progress', {'aria-label': label, value, max: max || 1, class: value >= max && 'good'});

/** @type {Record<string, string[]>} */
const tones = {
  good: ['running', 'ready', 'healthy', 'succeeded', 'complete', 'completed', 'valid', 'ok', 'current'],
  busy: ['new', 'assigned', 'accepted', 'preparing', 'starting', 'updating', 'deploying', 'building', 'ordering', 'renewing', 'restarting'],
  warn: ['pending', 'degraded', 'drain', 'pause', 'paused', 'rolling back', 'rolled back', 'expiring', 'missing', 'behind', 'unknown', 'warning', 'frozen', 'maintenance'],
  bad: ['failed', 'rejected', 'orphaned', 'down', 'unreachable', 'unhealthy', 'dead', 'expired', 'blocked', 'stale', 'critical'],
};

/**
 * A link to an object of a kind that the managers name; only the text if it has no view.
 * @param {string} kind
 * @param {string} name
 * @param {Content} text
 */
export function linkTo(kind, name, text) {
  const own = {service: 'services', stack: 'apps', node: 'nodes', task: 'task', network: 'networks'}[kind];
  const list = {cluster: 'nodes', route: 'routes', certificate: 'routes', volume: 'volumes', backup: 'volumes'}[kind];
  return own && name ? link(text, own, name) : list ? link(text, list) : text;
}

/**
 * @param {string | number} word
 * @param {string | false} [tone]
 */
export const badge = (word, tone = Object.keys(tones).find(t => tones[t].includes(String(word)))) => h('span.badge', {class: tone}, word);

/** @param {string | number} [value] */
export function time(value) {
  const date = new Date(value);
  if (!(date.getTime() > 0)) return '';
  const age = Date.now() - date.getTime();
  return h('time', {datetime: date.toISOString(), title: date.toString()}, age < -2000 ? `in ${duration(age)}` : `${duration(age)} ago`);
}

/**
 * Shows draw(...answers) once all paths are answered, and their error otherwise.
 * @template {string | readonly string[]} const Paths
 * @param {Paths} paths
 * @param {(...answers: AnswersTo<Paths>) => Content} draw
 * @param {{slow?: boolean}} [options]
 * @returns {Content}
 */
export function load(paths, draw, options) {
  const entries = /** @type {string[]} */ ([paths].flat()).map(path => read(path, options));
  const error = entries.find(e => e.error)?.error;
  const ready = entries.every(e => e.data);
  return [
    error && failure(error, ready && h('p', h('b', 'What follows is out of date.'))),
    ready ? draw(.../** @type {AnswersTo<Paths>} */ (entries.map(e => e.data))) : !error && h('p.empty.loading', 'Loading…'),
  ];
}

/**
 * A list that a view can do without.
 * @template {string} Path
 * @template [Answer=unknown]
 * @param {Path} path
 * @param {{slow?: boolean}} [options]
 * @returns {AnswerTo<Path, Answer>}
 */
export const optional = (path, options) => /** @type {AnswerTo<Path, Answer>} */ (read(path, options).data ?? []);

/**
 * The managers' texts name a node by its id, where a person wants its host name.
 * @param {string} text
 */
export const withNodeNames = text =>
  text.replace(/(?<=[Nn]ode )\w{25}\b/g, id => optional('/api/nodes').find(n => n.ID === id)?.Description?.Hostname ?? id);

/**
 * @param {string} title
 * @param {{status?: Content, about?: Content, actions?: Content}} [options]
 */
export function heading(title, {status, about, actions} = {}) {
  return h('div.heading', h('div', h('div.title', h('h1', title), status), about && h('p.muted', about)), h('div.actions', actions));
}

/**
 * Leaves out the facts that are empty.
 * @param {Record<string, Content>} object
 */
export function facts(object) {
  const known = Object.entries(object).filter(([, value]) => value === 0 || (Array.isArray(value) ? value.length > 0 : value));
  return h('dl', known.map(([name, value]) => h('div', h('dt', name), h('dd', value))));
}

/**
 * views maps titles to functions, or to false. The first is the default.
 * @param {string[]} base
 * @param {string | undefined} chosen
 * @param {Record<string, false | (() => Content)>} views
 */
export function tabs(base, chosen, views) {
  const titles = Object.keys(views).filter(title => views[title]);
  const current = titles.find(title => title.toLowerCase() === chosen) ?? titles[0];
  const drawCurrent = /** @type {() => Content} */ (views[current]);
  return [
    h('nav.tabs', {key: 'tabs', 'aria-label': 'Sections'},
      titles.map(title => h('a', {href: href(...base, title.toLowerCase()), 'aria-current': title === current && 'page'}, title))),
    h('div.stack', {key: current}, drawCurrent()),
  ];
}

/**
 * @param {string} label
 * @param {string} value
 * @param {(value: string) => void} onchange
 */
export function search(label, value, onchange) {
  return h('input', {type: 'search', 'aria-label': label, placeholder: label, value, oninput: e => onchange(e.target.value)});
}

/**
 * options are [value, text].
 * @param {string} label
 * @param {Choices} options
 * @param {string} chosen
 * @param {(value: string) => void} onchange
 */
export function select(label, options, chosen, onchange) {
  return h('select', {'aria-label': label, onchange: e => onchange(e.target.value)},
    options.map(([value, text]) => h('option', {key: value, value, selected: value === chosen}, text)));
}

/**
 * @param {string} label
 * @param {boolean} checked
 * @param {(checked: boolean) => void} onchange
 */
export const checkbox = (label, checked, onchange) =>
  h('label.check', h('input', {type: 'checkbox', checked, onchange: e => onchange(e.target.checked)}), label);
