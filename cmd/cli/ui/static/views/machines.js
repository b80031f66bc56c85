// The leader's table of machines, which the Nodes page, a node's page and the Map share. A measurement can take seconds, can be refused,
// so views never wait for it, and every figure may be missing.

import {h} from '../dom.js';
import {valuesOf} from '../figures.js';
import {bytes, number} from '../format.js';
import {muted, optional} from '../parts.js';
import {lossOf} from './lostnodes.js';

/**
 * @typedef {object} Resource the memory, CPU or disk of a node
 * @property {number} size 0 if unknown
 * @property {(amount: number) => string} format
 * @property {number | null} used null if it was not measured
 * @property {string} usedText
 * @property {string} [shareText] how much of what is used falls to tasks
 * @property {number} [reserved]
 */

/**
 * @typedef {object} Machine
 * @property {Resource} memory
 * @property {Resource} cpu
 * @property {Resource} disk
 * @property {number} [tasks] that run
 * @property {series.Stop[]} stops
 * @property {boolean} neededForQuorum
 */

/** @typedef {{cpus: number | null, memory: number | null}} TaskUse */

/**
 * Returns a function that looks up the row of a node.
 * @returns {(node: docker.Node) => Machine}
 */
export function machines() {
  const measured = new Map(optional('/api/skein/series?kind=node', {slow: true}).map(series => [series.ID, series]));
  return node => machineOf(node, measured.get(node.ID));
}

/**
 * Returns a function that looks up what a task uses.
 * @returns {(id: string) => TaskUse}
 */
export function taskUses() {
  const measured = new Map(optional('/api/skein/series?kind=task', {slow: true}).map(series => [series.ID, series]));
  return id => ({cpus: newest(measured.get(id), 'CPUs'), memory: newest(measured.get(id), 'MemoryBytes')});
}

/**
 * @param {series.Series | undefined} series
 * @param {import('../figures.js').Figure} figure
 */
const newest = (series, figure) => (series?.Points?.length ? valuesOf(series, figure).at(-1) : null);

/**
 * @param {docker.Node} node
 * @param {series.Series} [row]
 * @returns {Machine}
 */
function machineOf(node, row) {
  // The figures of a lost node are those of before, until the next measurement.
  const series = lossOf(node) ? undefined : row;
  const point = series?.Points?.at(-1);

  /** @param {import('../figures.js').Figure} figure */
  const measured = figure => {
    const value = newest(series, figure);
    return series?.Problem && !value ? null : value;
  };

  const {NanoCPUs = 0, MemoryBytes = 0} = node.Description?.Resources ?? {};
  const cpus = measured('CPUs');
  const disk = measured('DiskBytes');
  return {
    memory: {
      size: MemoryBytes,
      format: bytes,
      reserved: point?.ReservedMemoryBytes,
      ...memoryUse(MemoryBytes, point?.AvailableMemoryBytes, measured('MemoryBytes')),
    },
    cpu: {size: NanoCPUs / 1e9, format: number, reserved: point?.ReservedCPUs, used: cpus, usedText: `${number(cpus ?? 0)} used`},
    disk: {size: point?.TotalDiskBytes ?? 0, format: bytes, used: disk, usedText: `${bytes(disk ?? 0)} used`},
    tasks: point?.Tasks,
    stops: series?.Stops ?? [],
    neededForQuorum: Boolean(series?.NeededForQuorum),
  };
}

/**
 * The kernel's figure also covers what runs outside of tasks. Without it, only the sum of the tasks is known.
 * @param {number} size
 * @param {number | undefined} available
 * @param {number | null} ofTasks
 */
function memoryUse(size, available, ofTasks) {
  const inTasks = `${bytes(ofTasks ?? 0)} in tasks`;
  if (!available) return {used: ofTasks, usedText: inTasks};
  return {used: Math.max(0, size - available), usedText: `${bytes(available)} available`, shareText: ofTasks > 0 ? inTasks : ''};
}

/**
 * A resource's size, a bar of what is used, and a thin one of what is reserved. The two overlap, so they cannot be stacked.
 * In a table it sorts by the share that is used.
 * @param {Resource} resource
 * @param {string} [title] where no column names it
 */
export function gauge({size, format, used, usedText, shareText, reserved}, title) {
  const isMeasured = size > 0 && used !== null;

  /** @param {number} amount */
  const percent = amount => Math.min(100, (100 * amount) / size);
  /**
   * @param {string} kind
   * @param {number} amount
   */
  const fill = (kind, amount) => amount > 0 && h('span', {class: kind, style: `width: ${percent(amount).toFixed(1)}%`});

  return h('data.gauge', {value: isMeasured ? Math.round(100 * percent(used)) : ''},
    h('span.size', title && h('b', title), size > 0 ? h('span', format(size)) : muted('not measured')),
    isMeasured && h('span.bar', {'aria-hidden': 'true'}, fill('used', used), fill('reserved', reserved)),
    h('span.figures',
      isMeasured && h('span', usedText),
      isMeasured && shareText && h('span', shareText),
      reserved > 0 && h('span.reservation', `${format(reserved)} reserved`)));
}
