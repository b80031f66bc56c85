import {url} from '../api.js';
import {plain, sortBy} from '../format.js';
import {badge, card, code, facts, heading, lines, link, load, optional, pairs, time} from '../parts.js';
import {me} from '../store.js';
import {table} from '../table.js';
import {containersPath} from './containers.js';
import {hostname, servicesPath} from './tasks.js';

/** @param {docker.Network} n */
const subnets = n => lines(n.IPAM?.Config?.map(c => code(c.Subnet)));

/**
 * Docker's list has "none" for every role, since any service may use it. Only an admin can open a network of one node.
 * @param {docker.Network} n
 */
const canOpen = n => n.Scope === 'swarm' || me().admin;

/** @param {string} id */
export function networkLink(id) {
  const found = optional('/api/networks').find(n => n.Id === id);
  return found && canOpen(found) ? link(found.Name, 'networks', id) : found?.Name ?? id;
}

/** @param {string} [id] */
export const networks = id => (id ? load(url`/api/networks/${id}`, network) : [
  heading('Networks'),
  load('/api/networks', list => table('networks', sortBy(list.filter(canOpen), n => n.Name), {
    Network: n => link(n.Name, 'networks', n.Id),
    Driver: n => [n.Driver, ' ', n.Options?.encrypted !== undefined && badge('encrypted'), n.Internal && badge('internal')],
    Scope: n => (n.Scope === 'swarm' ? 'cluster' : 'node'),
    Subnets: subnets,
  })),
  me().cluster && card('Paths between nodes', load('/api/nodes', paths)),
]);

/**
 * Nodes try their paths every minute. The status of each names the peers that it misses, and what else is wrong there.
 * @param {docker.Node[]} nodes
 */
function paths(nodes) {
  const troubled = sortBy(nodes, hostname).filter(({Status}) => Status.State !== 'ready' || Status.Message);
  return table('paths', troubled, {
    Node: n => link(hostname(n), 'nodes', n.ID),
    State: ({Status}) => badge(Status.State === 'ready' ? 'warning' : Status.State),
    Report: ({Status}) => plain(Status.Message ?? ''),
  }, {none: 'No node reports a path that fails.'});
}

/** @param {docker.Network} n */
function network(n) {
  const shared = n.Scope === 'swarm' && me().cluster;
  /** @param {docker.Service} s */
  const attached = s => s.Spec.TaskTemplate.Networks?.some(a => a.Target === n.Id) || s.Endpoint?.VirtualIPs?.some(v => v.NetworkID === n.Id);
  // A network also lists the containers of other stacks, and those that belong to no service.
  const visible = new Set(optional(containersPath).map(c => c.Id));
  const containers = Object.entries(n.Containers ?? {}).map(([id, c]) => [visible.has(id) ? link(c.Name, 'containers', id) : c.Name, ' ', code(c.IPv4Address)]);

  return [
    heading(n.Name),
    card('Network', facts({
      ID: code(n.Id),
      Driver: n.Driver,
      Subnets: subnets(n),
      Services: shared && lines(optional(servicesPath).filter(attached).map(s => link(s.Spec.Name, 'services', s.Spec.Name))),
      'Containers here': lines(containers),
      Options: pairs(n.Options),
      Labels: pairs(n.Labels),
      Created: time(n.Created),
    })),
    shared && me().admin && load(['/api/skein/net/status', '/api/nodes'], (all, nodes) => {
      const rows = all.filter(r => r.Network === n.Name);
      return [
        card('Endpoint tables', table('nodes on this network', sortBy(rows, r => r.Hostname), {
          Node: r => link(r.Hostname, 'nodes', r.NodeID),
          State: r => badge(!r.Live ? 'stale' : r.Err ? 'failed' : r.Applied < r.Desired ? 'behind' : 'ok'),
          Version: r => `${r.Applied} of ${r.Desired}`,
          Reason: r => lines([r.Reason, r.Err, ...all.flatMap(o => (o.NodeID === r.NodeID && o.Notes) || [])].filter(Boolean)),
        })),
        card('Paths between its nodes', paths(nodes.filter(node => rows.some(r => r.NodeID === node.ID)))),
      ];
    }),
  ];
}
