// Searches in what the nodes keep. Each asks all nodes, so it runs only when the user submits it.

import {get, url} from '../api.js';
import {h} from '../dom.js';
import {plain} from '../format.js';
import {badge, code, empty, failure, note, time} from '../parts.js';
import {state} from '../route.js';
import {redraw} from '../store.js';
import {table} from '../table.js';
import {withHostnames, withoutTaskID} from './tasks.js';

const limit = 1000;

/**
 * @template Item
 * @param {string} name
 * @param {string} path
 * @param {string} hint
 * @param {Columns<Item>} columns
 */
function searchAll(name, path, hint, columns) {
  /** @type {{result?: {found?: {Items?: Item[], More?: boolean, Problems?: string[]}, error?: Error}}} */
  const view = state('search', {});
  /** @param {FormEvent} e */
  async function onsubmit(e) {
    e.preventDefault();
    view.result = {};
    const {result} = view;
    redraw();
    await get(path + url`limit=${limit}&pattern=${e.target.elements.pattern.value}`).then(found => (result.found = found), error => (result.error = error));
    redraw();
  }
  const {found, error} = view.result ?? {};
  return [
    h('form.tools', {onsubmit}, h('input', {type: 'search', name: 'pattern', 'aria-label': 'Regular expression', placeholder: 'Regular expression'}), h('button.primary', 'Search')),
    error ? failure(error) : !found ? empty(view.result ? 'Asking the nodes…' : hint) : [
      found.Problems?.map(text => note('warn', plain(text))),
      found.More && note('warn', 'There are more than these. Narrow the search.'),
      table(name, (found.Items ?? []).toReversed(), columns),
    ],
  ];
}

/** @type {Columns<logspb.Line>} */
const lineColumns = {Time: l => time(l.Time), Task: l => withoutTaskID(l.Task), Node: l => l.Node, Line: l => code(plain(l.Text))};

/** @param {string} service */
export const keptLogs = service => searchAll('lines', url`/api/skein/logs?service=${service}&`,
  'Searches the whole logs on all nodes, also those of removed tasks.', lineColumns);

/** @type {Columns<logspb.AuditEntry>} */
const auditColumns = {
  Request: c => code(plain(c.Request)),
  State: c => badge(c.Status, c.Status < 400 ? 'good' : 'bad'),
  Object: c => plain(c.Object ?? ''),
  Author: c => [withHostnames(c.Author), c.ClaimedBy && h('div.muted', `claims to be ${plain(c.ClaimedBy)}`)],
  Node: c => c.Node,
  Time: c => time(c.Time),
};

export const audit = () => searchAll('changes', '/api/skein/audit?',
  'Who changed what, on all nodes. An empty search lists the last changes.', auditColumns);
