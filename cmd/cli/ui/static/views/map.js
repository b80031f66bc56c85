// The picture of the table of machines: each node with its use and its tasks.

import {h} from '../dom.js';
import {count, plain, sortBy, sum} from '../format.js';
import {badge, empty, heading, link, load, muted, note, search, select} from '../parts.js';
import {choices} from '../route.js';
import {redraw} from '../store.js';
import {lostNodesCard} from './app/health.js';
import {lossOf} from './lostnodes.js';
import {gauge, machines} from './machines.js';
import {blocks, describeTasks, legend, squares, summary} from './maptasks.js';
import {defaultLabel, groupNodes, labelKeys} from './nodegroups.js';
import {nodeBadges, role} from './nodes.js';
import {isJob} from './services.js';
import {hostname, servicesPath} from './tasks.js';

/** @typedef {{filter: string, label?: string}} View without a label, the default counts */

const maxNamed = 150; // with more tasks, each is a square

export function map() {
  /** @type {View} */
  const view = choices('map', {filter: ''});
  return [
    heading('Map', {
      about: 'Tasks by node. The larger a task, the more memory it uses.',
      actions: search('Filter tasks', view.filter, filter => ((view.filter = filter), redraw())),
    }),
    load(['/api/nodes', servicesPath, '/api/skein/containers'], (nodes, services, containers) => {
      const keys = labelKeys(nodes);
      const isChoiceValid = view.label === '' || keys.includes(view.label);
      const label = isChoiceValid ? view.label : defaultLabel(keys, services);
      return [
        lostNodesCard(nodes),
        unplaced(services, containers),
        h('div.tools', {key: 'tools'}, keys.length > 0 && labelChooser(view, keys, label), legend()),
        groups(nodes, containers, label, view.filter.trim().toLowerCase()),
      ];
    }),
  ];
}

/**
 * @param {View} view
 * @param {string[]} keys
 * @param {string} chosen
 */
function labelChooser(view, keys, chosen) {
  const options = [['', 'No groups'], ...keys.map(key => [key, `Group by ${plain(key)}`])];
  return select('Group nodes by', options, chosen, label => {
    view.label = label;
    redraw();
  });
}

/**
 * @param {docker.Node[]} allNodes
 * @param {api.TaskContainer[]} containers
 * @param {string} label
 * @param {string} wanted the filter, in lower case
 */
function groups(allNodes, containers, label, wanted) {
  const allTasks = describeTasks(containers);
  const tasks = wanted ? allTasks.filter(t => `${summary(t)} ${t.task.Node}`.toLowerCase().includes(wanted)) : allTasks;
  const byNode = Map.groupBy(tasks, t => t.task.NodeID);
  const nodes = sortBy(allNodes.filter(n => !wanted || byNode.has(n.ID)), hostname);
  if (!nodes.length) return empty('Nothing matches the filter.');

  const machineOf = machines();
  const drawTasks = tasks.length > maxNamed ? squares : blocks;
  /** @param {docker.Node} n */
  const tasksOf = n => byNode.get(n.ID) ?? [];

  /** @param {docker.Node} n */
  const nodeCard = n => h('section.card', {key: n.ID, class: lossOf(n) && 'lost'},
    h('div.title', h(label ? 'h3' : 'h2', link(hostname(n), 'nodes', n.ID)), nodeBadges(n)),
    muted(`${role(n)} · ${count(tasksOf(n).length, 'task')}`),
    gauge(machineOf(n).memory, 'Memory'),
    gauge(machineOf(n).cpu, 'CPUs'),
    drawTasks(tasksOf(n)));

  return groupNodes(nodes, label).map(group => h('section.group', {key: group.title},
    group.title && groupTitle(group.title, group.nodes, sum(group.nodes, n => tasksOf(n).length)),
    h('div.map', group.nodes.map(nodeCard))));
}

/**
 * @param {string} title
 * @param {docker.Node[]} nodes
 * @param {number} tasks
 */
function groupTitle(title, nodes, tasks) {
  const lost = nodes.filter(lossOf).length;
  return h('div.title',
    h('h2', plain(title)),
    muted(`${count(nodes.length, 'node')} · ${count(tasks, 'task')}`),
    lost > 0 && badge(`${count(lost, 'node')} lost`, 'bad'));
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
