// The first tab of an app: what is wrong, its services, and their charts.

import {number} from '../../format.js';
import {badge, card, link, optional, select} from '../../parts.js';
import {state} from '../../route.js';
import {redraw} from '../../store.js';
import {table} from '../../table.js';
import {charts} from '../metrics.js';
import {addresses, routesPath} from '../routes.js';
import {servicesPath} from '../tasks.js';
import {alertsCard} from './alerts.js';
import {healthCard} from './health.js';
import {shortName} from './model.js';

/** @param {health.App} app */
export const overviewTab = app => [healthCard(app), alertsCard(app.Name), servicesCard(app), serviceCharts(app)];

/** @param {health.App} app */
function servicesCard(app) {
  return card('Services', table('services of the app', app.Services, {
    Service: s => link(shortName(app.Name, s.Name), 'services', s.Name),
    State: s => badge(s.State),
    Address: s => addresses([s]),
    Tasks: s => `${number(s.Running)}/${number(s.Wanted)}`,
    'Recent requests': ({Traffic: t}) => t && `${number(t.Requests)}, ${number(t.Errors)} failed`,
  }));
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
  const limits = optional(servicesPath).find(s => s.ID === ID)?.Spec.TaskTemplate.Resources?.Limits;
  const options = app.Services.map(s => [s.ID, shortName(app.Name, s.Name)]);
  const chooser = select('Service', options, ID, id => {
    view.id = id;
    redraw();
  });
  return charts('service', ID, limits, chooser);
}
