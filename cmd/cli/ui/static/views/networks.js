import {url} from '../api.js';
import {sortBy} from '../format.js';
import {badge, card, code, facts, heading, lines, link, load, optional, pairs, time} from '../parts.js';
import {me} from '../store.js';
import {table} from '../table.js';
import {hostname, servicesPath} from './tasks.js';

const maxPairedNodes = 15; // with more, only the paths that fail are listed
const subnets = n => lines(n.IPAM?.Config?.map(c => code(c.Subnet)));

export const networks = id => (id ? load(url`/api/networks/${id}`, network) : [
  heading('Networks'),
  load('/api/networks', list => table('networks', sortBy(list, n => n.Name), {
    Network: n => link(n.Name, 'networks', n.Id),
    Driver: n => [n.Driver, ' ', n.Options?.encrypted !== undefined && badge('encrypted'), n.Internal && badge('internal')],
    Scope: n => (n.Scope === 'swarm' ? 'cluster' : 'node'),
    Subnets: subnets,
  })),
  me().cluster && card('Paths between nodes', load('/api/nodes', paths)),
]);

// Nodes try their paths every minute. The leader words the result as "UDP port 4789: nothing arrives from a, b; nothing reaches c".
function paths(list) {
  const nodes = sortBy(list, hostname).map(n => ({
    name: hostname(n),
    ...n.Status,
    misses: [...(n.Status.Message ?? '').matchAll(/nothing (?:arrives from|reaches) ([^;]+)/g)].flatMap(match => match[1].split(', ')),
  }));
  const rows = nodes.flatMap((a, i) => nodes.slice(i + 1).flatMap(b => {
    const away = [a, b].find(n => n.State !== 'ready');
    const witness = a.misses.includes(b.name) ? a : b.misses.includes(a.name) && b;
    const Name = `${a.name} ↔ ${b.name}`;
    if (away) return {Name, state: 'down', reason: `${away.name} is ${away.State}`};
    if (witness) return {Name, state: 'blocked', reason: `${witness.name}: ${witness.Message}`};
    if (a.misses.includes('others') && b.misses.includes('others')) return {Name, state: 'unknown', reason: 'both miss more nodes than they name'};
    return nodes.length > maxPairedNodes ? [] : {Name, state: 'ok'};
  }));
  return table('paths', rows, {Path: p => p.Name, State: p => badge(p.state), Reason: p => p.reason}, {none: 'No node reports a path that fails.'});
}

function network(n) {
  const shared = n.Scope === 'swarm' && me().cluster;
  const attached = s => s.Spec.TaskTemplate.Networks?.some(a => a.Target === n.Id) || s.Endpoint?.VirtualIPs?.some(v => v.NetworkID === n.Id);
  return [
    heading(n.Name),
    card('Network', facts({
      ID: code(n.Id),
      Driver: n.Driver,
      Subnets: subnets(n),
      Services: shared && lines(optional(servicesPath).filter(attached).map(s => link(s.Spec.Name, 'services', s.Spec.Name))),
      'Containers here': lines(Object.entries(n.Containers ?? {}).map(([id, c]) => [link(c.Name, 'containers', id), ' ', code(c.IPv4Address)])),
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
