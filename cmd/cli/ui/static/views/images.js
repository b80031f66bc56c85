import {request, session, url} from '../api.js';
import {confirmed, dialog, field, progress} from '../dialog.js';
import {bytes, imageName, shortID, sortBy} from '../format.js';
import {button, code, heading, json, lines, link, load, muted, optional, tabs, time} from '../parts.js';
import {me, read} from '../store.js';
import {size, table} from '../table.js';
import {build, builds} from './builds.js';
import {containerLink, containersPath, serviceOf} from './containers.js';
import {servicesPath} from './tasks.js';

const clusterPath = '/api/skein/images';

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

// The team does not choose which manager answers, so its web UI changes no single node.
const managesNode = () => me().admin && !session.Team;

/** @param {string} [tab] */
export const images = tab => [
  heading('Images', {about: `On ${me().info.Name}`, actions: managesNode() && [button('Pull', pull), button('Build', build, 'primary')]}),
  tabs(['images'], tab, {
    Local: () => load(['/api/images/json', containersPath], local),
    Cluster: me().cluster && (() => load(clusterPath, list => table('images that were built or loaded in the cluster', list, {
      Image: i => i.Name, Digest: i => code(shortID(i.Digest)), Origin: i => `${i.How} on ${i.Node}`, Named: i => time(i.At), Nodes: i => i.Nodes?.join(', '),
    }))),
    Builds: managesNode() && builds,
  }),
];

/**
 * Links to the services that run an image or are pinned to it, as one without tasks is, and to its other containers.
 * Without any, the managers may still keep it, as for the rollback that brings a removed app back.
 * @param {docker.ListedImage} listed
 * @param {docker.ListedContainer[]} containers
 * @param {docker.Service[]} services
 * @param {endpoint.ClusterImage[]} ofCluster
 */
function usersOf({Id, RepoDigests}, containers, services, ofCluster) {
  const digests = [Id, ...(RepoDigests ?? []).map(name => name.split('@')[1])];
  const pinned = services.filter(s => digests.includes(s.Spec.TaskTemplate.ContainerSpec?.Image?.split('@')[1])).map(s => s.Spec.Name);
  const {tasks = [], others = []} = Object.groupBy(containers.filter(c => c.ImageID === Id), c => (serviceOf(c.Labels) ? 'tasks' : 'others'));

  const names = new Set([...pinned, ...tasks.map(c => serviceOf(c.Labels))]);
  const users = [...[...names].map(name => link(name, 'services', name)), ...others.map(containerLink)];

  const needed = ofCluster.find(i => i.NeededBy && digests.includes(i.Digest));
  return needed && !users.length ? [muted(`kept for ${needed.NeededBy}`)] : users;
}

/**
 * @param {docker.ListedImage[]} all
 * @param {docker.ListedContainer[]} containers
 */
function local(all, containers) {
  const services = me().cluster ? read(servicesPath).data : [];
  const ofCluster = me().cluster ? optional(clusterPath) : [];
  const list = all.map(i => ({...i, users: usersOf(i, containers, services ?? [], ofCluster)}));
  const rows = list.flatMap(i => (i.RepoTags?.length ? i.RepoTags.map(tag => ({...i, ID: tag, name: tag})) : {...i, ID: i.Id, name: untagged(i)}));
  return table('images', sortBy(rows, i => i.name), {
    Image: i => link(i.name, 'image', i.Id),
    ID: i => code(shortID(i.Id)),
    'Used by': i => lines(i.users),
    Size: i => size(i.Size),
    Created: i => time(i.Created * 1000),
    Actions: i => managesNode() && services && !i.users.length &&
      confirmed('Remove', i.name, 'The image is deleted from this node with its last name.', () => request('DELETE', `/api/images/${encodeURI(i.ID)}`)),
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
