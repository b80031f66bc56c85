import {post, url} from '../api.js';
import {action, confirmed} from '../dialog.js';
import {h} from '../dom.js';
import {bytes, count, imageName, number, plain, sentence, sortBy} from '../format.js';
import {logs} from '../logs.js';
import {badge, button, card, code, facts, heading, json, lines, link, load, meter, note, optional, pairs, tabs, time, withNodeNames} from '../parts.js';
import {me, read} from '../store.js';
import {table} from '../table.js';
import {judgement, serviceHealthCard} from './app/health.js';
import {stateBadge} from './app/stop.js';
import {addRoute, restart, rollBack, rollBackTo, scale, update} from './change.js';
import {decisionTable} from './events.js';
import {charts} from './metrics.js';
import {networkLink} from './networks.js';
import {cause, fieldChanges} from './plan.js';
import {isProjectFile} from './secrets.js';
import {naming, runs, servicesPath, stackOf, tasksPath, taskTable, taskTerminal, withHostnames} from './tasks.js';
import {why} from './why.js';

/** @param {docker.Service} s */
export const isJob = s => Boolean(s.Spec.Mode.ReplicatedJob || s.Spec.Mode.GlobalJob);

/** @param {docker.Service} s */
export const isRolling = s => ['updating', 'rollback_started'].includes(s.UpdateStatus?.State);

/** @param {docker.Service} s */
const ports = s => s.Endpoint?.Ports?.map(p => `${p.PublishedPort ?? '*'} → ${p.TargetPort}/${p.Protocol}`);

/** @type {Record<string, string>} */
const updateWords = {updating: 'updating', paused: 'paused', rollback_started: 'rolling back', rollback_paused: 'paused'};

/**
 * The word of the health report. Until that has the service, the count of tasks decides.
 * @param {docker.Service} s
 */
export function health(s) {
  const reported = judgement(s.ID)?.State;
  if (reported) return reported;
  const {RunningTasks: running, DesiredTasks: desired} = s.ServiceStatus;
  if (isJob(s) || running >= desired) return 'healthy';
  return running ? 'degraded' : 'down';
}

/**
 * The leader's counts. Docker's also include the tasks of silent nodes, and serve only for what the leader does not count.
 * @param {docker.Service} s
 * @returns {{running: number, wanted: number}}
 */
export function taskCounts(s) {
  const judged = !isJob(s) && judgement(s.ID);
  if (judged) return {running: judged.Running, wanted: judged.Wanted};
  return {running: s.ServiceStatus.RunningTasks, wanted: s.ServiceStatus.DesiredTasks};
}

/** @param {ReturnType<typeof taskCounts>} counts */
const taskMeter = ({running, wanted}) => h('span.measure', meter('Running tasks', running, wanted), `${number(running)}/${number(wanted)}`);

/** @param {docker.Service} s */
const healthBadge = s => stateBadge({State: health(s), Stopped: judgement(s.ID)?.Stopped});

/**
 * A rollout is no state of health, so it stands beside that.
 * @param {docker.Service} [s]
 */
export function rolloutBadge(s) {
  // A job has no rollout. One that has failed is shown as paused only for Docker's client.
  const word = s && !isJob(s) && updateWords[s.UpdateStatus?.State];
  return word && [' ', badge(word)];
}

/**
 * @param {docker.Service[]} list
 * @param {{brief?: boolean}} [options]
 */
export const serviceTable = (list, {brief} = {}) => table('services', list, {
  Service: s => link(s.Spec.Name, 'services', s.Spec.Name),
  State: s => [healthBadge(s), rolloutBadge(s)],
  Tasks: s => taskMeter(taskCounts(s)),
  Image: !brief && (s => code(imageName(s.Spec.TaskTemplate.ContainerSpec?.Image))),
  Ports: !brief && (s => lines(ports(s))),
  Changed: !brief && (s => time(s.UpdatedAt)),
}, {none: ['No services yet. Start some with ', code('skein deploy'), ' or ', code('skein service create'), '.']});

