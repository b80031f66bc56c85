// The frame of the page: login, navigation and the choice of a view.

import {logIn, logOut, session} from './api.js';
import {action, notify} from './dialog.js';
import {batched, h, patch} from './dom.js';
import {sentence} from './format.js';
import {button, empty, failure, heading, icon, select} from './parts.js';
import {href, place, state} from './route.js';
import {dropUnused, forget, me, outage, redraw, refresh, stayCurrent} from './store.js';
import {apps} from './views/apps.js';
import {containers} from './views/containers.js';
import {deploys} from './views/deploys.js';
import {activity} from './views/events.js';
import {image, images} from './views/images.js';
import {jobs} from './views/jobs.js';
import {login, sessions, takeProof} from './views/login.js';
import {map} from './views/map.js';
import {networks} from './views/networks.js';
import {nodes} from './views/nodes.js';
import {overview} from './views/overview.js';
import {noQuorum} from './views/quorum.js';
import {routes} from './views/routes.js';
import {secrets} from './views/secrets.js';
import {services} from './views/services.js';
import {task} from './views/tasks.js';
import {volumes} from './views/volumes.js';

/**
 * @typedef {(...rest: string[]) => Content} View gets the rest of the place as arguments
 * @typedef {[name: string, view: View, icon: string]} MenuItem
 */

/** @type {MenuItem[]} */
const ofCluster = [
  ['overview', overview, 'M3 3h6v8H3zM12 3h5v4h-5zM12 10h5v7h-5zM3 14h6v3H3z'],
  ['apps', apps, 'M3 4h14v12H3zM3 8h14M5.5 6h.1'],
  ['map', map, 'M3 5l4.5-2 5 2L17 3v12l-4.5 2-5-2L3 17zM7.5 3v12M12.5 5v12'],
  ['services', services, 'M10 3l7 3.5-7 3.5-7-3.5zM3 10l7 3.5 7-3.5M3 13.5l7 3.5 7-3.5'],
  ['deploys', deploys, 'M10 13V3M6 7l4-4 4 4M3 13v4h14v-4'],
  ['jobs', jobs, 'M10 3a7 7 0 1 0 0 14 7 7 0 0 0 0-14M10 6v4l3 2'],
  ['nodes', nodes, 'M3 3h14v6H3zM3 11h14v6H3zM6 6h1M6 14h1'],
  ['routes', routes, 'M2 10h5l4-5h6M7 10l4 5h6M15 3l2 2-2 2M15 13l2 2-2 2'],
  ['secrets', secrets, 'M4 9h12v8H4zM7 9V6a3 3 0 0 1 6 0v3M10 12v2'],
];

/** @type {MenuItem[]} */
const ofBoth = [
  ['volumes', volumes, 'M4 5c0-3 12-3 12 0s-12 3-12 0v10c0 3 12 3 12 0V5M4 10c0 3 12 3 12 0'],
  ['networks', networks, 'M8 3h4v4H8zM3 13h4v4H3zM13 13h4v4h-4zM10 7v3M5 13v-3h10v3'],
  ['events', activity, 'M2 10h4l2-6 4 12 2-6h4'],
];

/** @type {MenuItem[]} */
const ofNode = [
  ['containers', containers, 'M10 2l7 4v8l-7 4-7-4V6zM3 6l7 4 7-4M10 10v8'],
  ['images', images, 'M3 7h10v10H3zM7 7V3h10v10h-4'],
];

/** @type {MenuItem[]} */
const ofTeam = [['sessions', sessions, 'M10 3a3 3 0 1 0 0 6 3 3 0 0 0 0-6M4 17c0-7 12-7 12 0']];

const views = new Map([...ofTeam, ...ofCluster, ...ofBoth, ...ofNode].map(([name, view]) => [name, view]));
// These have no item in the menu.
views.set('task', task);
views.set('image', image);

const app = document.getElementById('app');
const brand = () => h('a.brand', {href: '#/'}, h('img', {src: '/static/icon.svg', alt: '', width: 26, height: 26}), 'Skein');
const leave = () => action('Log out', () => logOut().then(redraw));
const focusContent = () => document.querySelector('main').focus({preventScroll: true});

/** @param {string} word */
const membership = word => ({inactive: 'In no cluster', active: 'A worker. Ask a manager to see the cluster.'})[word] ?? `The cluster's state here: ${word}`;

