// The menu. It only arranges the addresses of main.js, so moving an entry breaks no bookmark.

import {session} from './api.js';
import {h} from './dom.js';
import {sentence} from './format.js';
import {icon} from './parts.js';
import {href} from './route.js';
import {me} from './store.js';

/** @type {Record<string, string>} */
const icons = {
  apps: 'M3 4h14v12H3zM3 8h14M5.5 6h.1',
  containers: 'M10 2l7 4v8l-7 4-7-4V6zM3 6l7 4 7-4M10 10v8',
  deploys: 'M10 13V3M6 7l4-4 4 4M3 13v4h14v-4',
  events: 'M2 10h4l2-6 4 12 2-6h4',
  images: 'M3 7h10v10H3zM7 7V3h10v10h-4',
  networks: 'M8 3h4v4H8zM3 13h4v4H3zM13 13h4v4h-4zM10 7v3M5 13v-3h10v3',
  overview: 'M3 3h14v6H3zM3 11h14v6H3zM6 6h1M6 14h1',
  routes: 'M2 10h5l4-5h6M7 10l4 5h6M15 3l2 2-2 2M15 13l2 2-2 2',
  volumes: 'M4 5c0-3 12-3 12 0s-12 3-12 0v10c0 3 12 3 12 0V5M4 10c0 3 12 3 12 0',
};

const ofCluster = ['apps', 'deploys', 'routes', 'volumes', 'events', 'overview'];
const ofMachine = ['containers', 'images', 'volumes', 'networks', 'events'];

/** @type {Record<string, string>} */
const titles = {overview: 'Cluster'};

/**
 * The entry that is marked for a view without one of its own.
 * @type {Map<string, string>}
 */
const parents = new Map([['task', 'services'], ['image', 'images']]);

/** @returns {string[]} */
const firstLevel = () => (me().cluster ? ofCluster : ofMachine);

/** @returns {string} the view that the web UI opens on */
export const home = () => firstLevel()[0];

/** @returns {string[]} the entries below "Cluster" */
function secondLevel() {
  const forAll = ['nodes', 'map', 'services', 'jobs', 'secrets', 'networks'];
  const forAdmins = session.Team ? ['sessions'] : ['containers', 'images'];
  return me().admin ? [...forAll, ...forAdmins] : forAll;
}

/** @param {string} view the name of the one that is shown */
export function navigation(view) {
  const current = parents.get(view) ?? view;
  /** @param {string} name */
  const target = name => ({key: name, href: href(name), 'aria-current': name === current && 'page'});
  const isUnfolded = current === 'overview' || secondLevel().includes(current);
  return h('nav', {'aria-label': 'Main'},
    firstLevel().map(name => h('a', target(name), icon(icons[name]), titles[name] ?? sentence(name))),
    me().cluster && h('div.submenu', {class: !isUnfolded && 'folded', role: 'group', 'aria-label': 'Cluster'},
      secondLevel().map(name => h('a', target(name), sentence(name)))));
}