/**
 * @param {string} [name]
 * @param {string} [tab]
 */
export function services(name, tab) {
  if (!name) return [heading('Services'), load(servicesPath, list => serviceTable(sortBy(list.filter(s => !isJob(s)), s => s.Spec.Name)))];
  return load(servicesPath, list => {
    const found = list.find(s => s.Spec.Name === name || s.ID === name);
    return found ? service(found, tab) : [heading(name), note('warn', 'There is no such service, or you may not see it.')];
  });
}

/**
 * @param {docker.Service} s
 * @param {string} [tab]
 */
function service(s, tab) {
  const mine = me().mayChangeService(stackOf(s), s.Spec.Name);
  const names = naming([s]);
  const path = tasksPath('service', s.ID);
  const {running, wanted} = taskCounts(s);
  return [
    heading(s.Spec.Name, {
      status: [healthBadge(s), rolloutBadge(s)],
      about: [stackOf(s) && ['Service of ', link(stackOf(s), 'apps', stackOf(s)), ' · '],
        `${number(running)} of ${count(wanted, 'task')} running · `, code(imageName(s.Spec.TaskTemplate.ContainerSpec?.Image))],
      actions: [why('service', s.ID), mine && [
        s.Spec.Mode.Replicated && button('Scale', () => scale(s)),
        !isJob(s) && button('Add route', () => addRoute(s)),
        button('Restart', () => restart(s)),
        s.PreviousSpec && button('Roll back', () => rollBack(s)),
        button('Update', () => update(s), 'primary'),
      ]],
    }),
    rollout(s, optional(path), mine),
    !isJob(s) && (health(s) !== 'healthy' || rolloutBadge(s)) && reasons(optional(path)),
    serviceHealthCard(judgement(s.ID)),
    tabs(['services', s.Spec.Name], tab === 'search' ? 'logs' : tab, { // Released addresses stay.
      Tasks: () => load(path, (/** @type {docker.Task[]} */ tasks) => taskTable(tasks, names, {all: isJob(s)})),
      Logs: () => load(path, (/** @type {docker.Task[]} */ tasks) =>
        logs(url`/api/services/${s.ID}/logs`, {tasks: new Map(tasks.map(t => [t.ID, names.both(t)])), scope: {stack: stackOf(s), service: s.Spec.Name}})),
      Terminal: mine && (() => load(path, (/** @type {docker.Task[]} */ tasks) => taskTerminal(tasks, names))),
      Revisions: me().mayDeploy(stackOf(s)) && (() => revisions(s, mine)),
      Usage: () => charts('service', s.ID, s.Spec.TaskTemplate.Resources?.Limits),
      Details: () => details(s),
      JSON: () => json(s),
    }),
  ];
}

/**
 * The distinct errors of the slots that have no running task.
 * @param {docker.Task[]} tasks
 */
function reasons(tasks) {
  const slots = Map.groupBy(tasks.toSorted((a, b) => b.Version.Index - a.Version.Index), t => t.Slot ?? t.NodeID);
  const errors = [...slots.values()].filter(slot => !slot.some(runs))
    .map(slot => slot.slice(0, 2).find(t => t.Status.Err)?.Status.Err)
    .filter(Boolean);
  return [...Map.groupBy(errors, text => text)].slice(0, 5).map(([text, all]) => note('warn', h('b', count(all.length, 'task'), ': '), plain(withNodeNames(text))));
}

/**
 * @param {docker.Service} s
 * @param {docker.Task[]} tasks
 * @param {boolean} mine
 */
