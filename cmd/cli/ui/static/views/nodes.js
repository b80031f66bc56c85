import {get, post, url} from '../api.js';
import {action, dialog, notify} from '../dialog.js';
import {bytes, count, sortBy} from '../format.js';
import {badge, button, card, code, facts, heading, json, link, load, muted, note, pairs, tabs, time} from '../parts.js';
import {me} from '../store.js';
import {size, table} from '../table.js';
import {charts} from './metrics.js';
import {planStep} from './plan.js';
import {hostname, naming, servicesPath, tasksPath, taskTable} from './tasks.js';
import {why} from './why.js';

/** @param {docker.Node} n */
export const role = n => (n.ManagerStatus?.Leader ? 'leader' : n.Spec.Role);

/** @param {docker.Node} n */
export const nodeBadges = n => [
  badge(n.Status.State), ' ', n.Spec.Availability !== 'active' && badge(n.Spec.Availability), ' ', n.ManagerStatus?.Reachability === 'unreachable' && badge('unreachable'),
];

/** @param {docker.Node} n */
const cpus = n => (n.Description?.Resources?.NanoCPUs ?? 0) / 1e9;

/** @param {docker.Node} n */
const memory = n => n.Description?.Resources?.MemoryBytes ?? 0;

/**
 * @param {docker.Node[]} list
 * @param {{brief?: boolean}} [options]
 */
export const nodeTable = (list, {brief} = {}) => table('nodes', list, {
  Node: n => link(hostname(n), 'nodes', n.ID),
  State: nodeBadges,
  Role: role,
  Address: !brief && (n => code(n.Status.Addr)),
  CPUs: !brief && (n => cpus(n) || muted('not measured')),
  Memory: !brief && (n => (memory(n) ? size(memory(n)) : muted('not measured'))),
  Version: !brief && (n => n.Description?.Engine?.EngineVersion),
  Message: list.some(n => n.Status.Message) && (n => n.Status.Message),
});

/**
 * @param {string} [id]
 * @param {string} [tab]
 */
export const nodes = (id, tab) =>
  (id ? load(url`/api/nodes/${id}`, (/** @type {docker.Node} */ n) => node(n, id, tab))
    : [heading('Nodes'), load('/api/nodes', list => nodeTable(sortBy(list, hostname)))]);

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
  const {Availability, Labels} = n.Spec;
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
    n.Status.Message && note('warn', n.Status.Message),
    tabs(['nodes', id], tab, {
      Tasks: () => load([tasksPath('node', n.ID), servicesPath], (/** @type {docker.Task[]} */ tasks, services) => taskTable(tasks, naming(services))),
      Usage: () => charts('node', n.ID),
      Details: () => card('Node', facts({
        ID: code(n.ID), Architecture: n.Description?.Platform?.Architecture, Version: n.Description?.Engine?.EngineVersion, Labels: pairs(Labels), Joined: time(n.CreatedAt),
      })),
      JSON: () => json(n),
    }),
  ];
}
