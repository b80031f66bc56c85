import {post, request, session, url} from '../api.js';
import {action, confirmed} from '../dialog.js';
import {bytes, imageName, number, plain, sortBy} from '../format.js';
import {logs} from '../logs.js';
import {badge, card, code, facts, heading, json, lines, link, load, note, pairs, tabs, time} from '../parts.js';
import {go} from '../route.js';
import {me} from '../store.js';
import {table} from '../table.js';
import {terminal} from '../terminal.js';
import {stackLabel} from './tasks.js';

export const containersPath = '/api/containers/json?all=1';

/** @param {docker.Labels} [labels] */
const taskOf = labels => labels?.['com.docker.swarm.task.id'];

/** @param {docker.Labels} [labels] */
export const serviceOf = labels => labels?.['com.docker.swarm.service.name'];

/** @param {docker.ListedContainer} c */
const nameOf = c => c.Names[0].slice(1).replace(`.${taskOf(c.Labels)}`, '');

/** @param {docker.ListedContainer} c */
export const containerLink = c => link(nameOf(c), 'containers', c.Id);

/**
 * A task's container runs once: its service starts the next.
 * @param {string} id
 * @param {string} name
 * @param {string} status
 * @param {docker.Labels} [labels]
 */
function controls(id, name, status, labels) {
  /**
   * @param {string} text
   * @param {string} done
   */
  const verb = (text, done) => action(text, () => post(url`/api/containers/${id}/${text.toLowerCase()}`), `${done} ${name}.`);
  if (taskOf(labels)) return me().cluster && link('Task', 'task', taskOf(labels));
  if (!me().admin) return null;
  if (status === 'paused') return [verb('Unpause', 'Unpaused'), verb('Stop', 'Stopped')];
  if (['running', 'restarting'].includes(status)) return [verb('Stop', 'Stopped'), verb('Restart', 'Restarted')];
  return [
    verb('Start', 'Started'),
    !session.Team && confirmed('Remove', name, 'Its files and its log are deleted. Its volumes stay.', () => request('DELETE', url`/api/containers/${id}`).then(() => go('containers'))),
  ];
}

/**
 * @param {string} [id]
 * @param {string} [tab]
 */
export const containers = (id, tab) => (id ? load(url`/api/containers/${id}/json`, (/** @type {docker.Container} */ c) => container(c, id, tab)) : [
  heading('Containers', {about: `On ${me().info.Name}`}),
  load(containersPath, list => table('containers', sortBy(list, c => `${c.State !== 'running'} ${nameOf(c)}`), {
    Container: containerLink,
    State: c => badge(c.State),
    Project: list.some(c => c.Labels?.['com.docker.compose.project']) && (c => c.Labels?.['com.docker.compose.project']),
    Image: c => code(imageName(c.Image)),
    Ports: c => lines([...new Set(c.Ports?.filter(p => p.PublicPort).map(p => `${p.PublicPort} → ${p.PrivatePort}/${p.Type}`))]),
    Status: c => c.Status,
    Actions: c => controls(c.Id, nameOf(c), c.State, c.Labels),
  }, {none: ['No containers. Start one with ', code('skein run'), '.']})),
]);

/**
 * @param {docker.Container} c
 * @param {string} id
 * @param {string} [tab]
 */
function container(c, id, tab) {
  const name = c.Name.slice(1);
  const mayEnter = me().mayChangeService(c.Config.Labels?.[stackLabel], serviceOf(c.Config.Labels));
  return [
    heading(name, {
      status: [badge(c.State.Status), c.State.Health && badge(c.State.Health.Status)],
      about: code(imageName(c.Config.Image)),
      actions: controls(c.Id, name, c.State.Status, c.Config.Labels),
    }),
    (c.State.Error || c.State.OOMKilled) && note('bad', plain(c.State.Error || 'It ran out of memory.')),
    tabs(['containers', id], tab, {
      Logs: () => logs(logPath(c), {run: c.State.StartedAt, scope: searchScope(c.Config.Labels)}),
      Terminal: mayEnter && (() => terminal(c.State.Running && c.State.Status !== 'paused' ? [[c.Id, name]] : [])),
      Details: () => [
        card('Container', facts({
          ID: code(c.Id),
          Command: code([c.Path, ...(c.Args ?? [])].join(' ')),
          Started: time(c.State.StartedAt),
          'Exit code': c.State.Status === 'exited' && c.State.ExitCode,
          Restarts: c.RestartCount,
          Networks: lines(Object.entries(c.NetworkSettings?.Networks ?? {}).map(([network, e]) => [network, ' ', code(e.IPAddress)])),
          Mounts: lines(c.Mounts?.map(m => `${m.Name || m.Source || m.Type} at ${m.Destination}`)),
          Labels: pairs(c.Config.Labels),
        })),
        c.State.Running && usage(c.Id),
      ],
      JSON: () => json(c),
    }),
  ];
}

/**
 * A search on the nodes needs a manager, and covers only tasks.
 * @param {docker.Labels} [labels]
 */
function searchScope(labels) {
  if (!taskOf(labels) || !me().cluster) return undefined;
  return {stack: labels[stackLabel], service: serviceOf(labels), task: taskOf(labels)};
}

/**
 * Only managers know the values that are hidden from readers, and they hide them in the log of a task.
 * @param {docker.Container} c
 */
function logPath(c) {
  const task = taskOf(c.Config.Labels);
  return task && !me().admin ? url`/api/tasks/${task}/logs` : url`/api/containers/${c.Id}/logs`;
}

/**
 * The cache is left out of the memory, as by docker stats.
 * @param {string} id
 */
const usage = id => card('Usage', load(url`/api/containers/${id}/stats?stream=0`, (/** @type {docker.Stats} */ {memory_stats: m, ...s}) => facts({
  CPU: !s.cpu_stats.cpu_usage.total_usage ? 'not measured' : `${number((s.cpu_stats.cpu_usage.total_usage - s.precpu_stats.cpu_usage.total_usage) / (Date.parse(s.read) - Date.parse(s.preread)) / 1e4 || 0)} % of a core`,
  Memory: !m.usage ? 'not measured' : `${bytes(Math.max(0, m.usage - (m.stats?.total_inactive_file ?? m.stats?.inactive_file ?? 0)))} of ${bytes(m.limit)}`,
  Processes: s.pids_stats?.current,
}), {slow: true}));
