// The recent HTTP requests of an app, one by one or summed up.

import {url} from '../../api.js';
import {h} from '../../dom.js';
import {count, duration, number, plain} from '../../format.js';
import {badge, button, code, load, muted, note, select, time} from '../../parts.js';
import {choices} from '../../route.js';
import {redraw, refresh} from '../../store.js';
import {table} from '../../table.js';
import {shortName} from './model.js';

/** @type {Record<string, {status?: string, by?: string, noun?: string}>} */
const lists = {
  'Latest requests': {},
  'Server errors (5xx)': {status: '5xx', noun: 'server error'},
  'Client errors (4xx)': {status: '4xx', noun: 'client error'},
  'Cut by a drain': {status: 'cut', noun: 'cut response'},
  'By path': {by: 'path'},
  'By client': {by: 'client'},
};

const maxNodeNames = 10;

// Nodes send their long list to a client that names a time. The table's filter searches that list, as the one of skein requests does.
const allTimes = new Date(0).toISOString();

/** @param {string} noun */
const noneOf = noun => `No ${noun}s in this period. Skein sees only the requests to routes.`;

/** @param {string} searched */
const noMatchAmong = searched => `Nothing matches among ${searched}. Without the route option "log: on", paths and clients are masked: /products/*, 192.0.2.0/24.`;

/** @param {string} stack */
export function requestsTab(stack) {
  const titles = Object.keys(lists);
  const view = choices('shown requests', {title: titles[0]});
  const {status = '', by = '', noun = 'request'} = lists[view.title];
  const chooser = select('Show', titles.map(title => [title, title]), view.title, title => {
    view.title = title;
    redraw();
  });

  /** @param {requestspb.Result} result */
  const draw = result => [
    result.Problems?.map(text => note('warn', `Requests are missing from ${plain(text)}`)),
    coverage(result),
    by ? sumTable(by, result.Sums ?? []) : requestTable(stack, result.Requests ?? [], noun),
  ];

  // Each load asks all nodes, so changes of the cluster do not repeat it.
  return [
    h('div.tools', chooser, button('Refresh', () => refresh({all: true}))),
    load(url`/api/skein/requests?stack=${stack}&status=${status}&by=${by}&since=${allTimes}`, draw, {slow: true}),
  ];
}

/** @param {requestspb.Result} result */
function coverage({Since, Until, Nodes, StartedLater, Requests}) {
  const since = Date.parse(Since);
  const hasEarlier = Requests?.some(r => Date.parse(r.Time) < since);
  return h('p.muted',
    `Covers the last ${duration(Date.parse(Until) - since)} on ${someNodes(Nodes)}.`,
    hasEarlier && ' Of earlier requests, only some are still kept.',
    StartedLater && ` The daemon of ${someNodes(StartedLater)} started in that period, and has no earlier requests.`);
}

/** @param {string[]} names */
function someNodes(names) {
  const fits = names.length > 0 && names.length <= maxNodeNames;
  return fits ? plain(names.join(', ')) : count(names.length, 'node');
}

/**
 * @param {string} stack
 * @param {requestspb.Request[]} requests
 * @param {string} noun what was asked for
 */
function requestTable(stack, requests, noun) {
  return table('requests', requests.toReversed(), {
    Time: r => time(r.Time),
    Status: statusBadge,
    Duration: r => elapsed(r.Duration),
    Method: r => plain(r.Method),
    Path: r => code(plain(r.Host + r.Path)),
    Client: r => plain(r.Client),
    Task: r => shortName(stack, plain(r.Task)),
  }, {none: noneOf(noun), noMatch: noMatchAmong(`the newest ${count(requests.length, noun)}`)});
}

/**
 * @param {string} by
 * @param {requestspb.Sum[]} sums
 */
function sumTable(by, sums) {
  /** @param {requestspb.Sum} sum */
  const key = sum => (sum.Key ? code(plain(sum.Key)) : muted('other'));
  return table(`${by}s`, sums, {
    Path: by === 'path' && key,
    Client: by === 'client' && key,
    Revision: sums.some(s => s.Revision > 0) && (s => (s.Revision ? String(s.Revision) : muted('-'))),
    Requests: s => amount(s.Requests),
    Errors: s => amount(s.Errors),
    Overload: s => amount(s.Shed),
    'At task': s => elapsed(s.TotalAtTask),
    'Mean at task': s => elapsed(s.MeanAtTask),
    'Total time': s => elapsed(s.Total),
    Mean: s => elapsed(s.Mean),
    Longest: s => elapsed(s.Longest),
    Cut: sums.some(s => s.Cut > 0) && (s => amount(s.Cut ?? 0)),
  }, {none: noneOf('request'), noMatch: noMatchAmong(`the ${count(sums.length, 'largest sum')}`)});
}

/** @param {requestspb.Request} request */
function statusBadge({Status, Shed, BrokeOff, Cut}) {
  if (BrokeOff) return badge(`${Status} broken`, 'bad');
  if (Shed) return badge(`${Status} overload`, 'warn');
  if (Cut) return badge(`${Status} cut`, Status >= 500 ? 'bad' : 'warn');
  if (Status >= 500) return badge(Status, 'bad');
  return badge(Status, Status >= 400 ? 'warn' : 'good');
}

/** @param {number} value */
const amount = value => h('data', {value}, number(value));

/** @param {number} nanoseconds */
function elapsed(nanoseconds) {
  const ms = nanoseconds / 1e6;
  return h('data', {value: nanoseconds}, ms < 1000 ? `${number(ms)} ms` : `${number(ms / 1000)} s`);
}
