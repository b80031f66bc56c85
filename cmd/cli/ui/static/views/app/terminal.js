// A terminal in a task of one of the app's services.

import {h} from '../../dom.js';
import {load, note, select} from '../../parts.js';
import {go} from '../../route.js';
import {me} from '../../store.js';
import {naming, servicesPath, tasksPath, taskTerminal} from '../tasks.js';
import {shortName} from './model.js';

/**
 * @param {health.App} app
 * @param {string} service its full name
 */
export const openTerminal = (app, service) => go('apps', app.Name, 'terminal', service);

/**
 * @param {health.App} app
 * @param {string} [name] the full name of a service
 */
export function terminalTab(app, name) {
  const allowed = app.Services.filter(s => me().mayChangeService(app.Name, s.Name));
  if (!allowed.length) return note('warn', 'A terminal needs the grants of its service, and you lack them.');

  // The default does not go by running tasks, or it could change under an open terminal.
  const byDefault = allowed.find(s => s.Wanted > 0) ?? allowed[0];
  const service = name ? allowed.find(s => s.Name === name) : byDefault;
  if (!service) return note('warn', `This app has no service ${name} that you may enter.`);
  const options = allowed.map(s => [s.Name, shortName(app.Name, s.Name)]);
  return [
    h('div.tools', select('Service', options, service.Name, chosen => openTerminal(app, chosen))),
    load([tasksPath('service', service.ID), servicesPath],
      (/** @type {docker.Task[]} */ tasks, services) => taskTerminal(tasks, naming(services))),
  ];
}