/** @param {string} theme */
function setTheme(theme) {
  localStorage.setItem('theme', theme);
  document.documentElement.dataset.theme = theme;
  redraw();
}

/**
 * @param {ReturnType<typeof me>} user
 * @param {string} current
 */
function sidebar(user, current) {
  const menu = state('menu', {open: false});
  /**
   * @param {string} title
   * @param {MenuItem[]} items
   */
  const group = (title, items) => [
    h('p.group', title),
    items.map(([name, , d]) => h('a', {href: href(name), 'aria-current': name === current && 'page'}, icon(d), sentence(name))),
  ];
  return h('header.sidebar', {class: menu.open && 'open'},
    button('Skip to content', focusContent, 'skip'),
    brand(),
    h('button.menu', {'aria-expanded': String(menu.open), onclick: () => ((menu.open = !menu.open), redraw())}, icon('M3 5h14M3 10h14M3 15h14'), 'Menu'),
    h('nav', {'aria-label': 'Main'}, user.cluster
      ? [group('Cluster', [...ofCluster, ...ofBoth]), user.admin && (session.Team ? group('Team', ofTeam) : group(`Node ${user.info.Name}`, ofNode))]
      : group(user.info.Name, [...ofNode, ...ofBoth])),
    h('div.account',
      h('p.muted', user.name ?? membership(user.info.Swarm?.LocalNodeState)),
      select('Theme', [['auto', 'Auto'], ['light', 'Light'], ['dark', 'Dark']], localStorage.getItem('theme'), setTheme),
      leave()));
}

function page() {
  if (session.ended) return h('main.welcome', brand(), login());
  if (outage()) return h('main.stack.alone', brand(), noQuorum(outage(), leave()));
  const user = me();
  if (!user.known) return h('main.welcome', brand(), h('h1', 'Connecting…'), user.error && failure(user.error));
  const [first, ...rest] = place();
  const name = first || (session.Team ? 'apps' : user.cluster ? 'overview' : 'containers');
  return [sidebar(user, {task: 'services', image: 'images'}[name] ?? name), h('main.stack', {key: location.hash, tabindex: -1}, content(name, rest))];
}

/**
 * @param {string} name
 * @param {string[]} rest
 */
function content(name, rest) {
  try {
    return views.get(name)?.(...rest) ?? [heading('Not found'), empty('The page has no such address.')];
  } catch (error) { // the navigation must go on working
    console.error(error);
    return [heading('This view has failed'), failure(error)];
  }
}

let loggingIn = false;

/** @type {string | undefined} */
let drawn; // the address

function draw() {
  if (loggingIn) return;
  const inTabs = document.activeElement.closest('.tabs');
  if (session.ended) document.querySelector('dialog')?.close();
  patch(app, page());
  stayCurrent();
  dropUnused();
  document.title = `${app.querySelector('h1')?.textContent ?? place().join(' ')} · Skein`;
  if (drawn !== undefined && drawn !== location.hash) {
    if (!inTabs) scrollTo(0, 0);
    focusContent();
    if (inTabs) /** @type {HTMLElement} */ (app.querySelector('.tabs [aria-current]'))?.focus();
  }
  drawn = location.hash;
}

async function enter() {
  loggingIn = true;
  const refusal = await logIn(takeProof());
  if (refusal && !session.ended) notify(`${sentence(refusal)}. You are still logged in as before.`, 'warn');
  forget();
  loggingIn = false;
  redraw();
}

addEventListener('redraw', batched(draw));
addEventListener('hashchange', () => {
  document.querySelector('dialog')?.close();
  if (location.hash.startsWith('#login=')) enter();
  else draw();
});
addEventListener('keydown', e => {
  const isTyping = /** @type {Element} */ (e.target).closest('input, textarea, select, dialog');
  /** @type {HTMLInputElement | null} */
  const filter = e.key === '/' && !isTyping && app.querySelector('[type=search]');
  if (!filter) return;
  e.preventDefault();
  filter.focus();
});
document.addEventListener('visibilitychange', () => {
  stayCurrent();
  if (!document.hidden) refresh({all: true});
});
matchMedia('(prefers-color-scheme: dark)').onchange = redraw; // a canvas does not follow by itself
setTheme(localStorage.getItem('theme') ?? 'auto');
enter();
