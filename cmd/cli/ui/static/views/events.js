import {h} from '../dom.js';
import {plain, shortID} from '../format.js';
import {badge, checkbox, failure, heading, load, muted, tabs, time} from '../parts.js';
import {state} from '../route.js';
import {events, me, read, redraw} from '../store.js';
import {table} from '../table.js';
import {alertTable} from './metrics.js';
import {audit} from './search.js';
import {withHostnames, withoutTaskID} from './tasks.js';

/** @param {api.Decision[]} list */
export const decisionTable = list => table('decisions', list.toSorted((a, b) => Date.parse(b.Time) - Date.parse(a.Time)), {
  Object: d => d.Object, Decision: d => badge(d.Action), Time: d => time(d.Time), Reason: d => plain(withHostnames(d.Reason)),
});

// An event carries all labels of its object, also those that Docker and Skein keep for themselves.
const hiddenAttribute = /^(name$|com\.docker\.|io\.skein\.)/;

/** @param {string} value */
const shortValue = value => withHostnames(value).replace(/@sha256:\w+/, '').replace(/^(sha256:)?[0-9a-f]{64}$/, shortID);

/** @param {docker.Event} e */
const attributes = e => Object.entries(e.Actor.Attributes ?? {}).filter(([key]) => !hiddenAttribute.test(key))
  .map(([key, value]) => `${key}=${shortValue(value)}`).join(', ');

/**
 * Each write to a node's record is an event, but only a new state, role or availability comes with details. The others include
 * each report of the node's delay to the leader, which on a busy cluster can fill the first page.
 * @param {docker.Event} e
 */
const isBareNodeUpdate = e => e.Type === 'node' && e.Action === 'update' && !attributes(e);

// A stream of events that has stopped looks like a quiet one. So the view also asks for something that only their source can answer.
function outageNote() {
  const {error} = read(me().cluster ? '/api/nodes' : '/api/info');
  return error && failure(error, h('p', h('b', 'Newer events may be missing.')));
}

function eventTable() {
  const view = state('bare node updates', {shown: false});
  const listed = view.shown ? events : events.filter(e => !isBareNodeUpdate(e));
  const toggle = checkbox('Show node updates without details', view.shown, shown => {
    view.shown = shown;
    redraw();
  });

  return table('events', listed.toSorted((a, b) => b.timeNano - a.timeNano), {
    Event: e => `${e.Type} ${plain(e.Action)}`,
    Object: e => shortValue(withoutTaskID(e.Actor.Attributes?.name ?? e.Actor.ID)),
    Time: e => time(e.timeNano / 1e6),
    Details: e => muted(plain(attributes(e))),
  }, {tools: events.some(isBareNodeUpdate) && toggle});
}

/** @param {string} [tab] */
export const activity = tab => [
  heading('Events'),
  tabs(['events'], tab, {
    Events: () => [outageNote(), eventTable()],
    Alerts: me().cluster && (() => load('/api/skein/alerts?all=1', alertTable)),
    Decisions: me().cluster && (() => load('/api/skein/decisions', decisionTable)),
    Audit: me().admin && audit,
  }),
];
