import {url} from '../api.js';
import {h} from '../dom.js';
import {compare, imageName, number, plain, shortID} from '../format.js';
import {logs} from '../logs.js';
import {badge, card, checkbox, code, facts, heading, json, lines, link, load, note, optional, tabs, time, withNodeNames} from '../parts.js';
import {state} from '../route.js';
import {me, redraw} from '../store.js';
import {size, table} from '../table.js';
import {terminal} from '../terminal.js';
import {lostNodes} from './lostnodes.js';
import {why} from './why.js';

export const servicesPath = '/api/services?status=true';

/** @type {WeakMap<docker.Service[], Map<string, docker.Service>>} */
const indexes = new WeakMap(); // a table asks for each of its rows

/**
 * Returns a service with all its ports, and without ServiceStatus. The list of servicesPath omits ports that have a host address.
 * @param {string} id
 * @returns {docker.Service | undefined} nothing until the list of services has arrived
 */
export function serviceByID(id) {
  const list = optional('/api/services');
  if (!indexes.has(list)) indexes.set(list, new Map(list.map(s => [s.ID, s])));
  return indexes.get(list).get(id);
}

/**
 * @param {'service' | 'node'} kind
 * @param {string} id
 */
export const tasksPath = (kind, id) => url`/api/tasks?filters=${JSON.stringify({[kind]: {[id]: true}})}`;
export const stackLabel = 'com.docker.stack.namespace';

/** @param {docker.Service | docker.Secret} object */
export const stackOf = object => object.Spec.Labels?.[stackLabel];

/** @param {Pick<docker.Node, 'ID' | 'Description'>} node */
export const hostname = node => node.Description?.Hostname ?? node.ID;

/** @param {docker.Task} task */
export const runs = task => task.Status.State === 'running';

/** @param {docker.Task} task */
const ended = task => ['complete', 'shutdown', 'failed', 'rejected', 'remove', 'orphaned'].includes(task.Status.State);

/**
 * A task keeps the state that its node reported last, so it seems to run on a node that is lost.
 * @param {docker.Task} task
 * @param {ReturnType<typeof lostNodes>} lost
 */
function taskBadge(task, lost) {
  if (!ended(task) && lost.has(task.NodeID)) return badge(`node ${lost.get(task.NodeID)}`, 'bad');
  return task.Status.State === 'ready' ? badge('ready', 'busy') : badge(task.Status.State);
}

/**
 * A cell that sorts by its value. 100 % is one core.
 * @param {number} cpus
 */
const cpuShare = cpus => h('data', {value: Math.round(cpus * 1e6)}, `${number(cpus * 100)} %`);

/**
 * The managers record the ids of nodes and of their accounts, where a person wants names. A user is named as in the sidebar.
 * @param {string} [text]
 */
export const withHostnames = (text = '') => withNodeNames(text)
  .replace(/^user (?=\S+$)/, '')
  .replace(/\buid (\d+) on node /g, (_, uid) => (uid === '0' ? 'root on ' : `local user ${uid} on `));

/** @param {string} [name] of a task's container, such as shop_web.1.ID */
export const withoutTaskID = (name = '') => name.replace(/\.[0-9a-z]{25}$/, '');

/**
 * Names the author of a deploy as all other authors are named. Without a user of the cluster, it adds who the client said it was.
 * @param {{Author?: string, ClaimedBy?: string}} deploy
 */
export function deployedBy({Author, ClaimedBy}) {
  const author = withHostnames(Author);
  const saysMore = ClaimedBy && ClaimedBy.replace('@', ' on ') !== author;
  return saysMore ? `${author} (${ClaimedBy})` : author;
}

/**
 * Returns functions that name a task of the services, and its node.
 * @param {Pick<docker.Service, 'ID' | 'Spec'>[]} services
 */
export function naming(services) {
  const names = new Map(services.map(s => [s.ID, s.Spec.Name]));
  for (const n of optional('/api/nodes')) names.set(n.ID, hostname(n));
  /** @param {string} [id] */
  const of = id => names.get(id) ?? shortID(id ?? '');
  /** @param {docker.Task} task */
  const node = task => of(task.NodeID);
  /** @param {docker.Task} task */
  const name = task => `${of(task.ServiceID)}.${task.Slot ?? node(task)}`;
  return {name, node, both: (/** @type {docker.Task} */ task) => `${name(task)}@${node(task)}`};
}

