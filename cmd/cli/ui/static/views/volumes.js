import {request, session, url, withKey} from '../api.js';
import {dialog, removalStep} from '../dialog.js';
import {h} from '../dom.js';
import {bytes, number, plain, sortBy} from '../format.js';
import {badge, button, card, code, empty, heading, icon, lines, link, load, muted, note, optional, output, time} from '../parts.js';
import {me, read} from '../store.js';
import {size, table} from '../table.js';
import {backUpButtons, savedBackups, statusPath} from './backups.js';
import {containerLink, containersPath, serviceOf} from './containers.js';

const maxPreview = 256 << 10; // bytes
const clusterPath = '/api/skein/clustervolumes';

/**
 * @param {string} [name]
 * @param {...string} path
 */
export const volumes = (name, ...path) => (name ? [files(name, path), !path.length && backupsCard(name)] : [
  heading('Volumes'),
  me().cluster && card('Of the cluster', load(clusterPath, ofCluster)),
  me().admin && !session.Team && card(`On ${me().info.Name}`, load(['/api/volumes', containersPath], ofNode)),
]);

/**
 * @typedef {object} Usage who has a volume of this node
 * @property {string[]} services those that mount it, also without a running task
 * @property {docker.ListedContainer[]} containers those that hold it, apart from the tasks of these services
 * @property {string} [stack] the app whose data it is, also a removed one
 * @property {boolean} isSpare
 * @property {boolean} isStandby
 */

/**
 * @param {string} name
 * @param {volume.Volume[]} catalog the managers' list
 * @param {docker.ListedContainer[]} all
 * @returns {Usage}
 */
function usageOf(name, catalog, all) {
  const {NodeID} = me().info.Swarm ?? {};
  const known = catalog.find(v => v.Name === name);
  const copy = known?.Copies.find(c => c.NodeID === NodeID);
  const services = [...new Set([...copy?.Users ?? [], ...known?.Waiters ?? []])];
  const isSpare = copy?.State === 'spare';

  // The managers do not know the containers that belong to no service. An ended task holds no spare.
  /** @param {docker.ListedContainer} c */
  const holds = c => c.Mounts?.some(m => m.Name === name) && !(isSpare && serviceOf(c.Labels) && c.State === 'exited');
  const containers = all.filter(c => holds(c) && !services.includes(serviceOf(c.Labels)));

  return {services, containers, stack: known?.Stack, isSpare, isStandby: Boolean(known) && known.Standby?.NodeID === NodeID};
}

/** @param {Usage} usage */
const isInUse = ({services, containers, isStandby}) => services.length > 0 || containers.length > 0 || isStandby;

/** @param {Usage} usage */
function describeUsage(usage) {
  const {services, containers, stack, isSpare, isStandby} = usage;
  return [
    lines([...services.map(name => link(name, 'services', name)), ...containers.map(containerLink)]),
    isStandby && muted('standby copy'),
    stack && !isInUse(usage) && muted(isSpare ? `spare of app ${stack}` : `kept for app ${stack}`),
  ];
}

/**
 * @param {{Volumes?: dockervolume.Volume[]}} answer
 * @param {docker.ListedContainer[]} containers
 */
function ofNode({Volumes}, containers) {
  const {data: catalog, error} = me().cluster ? read(clusterPath) : {};
  const knowsUsers = !me().info.Swarm?.NodeID || Boolean(catalog && !error);
  const rows = sortBy(Volumes ?? [], v => v.Name).map(v => ({...v, usage: usageOf(v.Name, catalog ?? [], containers)}));

  return [
    (error || !me().cluster) && !knowsUsers && note('warn', 'No manager says which services use these volumes, so none can be removed here.'),
    table('volumes', rows, {
      Volume: v => link(v.Name, 'volumes', v.Name),
      Driver: v => v.Driver,
      'Used by': v => describeUsage(v.usage),
      Created: v => time(v.CreatedAt),
      Actions: v => knowsUsers && !isInUse(v.usage) && button('Remove', () => askToRemove(v.Name, v.usage)),
    }),
  ];
}

/**
 * @param {string} name
 * @param {Usage} usage
 */
function askToRemove(name, {stack, isSpare}) {
  const consequence = [
    stack && note('warn', isSpare ?
      `This is a spare of app ${stack}. It may have the only copy of some writes.` :
      `This is data of app ${stack}. If you keep it, the app can use it again.`),
    h('p', 'Its files are deleted. This cannot be undone.'),
  ];
  dialog(`Remove ${name}?`, () => removalStep(name, consequence, () => request('DELETE', url`/api/volumes/${name}?if-unused=1`)));
}

