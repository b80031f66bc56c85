// The logs of all services of an app, in order of time.

import {url} from '../../api.js';
import {logs} from '../../logs.js';
import {load, note, select} from '../../parts.js';
import {state} from '../../route.js';
import {redraw} from '../../store.js';
import {naming} from '../tasks.js';
import {shortName} from './model.js';

// Each service takes one of the connections that a node passes on to the web UI.
const maxServices = 20;

/** @param {health.App} app */
export function logsTab(app) {
  const view = state('logged service', {id: ''});
  const services = app.Services.map(s => ({ID: s.ID, Spec: {Name: shortName(app.Name, s.Name)}}));
  const chosen = services.find(s => s.ID === view.id);
  const followed = chosen ? [chosen] : services.slice(0, maxServices);
  const options = [['', 'All services'], ...services.map(s => [s.ID, s.Spec.Name])];
  const chooser = select('Service', options, view.id, id => {
    view.id = id;
    redraw();
  });
  const names = naming(services);
  const filters = JSON.stringify({service: Object.fromEntries(services.map(s => [s.ID, true]))});
  const leavesOut = !chosen && services.length > maxServices;
  return [
    leavesOut && note('warn', `Only the first ${maxServices} services are followed. Choose any other by name. A search covers all.`),
    load(url`/api/tasks?filters=${filters}`, (/** @type {docker.Task[]} */ tasks) => logs(followed.map(s => url`/api/services/${s.ID}/logs`), {
      tasks: new Map(tasks.map(task => [task.ID, names.name(task)])),
      tools: chooser,
      scope: {stack: app.Name, service: app.Services.find(s => s.ID === view.id)?.Name},
    })),
  ];
}
