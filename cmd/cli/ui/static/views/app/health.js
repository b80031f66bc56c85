// The leader's conditions. The web UI judges nothing itself, so it cannot disagree with skein status or the alerts.

import {h} from '../../dom.js';
import {count, plain, sentence} from '../../format.js';
import {badge, card, linkTo, muted, optional, output, time} from '../../parts.js';
import {conditionsPath, lossOf} from '../lostnodes.js';
import {appsPath, shortName} from './model.js';

/** @type {WeakMap<health.App[], Map<string, health.Service>>} */
const indexes = new WeakMap(); // a table asks for each of its rows

/**
 * The judgement of a service; none until the report has arrived.
 * @param {string} id
 */
export function judgement(id) {
  const list = optional(appsPath);
  if (!indexes.has(list)) indexes.set(list, new Map(list.flatMap(app => app.Services.map(s => [s.ID, s]))));
  return indexes.get(list).get(id);
}

/**
 * Sets apart the conditions that another one of the list explains.
 * @param {health.Condition[]} conditions
 * @returns {{causes: health.Condition[], effects: health.Condition[]}}
 */
function separateCauses(conditions) {
  const subjects = new Set(conditions.filter(c => !c.Cause).map(c => `${c.ObjectType} ${c.Object}`));
  return {
    causes: conditions.filter(c => !subjects.has(c.Cause)),
    effects: conditions.filter(c => subjects.has(c.Cause)),
  };
}

/** @returns {health.Condition[]} those that belong to no app */
export const clusterConditions = () => optional(conditionsPath).filter(c => !c.Stack && c.ObjectType !== 'service');

/**
 * What the leader says of those of the nodes that are lost.
 * @param {docker.Node[]} nodes
 */
export function lostNodesCard(nodes) {
  const lost = new Set(nodes.filter(lossOf).map(node => node.ID));
  return lost.size > 0 && conditionsCard('Health', clusterConditions().filter(c => c.Code === 'node-down' && lost.has(c.ObjectID)));
}

/**
 * The page of a service has cards of its own for its tasks and its update.
 * @param {health.Service} [service]
 */
export function serviceHealthCard(service) {
  const reasons = service?.Reasons?.filter(r => !['starting', 'no-task', 'few-tasks', 'updating'].includes(r.Code)) ?? [];
  return service && conditionsCard('Health', reasons.map(r => ({...r, ObjectType: 'service', ObjectID: service.ID, Object: service.Name})));
}

/** @param {health.App} app */
export const healthCard = app => conditionsCard('Health', app.Conditions ?? [], app.Stack);

/**
 * @param {string} title
 * @param {health.Condition[]} conditions
 * @param {string} [stack] whose objects go by their short names
 */
export function conditionsCard(title, conditions, stack) {
  if (!conditions.length) return null;
  const {causes, effects} = separateCauses(conditions);
  /** @param {health.Condition} condition */
  const draw = ({State, ObjectType, Object: name, Text, Fix, Log, HeldUntil, DownSince}) => h('div.condition',
    h('div.title',
      linkTo(ObjectType, name, h('b', plain(shortName(stack, name || ObjectType)))),
      HeldUntil ? badge('unreachable') : badge(State === 'healthy' ? 'notice' : State),
      DownSince && muted('marked down ', time(DownSince))),
    h('p', sentence(plain(Text))),
    Fix && h('p', plain(Fix)),
    Log && output('Line of the log', plain(Log)));

  // Nodes that are held back stay apart from those that are down, since their text says when their tasks will move.
  const {held = [], down = [], others = []} = Object.groupBy(causes, c => (c.HeldUntil ? 'held' : c.Code === 'node-down' ? 'down' : 'others'));
  return card(title,
    held.length > 1 ? manyLostNodes(held, 'unreachable') : held.map(draw),
    down.length > 1 ? manyLostNodes(down, 'down') : down.map(draw),
    others.map(draw),
    effects.length > 0 && h('details', h('summary', count(effects.length, 'consequence')), effects.map(draw)));
}

/**
 * One entry for a lost zone, whose conditions would fill the screen with nearly the same text.
 * @param {health.Condition[]} conditions
 * @param {import('../lostnodes.js').Loss} loss
 */
function manyLostNodes(conditions, loss) {
  const [first, ...others] = conditions.map(c => h('p', sentence(plain(c.Text)), c.DownSince && muted(' (', time(c.DownSince), ')')));
  return h('div.condition',
    h('div.title', h('b', count(conditions.length, 'node')), badge(loss), conditions.map(c => linkTo('node', c.ObjectID, plain(c.Object)))),
    first,
    h('details', h('summary', count(others.length, 'other node')), others));
}

/**
 * One line for a list of apps.
 * @param {health.App} app
 */
export function firstCause(app) {
  const [first, ...others] = separateCauses((app.Conditions ?? []).filter(c => c.State !== 'healthy')).causes;
  return first && [
    h('div.brief', plain(`${shortName(app.Stack, first.Object)}: ${first.Text}`)),
    others.length > 0 && muted(`and ${others.length} more`),
  ];
}