/**
 * @param {docker.Task[]} tasks
 * @param {ReturnType<typeof naming>} names
 */
export const taskTerminal = (tasks, names) =>
  terminal(tasks.filter(runs).map(t => [t.Status.ContainerStatus?.ContainerID, names.both(t)]).sort((a, b) => compare(a[1], b[1])));

/**
 * @param {docker.Task[]} tasks
 * @param {ReturnType<typeof naming>} names
 * @param {{all?: boolean, useOf?: (id: string) => import('./machines.js').TaskUse}} [options] useOf adds CPU and memory
 */
export function taskTable(tasks, names, {all = false, useOf} = {}) {
  const view = state('ended tasks', {all});
  const shown = tasks.filter(t => view.all || !ended(t) || t.DesiredState === 'running');
  shown.sort((a, b) => (a.ServiceID === b.ServiceID && a.Slot ? a.Slot - b.Slot : compare(names.name(a), names.name(b))) || b.CreatedAt.localeCompare(a.CreatedAt));

  const lost = lostNodes();
  /**
   * @param {docker.Task} task
   * @param {'cpus' | 'memory'} figure
   * @param {(value: number) => Content} draw
   */
  const use = (task, figure, draw) => {
    const value = runs(task) && !lost.has(task.NodeID) ? useOf(task.ID)[figure] : null;
    return value !== null && draw(value);
  };

  return table('tasks', shown, {
    Task: t => link(names.name(t), 'task', t.ID),
    State: t => taskBadge(t, lost),
    CPU: Boolean(useOf) && (t => use(t, 'cpus', cpuShare)),
    Memory: Boolean(useOf) && (t => use(t, 'memory', size)),
    Node: t => t.NodeID && link(names.node(t), 'nodes', t.NodeID),
    Image: t => code(imageName(t.Spec.ContainerSpec?.Image)),
    Since: t => time(t.Status.Timestamp),
    Reason: shown.some(t => t.Status.Err) && (t => plain(withNodeNames(t.Status.Err ?? ''))),
  }, {
    tools: checkbox('Show ended tasks', view.all, on => ((view.all = on), redraw())),
    largestFirst: ['CPU', 'Memory'],
    sort: useOf && 'Memory',
  });
}

/**
 * @param {string} id
 * @param {string} [tab]
 */
export const task = (id, tab) => load(url`/api/tasks/${id}`, (/** @type {docker.Task} */ t) => load(url`/api/services/${t.ServiceID}`, (/** @type {docker.Service} */ service) => {
  const names = naming([service]);
  const container = t.Status.ContainerStatus;
  return [
    heading(names.name(t), {
      status: taskBadge(t, lostNodes()),
      actions: why('task', t.ID),
      about: ['Task of ', link(service.Spec.Name, 'services', service.Spec.Name), t.NodeID && [' on ', link(names.node(t), 'nodes', t.NodeID)]],
    }),
    t.Status.Err && note('bad', plain(withNodeNames(t.Status.Err))),
    tabs(['task', id], tab, {
      Logs: container && (() => logs(url`/api/tasks/${id}/logs`, {scope: {stack: stackOf(service), service: service.Spec.Name, task: t.ID}})),
      Terminal: container && me().mayChangeService(stackOf(service), service.Spec.Name) && (() => taskTerminal([t], names)),
      Details: () => card('Task', facts({
        ID: code(t.ID),
        Image: code(t.Spec.ContainerSpec?.Image),
        Container: container?.ContainerID && link(shortID(container.ContainerID), 'containers', container.ContainerID),
        'Desired state': t.DesiredState,
        'Exit code': ended(t) && container?.ExitCode,
        Addresses: lines(t.NetworksAttachments?.map(a => `${a.Addresses?.join(', ') ?? 'none'} on ${a.Network.Spec.Name}`)),
        Created: time(t.CreatedAt),
      })),
      JSON: () => json(t),
    }),
  ];
}));
