// Where services answer: their routes, and their published ports.

import {session} from '../api.js';
import {lines, muted, optional} from '../parts.js';
import {me} from '../store.js';
import {routesPath, siteLink} from './routes.js';
import {serviceByID} from './tasks.js';

const maxPorts = 6; // a service may publish a range of a thousand

/** @param {health.Service[]} services */
export function addresses(services) {
  const routes = optional(routesPath).filter(route => services.some(s => s.ID === route.ServiceID));
  const ports = services.flatMap(({ID}) => portAddresses(serviceByID(ID)));
  ports.sort((a, b) => a.rank - b.rank);
  return [
    lines(routes.map(route => siteLink(route.Name))),
    lines(ports.slice(0, maxPorts).map(port => port.content)),
    ports.length > maxPorts && muted(`and ${ports.length - maxPorts} more`),
  ];
}

/**
 * @param {docker.Service} [service] missing until the list of services has arrived
 * @returns {{rank: number, content: Content}[]} web ports have the lowest rank, and databases the highest
 */
function portAddresses(service) {
  const ports = service?.Endpoint?.Ports ?? [];
  return ports.map((port, index) => ({
    rank: session.PortRanks[`${port.TargetPort}/${port.Protocol}`] ?? 0,
    content: portAddress(port, boundAddresses(service.Spec, index), visitAddress()),
  }));
}

/**
 * A page that managers serve has no way in to go by. It reads the label that skein machine add gives a lone machine behind NAT.
 * @returns {string | undefined} where people reach the node that is asked
 */
function visitAddress() {
  const nodes = session.Team ? optional('/api/nodes') : [];
  const noted = nodes.length === 1 ? nodes[0].Spec.Labels?.['machine.public-address'] : '';
  return session.PublicAddress || noted || me().info.Swarm.NodeAddr;
}

/**
 * Reads the label of the Go package hostaddr. Allocated ports have the order of those in the spec.
 * @param {swarm.ServiceSpec} spec
 * @param {number} index
 * @returns {string[] | undefined} nothing for a port that answers on all addresses
 */
function boundAddresses(spec, index) {
  const {PublishedPort = 0, TargetPort, Protocol = 'tcp'} = spec.EndpointSpec?.Ports?.[index] ?? {};
  const label = spec.Labels?.[`skein.ports.${PublishedPort}:${TargetPort}/${Protocol}`];
  return label === '0.0.0.0' ? undefined : label?.split(',');
}

/**
 * Names the node only for a port that every node answers, as skein deploy does.
 * @param {swarm.PortConfig} port
 * @param {string[] | undefined} bound
 * @param {string} [node] the address of the node that is asked
 * @returns {Content}
 */
function portAddress({PublishedPort, TargetPort, Protocol, PublishMode}, bound, node) {
  const suffix = Protocol === 'tcp' ? '' : `/${Protocol}`;
  if (!PublishedPort) return `a free port for ${TargetPort}${suffix}`;
  const port = `${PublishedPort}${suffix}`;
  if (bound) return [`port ${port} `, muted(`only on ${bound.join(', ')}`)];
  if (PublishMode === 'host') return [`port ${port} `, muted('on the nodes of its tasks')];
  if (!node) return [`port ${port} `, muted('on every node')];
  const address = node.includes(':') ? `[${node}]:${port}` : `${node}:${port}`;
  return Protocol === 'tcp' ? siteLink(address) : address;
}