/**
 * @param {volume.Volume} volume
 * @param {backup.Status[]} statuses
 */
function lastBackup(volume, statuses) {
  const status = statuses.find(s => s.Service && s.Name === volume.Name && s.Target);
  return status && (status.Last ? time(status.Last) : 'never');
}

/** @param {volume.Volume[]} list */
const ofCluster = list => table('volumes of the cluster', list, {
  Volume: v => [plain(v.Name), ' ', v.Split && badge('split', 'warn')],
  Copies: v => lines(v.Copies.map(c => [badge(c.State), ` ${plain(c.Node)}`, c.Size >= 0 && `, ${bytes(c.Size)}`])),
  'Used by': v => lines([...new Set(v.Copies.flatMap(c => c.Users ?? []))].map(name => link(name, 'services', name))),
  'Backed up': optional(statusPath).some(s => s.Target) && (v => lastBackup(v, optional(statusPath))),
  Problem: list.some(v => v.Waiting || v.Problem) && (v => plain(v.Waiting ?? v.Problem ?? '')),
  Actions: me().deploysAny && (v => h('div.actions', backUpButtons(v, optional(statusPath)))),
});

/** @param {string} name */
function backupsCard(name) {
  const volume = me().admin && me().cluster && optional(clusterPath).find(v => v.Name === name);
  return volume && card('Backups', h('div', savedBackups(name)), h('div.actions', backUpButtons(volume, optional(statusPath))));
}

/**
 * @param {string} volume
 * @param {string[]} path
 */
function files(volume, path) {
  /** @param {endpoint.File} e */
  const address = e => url`/api/skein/volumes/${volume}/file?path=${[...path, e.Name].join('/')}`;
  /** @param {endpoint.File} e */
  const isFolder = e => e.Mode[0] === 'd';
  /** @param {endpoint.File} e */
  const isFile = e => e.Mode[0] === '-';
  /** @param {endpoint.File} e */
  const name = e => h('span.measure',
    icon(isFolder(e) ? 'M2 4h6l2 2h8v10H2z' : 'M5 2h7l4 4v12H5zM12 2v4h4'),
    isFolder(e) ? link(plain(e.Name), 'volumes', volume, ...path, e.Name) : isFile(e) ? button(plain(e.Name), () => preview(e, address(e)), 'link') : plain(e.Name),
    e.Target && muted(`→ ${plain(e.Target)}`));
  return [
    heading(volume, {about: [link('Volumes', 'volumes'), [volume, ...path].map((part, i) => [' / ', link(part, 'volumes', volume, ...path.slice(0, i))])]}),
    load(url`/api/skein/volumes/${volume}/files?path=${path.join('/')}`, (/** @type {endpoint.Listing} */ {Entries, More}) => [
      More && note('warn', `The folder has more than these ${number(Entries.length)} files.`),
      table('files', Entries.toSorted((a, b) => Number(isFolder(b)) - Number(isFolder(a))), {
        Name: name,
        Size: e => isFile(e) && size(e.Size),
        Mode: e => code(e.Mode),
        Changed: e => time(e.Modified),
        Actions: e => isFile(e) && h('a', {href: withKey(address(e)), download: e.Name}, 'Download'),
      }),
    ], {slow: true}),
  ];
}

/**
 * @param {endpoint.File} entry
 * @param {string} address
 */
const preview = (entry, address) => dialog(plain(entry.Name), async () => {
  const reader = (await request('GET', address)).body.getReader();
  const pieces = [];
  for (let length = 0, piece; length < maxPreview && !(piece = await reader.read()).done; length += piece.value.length) pieces.push(piece.value);
  reader.cancel();
  const content = new Uint8Array(await new Blob(pieces).slice(0, maxPreview).arrayBuffer());
  const text = new TextDecoder({'255,254': 'utf-16le', '254,255': 'utf-16be'}[content.slice(0, 2).join()]).decode(content);
  if (text.includes('\0')) return {body: empty('This file is no text. Download it instead.')};
  return {body: [output('Content', plain(text)), entry.Size > maxPreview && muted(`The first ${bytes(maxPreview)} of ${bytes(entry.Size)}.`)]};
});
