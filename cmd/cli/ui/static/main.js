// The frame of the page: login, navigation and the choice of a view.

import {logIn, logOut, session} from './api.js';
import {action, notify} from './dialog.js';
import {batched, h, patch} from './dom.js';
import {sentence} from './format.js';
import {home, navigation} from './menu.js';
import {button, empty, failure, heading, icon, note, select} from './parts.js';
import {place, state} from './route.js';
import {awaitedRights, dropUnused, forget, me, outage, redraw, refresh, stayCurrent} from './store.js';
import {discardDeployedDrafts} from './views/app/drafts.js';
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
import {task, withHostnames} from './views/tasks.js';
import {volumes} from './views/volumes.js';

/** @typedef {(...rest: string[]) => Content} View gets the rest of the place as arguments */

/**
 * The views by the first part of their address. People keep links to them, so none is renamed.
 * @type {Map<string, View>}
 */
const views = new Map(Object.entries({
  apps, containers, deploys, events: activity, image, images, jobs, map, networks, nodes, overview, routes, secrets,
  services, sessions, task, volumes,
}));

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
  return h('header.sidebar', {class: menu.open && 'open'},
    button('Skip to content', focusContent, 'skip'),
    brand(),
    h('button.menu', {'aria-expanded': String(menu.open), onclick: () => ((menu.open = !menu.open), redraw())}, icon('M3 5h14M3 10h14M3 15h14'), 'Menu'),
    navigation(current),
    h('div.account',
      h('p.muted', withHostnames(user.name) || membership(user.info.Swarm?.LocalNodeState)),
      select('Theme', [['auto', 'Auto'], ['light', 'Light'], ['dark', 'Dark']], localStorage.getItem('theme'), setTheme),
      leave()));
}

function page() {
  if (session.ended) return h('main.welcome', brand(), login());
  if (outage()) return h('main.stack.alone', brand(), noQuorum(outage(), leave()));
  const user = me();
  if (!user.known) return h('main.welcome', brand(), h('h1', 'Connecting…'), user.error && [failure(user.error), leave()]);
  discardDeployedDrafts();
  const [first, ...rest] = place();
  const name = first || home();
  return [sidebar(user, name), h('main.stack', {key: location.hash, tabindex: -1}, withRights(content(name, rest)))];
}

/**
 * Holds a view back until the rights that it has asked for are known, so that its tabs and buttons do not move under the pointer.
 * @param {Content} view
 */
function withRights(view) {
  const awaited = awaitedRights();
  if (awaited.some(entry => !entry.error)) return h('p.empty.loading', 'Loading…');

  const problem = awaited[0]?.error.message;
  return [problem && note('warn', `Your rights are not known, so no changes are offered: ${problem}`), view];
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
