// Searches the audit logs. That asks all nodes, so it runs only when the user submits it.

import {get, url} from '../api.js';
import {h} from '../dom.js';
import {plain} from '../format.js';
import {badge, code, empty, failure, note, time} from '../parts.js';
import {state} from '../route.js';
import {redraw} from '../store.js';
import {table} from '../table.js';
import {withHostnames} from './tasks.js';

const limit = 1000;
const hint = 'Who changed what, on all nodes. An empty search lists the last changes.';

/** @type {Columns<logspb.AuditEntry>} */
const columns = {
  Request: c => code(plain(c.Request)),
  State: c => badge(c.Status, c.Status < 400 ? 'good' : 'bad'),
  Object: c => plain(c.Object ?? ''),
  Author: c => [withHostnames(c.Author), c.ClaimedBy && h('div.muted', `claims to be ${plain(c.ClaimedBy)}`)],
  Node: c => c.Node,
  Time: c => time(c.Time),
};

export function audit() {
  /** @type {{result?: {found?: SkeinAnswers['/api/skein/audit'], error?: Error}}} */
  const view = state('search', {});
  /** @param {FormEvent} e */
  async function onsubmit(e) {
    e.preventDefault();
    view.result = {};
    const {result} = view;
    redraw();
    await get(url`/api/skein/audit?limit=${limit}&pattern=${e.target.elements.pattern.value}`).then(found => (result.found = found), error => (result.error = error));
    redraw();
  }
  const {found, error} = view.result ?? {};
  return [
    h('form.tools', {onsubmit}, h('input', {type: 'search', name: 'pattern', 'aria-label': 'Regular expression', placeholder: 'Regular expression'}), h('button.primary', 'Search')),
    error ? failure(error) : !found ? empty(view.result ? 'Asking the nodes…' : hint) : [
      found.Problems?.map(text => note('warn', plain(text))),
      found.More && note('warn', 'There are more than these. Narrow the search.'),
      table('changes', (found.Items ?? []).toReversed(), columns),
    ],
  ];
}
