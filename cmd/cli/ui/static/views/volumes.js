import {request, session, url, withKey} from '../api.js';
import {confirmed, dialog} from '../dialog.js';
import {h} from '../dom.js';
import {bytes, number, plain, sortBy} from '../format.js';
import {badge, button, card, code, empty, heading, icon, lines, link, load, muted, note, optional, output, time} from '../parts.js';
import {me} from '../store.js';
import {size, table} from '../table.js';
import {backUp, canBackUp, restore, statusPath} from './backups.js';
import {containerLink, containersPath} from './containers.js';

const maxPreview = 256 << 10; // bytes

/**
 * @param {string} [name]
 * @param {...string} path
 */
export const volumes = (name, ...path) => (name ? files(name, path) : [
  heading('Volumes'),
  me().cluster && card('Of the cluster', load('/api/skein/clustervolumes', ofCluster)),
  me().admin && !session.Team && card(`On ${me().info.Name}`, load('/api/volumes', ({Volumes}) => table('volumes', sortBy(Volumes ?? [], v => v.Name), {
    Volume: v => link(v.Name, 'volumes', v.Name),
    Driver: v => v.Driver,
    'Used by': v => lines(optional(containersPath).filter(c => c.Mounts?.some(m => m.Name === v.Name)).map(containerLink)),
    Created: v => time(v.CreatedAt),
    Actions: v => confirmed('Remove', v.Name, 'Its files are deleted. This cannot be undone.', () => request('DELETE', url`/api/volumes/${v.Name}`)),
  }))),
]);

/** @param {volume.Volume[]} list */
const ofCluster = list => table('volumes of the cluster', list, {
  Volume: v => [plain(v.Name), ' ', v.Split && badge('split', 'warn')],
  Copies: v => lines(v.Copies.map(c => [badge(c.State), ` ${plain(c.Node)}`, c.Size >= 0 && `, ${bytes(c.Size)}`])),
  'Used by': v => lines([...new Set(v.Copies.flatMap(c => c.Users ?? []))].map(name => link(name, 'services', name))),
  Problem: list.some(v => v.Waiting || v.Problem) && (v => plain(v.Waiting ?? v.Problem ?? '')),
  Actions: me().admin && (v => canBackUp(v, optional(statusPath)) && h('div.actions', button('Back up', () => backUp(v)), button('Restore', () => restore(v)))),
});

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
