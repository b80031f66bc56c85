// Stacks and single services, with the leader's judgement of their health.

import {number, sortBy, sum} from '../format.js';
import {badge, button, heading, link, load, note, time} from '../parts.js';
import {me} from '../store.js';
import {table} from '../table.js';
import {addresses} from './addresses.js';
import {editFile} from './app/editor.js';
import {clusterConditions, conditionsCard, firstCause} from './app/health.js';
import {appsPath} from './app/model.js';
import {appPage} from './app/page.js';
import {stateBadge, stoppedBy} from './app/stop.js';

/** @param {health.Service[]} services */
const tasks = services => `${number(sum(services, s => s.Running))}/${number(sum(services, s => s.Wanted))}`;

/** @param {health.App[]} list */
const worstFirst = list => sortBy(list, app => `${['down', 'degraded', 'healthy'].indexOf(app.State)} ${app.Name}`);

/** @param {health.App[]} list */
const appTable = list => table('apps', list.map(app => ({...app, ID: app.Services[0].ID})), {
  App: app => link(app.Name, app.Stack ? 'apps' : 'services', app.Name),
  State: app => stateBadge(app),
  Address: app => addresses(app.Services),
  Tasks: app => tasks(app.Services),
  Deployed: app => [time(app.Deploy?.Started), app.Deploy?.Stuck && [' ', badge('stuck', 'warn')]],
  Cause: list.some(app => app.Stopped || app.State !== 'healthy') && (app => [stoppedBy(app), firstCause(app)]),
}, {none: 'No apps yet.'});

// The web UI opens here, so a lost node must show although all apps are healthy.
const appList = () => [
  heading('Apps', {actions: me().deploysAny && button('Deploy a file', () => editFile(), 'primary')}),
  conditionsCard('Cluster health', clusterConditions().filter(condition => condition.State !== 'healthy')),
  load(appsPath, list => appTable(worstFirst(list))),
];

/**
 * @param {string} [name]
 * @param {string} [tab]
 * @param {string} [service] the one that the tab is about
 */
export function apps(name, tab, service) {
  if (!name) return appList();
  return load(appsPath, list => {
    const found = list.find(app => app.Stack === name);
    if (found) return appPage(found, tab, service);
    return [heading(name), note('warn', 'There is no such stack, or you may not see it.')];
  });
}
