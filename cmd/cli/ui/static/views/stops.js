// What stops if a node is lost. An empty list is not shown as "nothing": a node that is lost already has none.

import {h} from '../dom.js';
import {link, muted} from '../parts.js';

/** @typedef {import('./machines.js').Machine} Machine */

export const stopsTitle = 'Stops if lost';
const mostInCell = 3;

/** @type {Record<string, string>} by health.RiskCause */
const causes = {
  'only-machine': 'The cluster has no other machine',
  quorum: 'Not rescheduled without a quorum',
  'no-standby': 'Data is only on this node',
  'manual-failover': 'The standby needs a manual failover',
  'standby-not-ready': 'The standby is not ready',
  'volume-group': 'Tied to a service whose data stays here',
  'cluster-volume': 'No other node can take the cluster volume',
  'no-other-node': 'No other node fits',
  'not-restarted': 'The restart policy replaces no task',
};

/** @param {series.Stop} stop */
const stopLink = ({Service, Slot}) => link(Slot ? `${Service}.${Slot}` : Service, 'services', Service);

/** @param {Machine} machine */
export const stopsAnything = machine => machine.stops.length > 0 || machine.neededForQuorum;

/**
 * The first few, for a table. The node's page has them all.
 * @param {Machine} machine
 * @param {string} nodeID
 */
export function stopsCell({stops, neededForQuorum}, nodeID) {
  if (stops.some(stop => stop.Cause === 'only-machine')) return link('everything', 'nodes', nodeID);

  const shown = stops.length > mostInCell ? stops.slice(0, mostInCell - 1) : stops;
  const others = stops.length - shown.length;
  return [
    neededForQuorum && h('div', 'the quorum'),
    shown.map(stop => h('div', stopLink(stop), stop.Uncertain && muted(' (maybe)'))),
    others > 0 && h('div', link(`and ${others} more`, 'nodes', nodeID)),
  ];
}

/**
 * A line for each cause, with its services.
 * @param {Machine} machine
 */
export function stopsByCause({stops, neededForQuorum}) {
  /** @param {series.Stop} stop */
  const reason = ({Cause, Uncertain}) => (Uncertain ? 'Maybe, if the other nodes have too little room' : causes[Cause] ?? Cause);

  const ofServices = [...Map.groupBy(stops, reason)].map(([text, group]) =>
    h('div', muted(`${text}: `), group.map((stop, i) => [i > 0 && ', ', stopLink(stop)])));
  return neededForQuorum ? [h('div', 'The quorum: without this manager, nothing is deployed or rescheduled.'), ofServices] : ofServices;
}
