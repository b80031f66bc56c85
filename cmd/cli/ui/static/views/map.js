// Each node with its tasks.

import {h} from '../dom.js';
import {count, imageName, number, sortBy} from '../format.js';
import {heading, link, load, muted, note, search} from '../parts.js';
import {go, href, state} from '../route.js';
import {redraw} from '../store.js';
import {nodeBadges, role} from './nodes.js';
import {isJob} from './services.js';
import {hostname, servicesPath} from './tasks.js';

const maxNamed = 150; // with more tasks, each is a square
const maxSquares = 1000; // of one node
const hues = 5;

/** @param {api.TaskContainer} t */
const label = t => t.Name.split('.').slice(0, -1).filter(part => part !== t.NodeID).join('.');

/** @param {api.TaskContainer} t */
const condition = t => (t.Ready || t.State !== 'running' ? t.State : 'leaving');

/** @param {api.TaskContainer} t */
const summary = t => `${label(t)}: ${condition(t)}, ${imageName(t.Image)}`;

export function map() {
  const view = state('map', {filter: ''});
  return [
    heading('Map', {
      about: 'Tasks by node, coloured by service. Hollow ones are starting or leaving.',
      actions: search('Filter tasks', view.filter, filter => ((view.filter = filter), redraw())),
    }),
    load(['/api/nodes', servicesPath, '/api/skein/containers'], (nodes, services, all) => {
      const wanted = view.filter.trim().toLowerCase();
      const tasks = wanted ? all.filter(t => `${summary(t)} ${t.Node}`.toLowerCase().includes(wanted)) : all;
      const byNode = Map.groupBy(tasks, t => t.NodeID);
      const hue = new Map(sortBy(services, s => s.Spec.Name).map((s, i) => [s.ID, i % hues]));
      /** @param {api.TaskContainer} t */
      const look = t => `hue${hue.get(t.ServiceID) ?? 0}${t.Ready ? '' : ' hollow'}`;
      return [
        unplaced(services, all),
        h('div.map', sortBy(nodes.filter(n => !wanted || byNode.has(n.ID)), hostname).map(n => {
          const own = byNode.get(n.ID) ?? [];
          return h('section.card', {key: n.ID},
            h('div.title', h('h2', link(hostname(n), 'nodes', n.ID)), nodeBadges(n)),
            muted(`${role(n)} · ${count(own.length, 'task')}`),
            (tasks.length > maxNamed ? squares : chips)(own, look));
        })),
      ];
    }),
  ];
}

/**
 * @param {docker.Service[]} services
 * @param {api.TaskContainer[]} tasks
 */
function unplaced(services, tasks) {
  const placed = Map.groupBy(tasks, t => t.ServiceID);
  const waiting = services.filter(s => !isJob(s))
    .map(s => ({name: s.Spec.Name, n: s.ServiceStatus.DesiredTasks - (placed.get(s.ID)?.length ?? 0)}))
    .filter(({n}) => n > 0);
  return waiting.length > 0 && note('warn', 'On no node: ', waiting.map(({name, n}, i) => [i > 0 && ', ', `${count(n, 'task')} of `, link(name, 'services', name)]));
}

/**
 * @param {api.TaskContainer[]} tasks
 * @param {(task: api.TaskContainer) => string} look
 */
const chips = (tasks, look) =>
  h('div.chips', sortBy(tasks, label).map(t => h('a', {key: t.Task, class: look(t), href: href('task', t.Task), title: summary(t)}, label(t), !t.Ready && ` ${condition(t)}`)));

/**
 * Thousands of links would be of no use to a keyboard: the node's own view lists its tasks.
 * @param {api.TaskContainer[]} tasks
 * @param {(task: api.TaskContainer) => string} look
 */
function squares(tasks, look) {
  /** @param {PointEvent} e */
  const at = e => tasks[[...e.currentTarget.children].indexOf(e.target)];
  return h('div.squares', {
    role: 'img',
    'aria-label': `${number(tasks.filter(t => t.Ready).length)} of ${count(tasks.length, 'task')} ready`,
    onclick: e => at(e) && go('task', at(e).Task),
    onpointerover: e => at(e) && (e.target.title = summary(at(e))),
  }, tasks.slice(0, maxSquares).map(t => h('i', {class: look(t)})), tasks.length > maxSquares && '…');
}
