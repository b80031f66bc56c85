import {request, url} from '../api.js';
import {confirmed, dialog, field, progress} from '../dialog.js';
import {bytes, imageName, shortID, sortBy} from '../format.js';
import {badge, button, code, heading, json, link, load, optional, tabs, time} from '../parts.js';
import {me} from '../store.js';
import {size, table} from '../table.js';
import {build, builds} from './builds.js';
import {containersPath} from './containers.js';
import {servicesPath} from './tasks.js';

/**
 * A node pulls a service's image by its digest, so it has no tag. The service knows the tag, and the digest tells two versions apart.
 * @param {docker.ListedImage | docker.Image} image
 */
function untagged({RepoDigests}) {
  if (!RepoDigests?.length) return 'untagged';
  const [repository, digest] = RepoDigests[0].split('@');
  const services = me().cluster ? optional(servicesPath) : [];
  const pinned = services.map(s => s.Spec.TaskTemplate.ContainerSpec?.Image).find(name => name?.endsWith(`@${digest}`));
  return `${imageName(pinned ?? repository)}@${shortID(digest)}`;
}

const pull = () => dialog('Pull an image', () => ({
  body: [field('Image', 'image', {required: true, placeholder: 'nginx:alpine'}), me().cluster && field('On all nodes', 'all', {type: 'checkbox'})],
  verb: 'Pull',
  submit: ({image, all}) => progress(signal => request('POST', url`/pull?image=${image.value.trim()}&nodes=${all?.checked ? 'all' : ''}`, null, signal),
    {running: 'Pulling. Close cancels.', done: `Pulled ${image.value}.`}),
}));

/** @param {string} [tab] */
export const images = tab => [
  heading('Images', {about: `On ${me().info.Name}`, actions: [button('Pull', pull), button('Build', build, 'primary')]}),
  tabs(['images'], tab, {
    Local: () => load('/api/images/json', local),
    Cluster: me().cluster && (() => load('/api/skein/images', list => table('images that were built or loaded in the cluster', list, {
      Image: i => i.Name, Digest: i => code(shortID(i.Digest)), Origin: i => `${i.How} on ${i.Node}`, Named: i => time(i.At), Nodes: i => i.Nodes?.join(', '),
    }))),
    Builds: builds,
  }),
];

/** @param {docker.ListedImage[]} list */
function local(list) {
  const used = new Set(optional(containersPath).map(c => c.ImageID));
  const rows = list.flatMap(i => (i.RepoTags?.length ? i.RepoTags.map(tag => ({...i, ID: tag, name: tag})) : {...i, ID: i.Id, name: untagged(i)}));
  return table('images', sortBy(rows, i => i.name), {
    Image: i => [link(i.name, 'image', i.Id), ' ', used.has(i.Id) && badge('in use', 'good')],
    ID: i => code(shortID(i.Id)),
    Size: i => size(i.Size),
    Created: i => time(i.Created * 1000),
    Actions: i => confirmed('Remove', i.name, 'The image is deleted from this node with its last name.', () => request('DELETE', `/api/images/${encodeURI(i.ID)}`)),
  });
}

/**
 * @param {string} id
 * @param {string} [tab]
 */
export const image = (id, tab) => load(url`/api/images/${id}/json`, (/** @type {docker.Image} */ i) => [
  heading(i.RepoTags?.[0] ?? untagged(i), {about: [code(shortID(i.Id)), ` · ${i.Os}/${i.Architecture} · ${bytes(i.Size)}`]}),
  tabs(['image', id], tab, {
    Layers: () => load(url`/api/images/${id}/history`, (/** @type {docker.Layer[]} */ list) =>
      table('layers', list.toReversed().map((layer, n) => ({...layer, ID: n + 1})), {
        Step: l => l.ID, Instruction: l => code(l.CreatedBy), Size: l => size(l.Size), Created: l => time(l.Created * 1000),
      })),
    JSON: () => json(i),
  }),
]);
