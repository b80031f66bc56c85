import {plain, shortID} from '../format.js';
import {badge, heading, load, muted, tabs, time} from '../parts.js';
import {events, me} from '../store.js';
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

const eventTable = () => table('events', events.toSorted((a, b) => b.timeNano - a.timeNano), {
  Event: e => `${e.Type} ${plain(e.Action)}`,
  Object: e => shortValue(withoutTaskID(e.Actor.Attributes?.name ?? e.Actor.ID)),
  Time: e => time(e.timeNano / 1e6),
  Details: e => muted(plain(attributes(e))),
});

/** @param {string} [tab] */
export const activity = tab => [
  heading('Events'),
  tabs(['events'], tab, {
    Events: eventTable,
    Alerts: me().cluster && (() => load('/api/skein/alerts?all=1', alertTable)),
    Decisions: me().cluster && (() => load('/api/skein/decisions', decisionTable)),
    Audit: me().admin && audit,
  }),
];