function rollout(s, tasks, mine) {
  const status = s.UpdateStatus;
  if (isJob(s) || !status?.State || status.State === 'completed') return null;
  const failed = status.State !== 'updating' && cause(/** @type {project.ServiceVerdict} */ (read(url`/api/skein/updates/${s.ID}`).data)?.Cause);
  if (!isRolling(s)) return h('details.note.warn', h('summary', sentence(plain(status.Message ?? status.State)), ' ', time(status.CompletedAt)), failed);
  /** @param {swarm.TaskSpec} spec */
  const shape = spec => JSON.stringify([spec.ContainerSpec, spec.ForceUpdate, spec.Resources, spec.Networks]);
  const wanted = shape(s.Spec.TaskTemplate);
  const done = tasks.filter(t => runs(t) && t.DesiredState === 'running' && shape(t.Spec) === wanted).length;
  const canary = optional('/api/skein/canaries').find(c => c.Service === s.Spec.Name);
  /** @param {'promote' | 'abort'} verb */
  const command = verb => () => post(url`/api/skein/canaries/${s.ID}/${verb}`);
  return [card('Rollout',
    meter('Rollout', done, s.ServiceStatus.DesiredTasks),
    h('p', {role: 'status'}, `${number(done)} of ${count(s.ServiceStatus.DesiredTasks, 'task')} up to date. `, sentence(plain(canary?.Message ?? status.Message ?? ''))),
    canary && mine && h('div.actions',
      action('Promote', command('promote'), 'Promoted.'),
      confirmed('Abort', 'the rollout', 'All requests return to the old version.', command('abort')))), failed];
}

/**
 * @param {docker.Service} s
 * @param {boolean} mine
 */
const revisions = (s, mine) => load(url`/api/skein/services/${s.ID}/revisions`, (/** @type {endpoint.Revision[]} */ list) => table('revisions', list, {
  Revision: r => [r.Number, ' ', r.Current && badge('current')],
  Created: r => time(r.CreatedAt),
  Author: r => withHostnames(r.Author),
  Changes: r => [lines([r.Comment, r.Note].filter(Boolean)), fieldChanges(r.Changes)],
  Actions: r => mine && !r.Current && button(`Roll back to ${r.Number}`, () => rollBackTo(s, r.Number)),
}));

/** @param {docker.Service} s */
function details(s) {
  const {ContainerSpec: c = {}, Resources, Placement, Networks} = s.Spec.TaskTemplate;
  /** @param {swarm.Limit | swarm.Resources} [r] */
  const amount = r => [r?.NanoCPUs && count(r.NanoCPUs / 1e9, 'CPU'), r?.MemoryBytes && bytes(r.MemoryBytes)].filter(Boolean).join(', ');
  const fileIDs = new Set(optional('/api/secrets').filter(isProjectFile).map(secret => secret.ID));
  const {files = [], secrets = []} = Object.groupBy(c.Secrets ?? [], r => (fileIDs.has(r.SecretID) ? 'files' : 'secrets'));
  const sized = optional('/api/skein/load').find(l => l.ID === s.ID);
  return [
    card('Service', facts({
      ID: code(s.ID),
      Stack: stackOf(s),
      Mode: Object.keys(s.Spec.Mode)[0],
      Image: code(c.Image),
      Command: code([...(c.Command ?? []), ...(c.Args ?? [])].join(' ')),
      Ports: lines(ports(s)),
      Networks: lines(Networks?.map(({Target}) => networkLink(Target))),
      Mounts: lines(c.Mounts?.map(m => `${m.Type} ${m.Source ?? ''} at ${m.Target}`)),
      'Project files': lines(files.map(r => code(r.File?.Name))),
      Secrets: lines(secrets.map(r => r.SecretName)),
      Configs: lines(c.Configs?.map(r => r.ConfigName)),
      Reservations: amount(Resources?.Reservations),
      Limits: amount(Resources?.Limits),
      Constraints: lines(Placement?.Constraints?.map(code)),
      Autoscaling: sized?.Scaling?.Reason,
      Sizing: sized?.Resources?.Reason,
      Labels: pairs(s.Spec.Labels),
      Created: time(s.CreatedAt),
    })),
    card('Decisions of the cluster', load('/api/skein/decisions', list => decisionTable(list.filter(d => d.ServiceID === s.ID)))),
  ];
}
