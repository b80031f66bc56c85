// The tasks on the Map: their size shows their memory, and their colour and shape their health.

import {h} from '../dom.js';
import {bytes, compare, count, imageName, number, sum} from '../format.js';
import {go, href} from '../route.js';
import {judgement} from './app/health.js';
import {lostNodes} from './lostnodes.js';
import {taskUses} from './machines.js';

/**
 * @typedef {object} MapTask
 * @property {api.TaskContainer} task
 * @property {string} name
 * @property {Look} look
 * @property {string} status the look in words
 * @property {number | null} memory
 * @property {number} cells its area, from 1 to maxCells
 */

/** @typedef {keyof typeof looks} Look */

const looks = {
  healthy: {classes: 'good', legend: 'Healthy'},
  changing: {classes: 'busy hollow', legend: 'Starting or leaving'},
  degraded: {classes: 'warn', legend: 'Service degraded'},
  down: {classes: 'bad', legend: 'Service or node down'},
};

const maxCells = 12;
const minCellBytes = 4 * 2 ** 20; // or a cluster of tiny tasks would seem to have a hog
const maxSquares = 1000; // of one node
const squareSide = 11; // pixels, of a task of one cell

/**
 * @param {api.TaskContainer[]} tasks
 * @returns {MapTask[]}
 */
export function describeTasks(tasks) {
  const useOf = taskUses();
  const lost = lostNodes();
  const memories = tasks.map(task => useOf(task.Task).memory);
  const cellBytes = bytesPerCell(memories.filter(Boolean));

  return tasks.map((task, i) => ({
    task,
    name: task.Name.split('.').slice(0, -1).filter(part => part !== task.NodeID).join('.'),
    ...healthOf(task, lost.get(task.NodeID)),
    memory: memories[i],
    cells: Math.max(1, Math.round(memories[i] / cellBytes)),
  }));
}

/**
 * One scale serves all nodes, so that they can be compared. The largest task gets at most maxCells, and the average one at most two.
 * @param {number[]} memories
 */
function bytesPerCell(memories) {
  const largest = memories.reduce((a, b) => Math.max(a, b), 0);
  const mean = sum(memories, memory => memory) / (memories.length || 1);
  return Math.max(minCellBytes, largest / maxCells, mean / 2);
}

/**
 * @param {api.TaskContainer} task
 * @param {import('./lostnodes.js').Loss} [loss] of its node
 * @returns {{look: Look, status: string}}
 */
function healthOf(task, loss) {
  if (loss) return {look: 'down', status: `node ${loss}`};

  // A running task is not ready if it was told to stop, or if a new leader has not heard its node yet.
  const own = task.State === 'running' && !task.Ready ? 'not ready' : task.State;
  const service = judgement(task.ServiceID);
  const isOnlyStarting = service?.Reasons?.every(reason => reason.Code === 'starting' || reason.State === 'healthy');

  if (service?.State === 'down' && !isOnlyStarting) return {look: 'down', status: `${own}, service down`};
  if (service?.State === 'degraded') return {look: 'degraded', status: `${own}, service degraded`};
  return {look: task.Ready ? 'healthy' : 'changing', status: own};
}

/** @param {MapTask} t */
export const summary = t => `${t.name}: ${t.status}, ${t.memory ? `${bytes(t.memory)}, ` : ''}${imageName(t.task.Image)}`;

export const legend = () => h('div.legend', Object.values(looks).map(look => h('span', h('i.mark', {class: look.classes}), look.legend)));

/**
 * Sorts by cells and not by bytes, so that tasks do not swap places at each measurement.
 * @param {MapTask[]} tasks
 */
const largestFirst = tasks => tasks.toSorted((a, b) => b.cells - a.cells || compare(a.name, b.name));

/**
 * Named links in a grid of two columns. The smallest has room for its name.
 * @param {MapTask[]} tasks
 */
export const blocks = tasks => h('div.blocks', largestFirst(tasks).map(block));

/** @param {MapTask} t */
function block(t) {
  const columns = t.cells < 4 ? 1 : 2;
  const rows = Math.round(t.cells / columns);
  const {classes} = looks[t.look];

  return h('a', {key: t.task.Task, class: classes, style: `grid-area: span ${rows} / span ${columns}`, href: href('task', t.task.Task), title: summary(t)},
    h('span.name', h('i.mark', {class: classes}), t.name),
    h('span.unseen', ` ${t.status} `),
    t.cells > 1 && h('b', bytes(t.memory)));
}

/**
 * Thousands of links would be of no use to a keyboard: the node's own view lists its tasks.
 * @param {MapTask[]} tasks
 */
export function squares(tasks) {
  const shown = tasks.toSorted((a, b) => b.cells - a.cells).slice(0, maxSquares);

  /** @param {PointEvent} e */
  const at = e => shown[[...e.currentTarget.children].indexOf(e.target)];
  /** @param {MapTask} t */
  const square = t => h('i.mark', {class: looks[t.look].classes, style: t.cells > 1 && `--side: ${Math.round(squareSide * Math.sqrt(t.cells))}px`});

  return h('div.squares', {
    role: 'img',
    'aria-label': `${number(tasks.filter(t => t.look === 'healthy').length)} of ${count(tasks.length, 'task')} healthy`,
    onclick: e => at(e) && go('task', at(e).task.Task),
    onpointerover: e => at(e) && (e.target.title = summary(at(e))),
  }, shown.map(square), tasks.length > shown.length && '…');
}
