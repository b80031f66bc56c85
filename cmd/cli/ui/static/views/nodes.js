import {get, post, url} from '../api.js';
import {action, dialog, notify} from '../dialog.js';
import {h} from '../dom.js';
import {bytes, count, sortBy} from '../format.js';
import {badge, button, card, code, facts, heading, json, link, load, note, pairs, tabs, time} from '../parts.js';
import {me} from '../store.js';
import {table} from '../table.js';
import {lostNodesCard} from './app/health.js';
import {lossOf} from './lostnodes.js';
import {gauge, machines, taskUses} from './machines.js';
import {charts} from './metrics.js';
import {planStep} from './plan.js';
import {stopsAnything, stopsByCause, stopsCell, stopsTitle} from './stops.js';
import {hostname, naming, servicesPath, tasksPath, taskTable} from './tasks.js';
import {why} from './why.js';

/** @param {docker.Node} n */
export const role = n => (n.ManagerStatus?.Leader ? 'leader' : n.Spec.Role);

/** @param {docker.Node} n */
export function nodeBadges(n) {
  const words = new Set([lossOf(n) ?? n.Status.State]);
  if (n.Spec.Availability !== 'active') words.add(n.Spec.Availability);
  if (n.ManagerStatus?.Reachability === 'unreachable') words.add('unreachable');
  return [...words].map(word => [badge(word), ' ']);
}

/** @param {docker.Node} n */
const cpus = n => (n.Description?.Resources?.NanoCPUs ?? 0) / 1e9;

/** @param {docker.Node} n */
const memory = n => n.Description?.Resources?.MemoryBytes ?? 0;

/**
 * The message of a node that is held back would repeat the leader's condition.
 * @param {docker.Node} n
 */
const ownMessage = n => (lossOf(n) === 'unreachable' ? '' : n.Status.Message);

/** @param {docker.Node} n */
const hasLabels = n => Object.keys(n.Spec.Labels ?? {}).length > 0;

/** @type {Columns<docker.Node>} */
const briefColumns = {
  Node: n => link(hostname(n), 'nodes', n.ID),
  State: nodeBadges,
  Role: role,
};

/** @param {docker.Node[]} list */
export const briefNodeTable = list => table('nodes', list, briefColumns);

/** @param {docker.Node[]} list */
function nodeTable(list) {
  const machineOf = machines();
  const rows = list.map(machineOf);

  return h('div.machines', {key: 'machines'}, table('nodes', list, {
    ...briefColumns,
    Address: n => code(n.Status.Addr),
    CPUs: n => gauge(machineOf(n).cpu),
    Memory: n => gauge(machineOf(n).memory),
    Version: n => n.Description?.Engine?.EngineVersion,
    Disk: rows.some(m => m.disk.size > 0) && (n => gauge(machineOf(n).disk)),
    Tasks: rows.some(m => m.tasks > 0) && (n => machineOf(n).tasks),
    Labels: list.some(hasLabels) && (n => pairs(n.Spec.Labels)),
    [stopsTitle]: rows.some(stopsAnything) && (n => stopsCell(machineOf(n), n.ID)),
  }, {largestFirst: ['CPUs', 'Memory', 'Disk', 'Tasks'], remark: ownMessage}));
}

/**
 * @param {string} [id]
 * @param {string} [tab]
 */
export const nodes = (id, tab) =>
  (id ? load(url`/api/nodes/${id}`, (/** @type {docker.Node} */ n) => node(n, id, tab))
    : [heading('Nodes'), load('/api/nodes', list => [lostNodesCard(list), nodeTable(sortBy(list, hostname))])]);

/**
 * @param {docker.Node} node
 * @param {'active' | 'pause' | 'drain'} Availability
 */
async function setAvailability({ID}, Availability) {
  /** @type {docker.Node} */
  const {Spec, Version} = await get(url`/api/nodes/${ID}`);
  await post(url`/api/nodes/${ID}/update?version=${Version.Index}`, {...Spec, Availability});
}

/** @param {docker.Node} n */
const drain = n => dialog(`Drain ${hostname(n)}`, () => planStep(post(url`/api/skein/drains/${n.ID}/plan`), 'Drain', async () => {
  await setAvailability(n, 'drain');
  notify(`Draining ${hostname(n)}.`);
}, {none: 'No task would move. The node gets no new ones.'}));

/**
 * @param {docker.Node} n
 * @param {string} id
 * @param {string} [tab]
 */
function node(n, id, tab) {
  const {Availability} = n.Spec;
  return [
    heading(hostname(n), {
      status: nodeBadges(n),
      about: [role(n), n.Status.Addr, cpus(n) && count(cpus(n), 'CPU'), memory(n) && bytes(memory(n))].filter(Boolean).join(' · '),
      actions: me().admin && [
        why('node', n.ID),
        Availability === 'active'
          ? action('Pause', () => setAvailability(n, 'pause'), `${hostname(n)} keeps its tasks and gets no new ones.`)
          : action('Activate', () => setAvailability(n, 'active'), `${hostname(n)} takes tasks again.`, 'primary'),
        Availability !== 'drain' && button('Drain', () => drain(n)),
      ],
    }),
    lostNodesCard([n]) || (n.Status.Message && note('warn', n.Status.Message)),
    machineCard(n),
    tabs(['nodes', id], tab, {
      Tasks: () => load([tasksPath('node', n.ID), servicesPath], (/** @type {docker.Task[]} */ tasks, services) =>
        taskTable(tasks, naming(services), {useOf: taskUses()})),
      Usage: me().seesNodeFigures && (() => charts('node', n.ID)),
      Details: () => card('Node', facts({
        ID: code(n.ID), Architecture: n.Description?.Platform?.Architecture, Version: n.Description?.Engine?.EngineVersion, Joined: time(n.CreatedAt),
      })),
      JSON: () => json(n),
    }),
  ];
}

/**
 * The node's row of the table of machines.
 * @param {docker.Node} n
 */
function machineCard(n) {
  const machine = machines()(n);
  return h('section.card', {key: 'machine', 'aria-label': 'Machine'},
    h('div.gauges', gauge(machine.memory, 'Memory'), gauge(machine.cpu, 'CPUs'), machine.disk.size > 0 && gauge(machine.disk, 'Disk')),
    facts({'Running tasks': machine.tasks, Labels: pairs(n.Spec.Labels), [stopsTitle]: stopsByCause(machine)}));
}
