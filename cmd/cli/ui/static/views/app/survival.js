// Where the services of an app run, and what the loss of a machine does to them. The leader makes the forecast.

import {url} from '../../api.js';
import {h} from '../../dom.js';
import {plain} from '../../format.js';
import {badge, card, muted, optional} from '../../parts.js';
import {table} from '../../table.js';
import {shortName} from './model.js';

const title = 'If a machine is lost';
const mostListed = 5;

/**
 * There is no card until the forecast has arrived.
 * @param {health.App} app
 */
export function survivalCard(app) {
  // A forecast costs the leader more than health does, so it is not asked for after every change.
  /** @type {health.App[]} */
  const apps = optional(url`/api/skein/apps?survival=${app.Name}`, {slow: true});
  const services = apps.find(a => a.Name === app.Name && a.Stack === app.Stack)?.Services.filter(s => s.Survival) ?? [];
  if (!services.length) return null;

  const risks = sharedRisks(app, services);
  if (risks.some(({risk}) => risk.Cause === 'only-machine')) {
    return card(title, h('p', 'Everything runs on the cluster\'s only machine, and stops if that is lost.'));
  }

  return card(title,
    table('machines of the app', services, {
      Service: s => shortName(app.Name, s.Name),
      'Runs on': s => listNodes(s.Survival.Nodes),
      Forecast: s => forecastBadge(s.Survival),
    }),
    risks.map(({risk, names}) => h('p',
      plain(`Losing ${risk.Node} stops ${names.join(', ')}: ${risk.Text}. `),
      muted(plain(`Fix: ${risk.Fix}.`)))));
}

/** @param {health.Survival} survival */
function forecastBadge(survival) {
  if (!survival.Survives) return badge(survival.Risks.every(risk => risk.Slot) ? 'a replica stops' : 'stops', 'warn');
  return survival.StartsEmpty ? badge('starts empty', 'warn') : badge('survives', 'good');
}

/**
 * Returns each risk once, with the services that have it.
 * @param {health.App} app
 * @param {health.Service[]} services
 */
function sharedRisks(app, services) {
  /** @type {Map<string, {risk: health.Risk, names: string[]}>} */
  const shared = new Map();
  for (const service of services) {
    for (const risk of service.Survival.Risks ?? []) {
      const key = JSON.stringify(risk);
      if (!shared.has(key)) shared.set(key, {risk, names: []});
      const name = shortName(app.Name, service.Name);
      shared.get(key).names.push(risk.Slot ? `replica ${risk.Slot} of ${name}` : name);
    }
  }
  return [...shared.values()];
}

/** @param {string[]} hosts */
function listNodes(hosts) {
  const listed = plain(hosts.slice(0, mostListed).join(', '));
  return hosts.length > mostListed ? `${listed} and ${hosts.length - mostListed} more` : listed;
}
