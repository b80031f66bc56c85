// The first tab of an app: what is wrong, its services, and their charts.

import {number} from '../../format.js';
import {button, card, link, muted, optional, select} from '../../parts.js';
import {state} from '../../route.js';
import {me, redraw} from '../../store.js';
import {table} from '../../table.js';
import {addresses} from '../addresses.js';
import {restart, scale} from '../change.js';
import {charts} from '../metrics.js';
import {routesPath} from '../routes.js';
import {isJob, rolloutBadge} from '../services.js';
import {serviceByID} from '../tasks.js';
import {alertsCard} from './alerts.js';
import {healthCard} from './health.js';
import {shortName} from './model.js';
import {stateBadge} from './stop.js';
import {survivalCard} from './survival.js';
import {openTerminal} from './terminal.js';

/** @param {health.App} app */
export const overviewTab = app => [healthCard(app), alertsCard(app.Name), servicesCard(app), !app.Stopped && survivalCard(app), serviceCharts(app)];

/** @param {health.App} app */
function servicesCard(app) {
  return card('Services', table('services of the app', app.Services, {
    Service: s => link(shortName(app.Name, s.Name), 'services', s.Name),
    State: s => [stateBadge(s), rolloutBadge(serviceByID(s.ID))],
    Address: s => addresses([s]),
    Tasks: taskCount,
    'Recent requests': app.Services.some(s => s.Traffic) && (({Traffic: t}) => t && `${number(t.Requests)}, ${number(t.Errors)} failed`),
    Actions: app.Services.some(s => me().mayChangeService(app.Name, s.Name)) && (s => serviceActions(app, s)),
  }));
}

/** @param {health.Service} judged */
function taskCount({ID, Running, Wanted}) {
  const service = serviceByID(ID);
  return service && isJob(service) ? muted('job') : `${number(Running)}/${number(Wanted)}`;
}

/**
 * A job gets no Restart here: that would run it again, and it may be a migration.
 * @param {health.App} app
 * @param {health.Service} judged
 */
function serviceActions(app, {ID, Name}) {
  const service = serviceByID(ID);
  if (!service || isJob(service) || !me().mayChangeService(app.Name, Name)) return null;
  return [
    button('Restart', () => restart(service)),
    service.Spec.Mode.Replicated && button('Scale', () => scale(service)),
    button('Terminal', () => openTerminal(app, Name)),
  ];
}

/**
 * Begins with a service that has a route, since its charts show what users get.
 * @param {health.App} app
 */
function serviceCharts(app) {
  const view = state('charted service', {id: ''});
  /** @param {health.Service} service */
  const hasRoute = service => optional(routesPath).some(route => route.ServiceID === service.ID);
  const {ID} = app.Services.find(s => s.ID === view.id) ?? app.Services.find(hasRoute) ?? app.Services[0];
  const limits = serviceByID(ID)?.Spec.TaskTemplate.Resources?.Limits;
  const options = app.Services.map(s => [s.ID, shortName(app.Name, s.Name)]);
  const chooser = select('Service', options, ID, id => {
    view.id = id;
    redraw();
  });
  return charts('service', ID, limits, chooser);
}
