// Stacks and single services, with the leader's judgement of their health.

import {number, sortBy, sum} from '../format.js';
import {button, heading, link, load, time} from '../parts.js';
import {me} from '../store.js';
import {table} from '../table.js';
import {addresses} from './addresses.js';
import {editFile} from './app/editor.js';
import {clusterConditions, conditionsCard, firstCause} from './app/health.js';
import {appsPath} from './app/model.js';
import {appPage} from './app/page.js';
import {removedAppPage} from './app/removed.js';
import {stateBadge, stoppedBy} from './app/stop.js';
import {deployBadge} from './deploys.js';

/** @param {health.Service[]} services */
const tasks = services => `${number(sum(services, s => s.Running))}/${number(sum(services, s => s.Wanted))}`;

/** @param {health.App[]} list */
const worstFirst = list => sortBy(list, app => `${['down', 'degraded', 'healthy'].indexOf(app.State)} ${app.Name}`);

/**
 * An app can be healthy although its last deploy has failed.
 * @param {health.App} app
 */
function lastDeploy({Stack, Deploy: latest}) {
  if (!latest) return null;
  if (latest.State === 'succeeded') return time(latest.Started);
  return [time(latest.Started), ' ', link(deployBadge({...latest, Stack}), 'deploys', `${Stack}.${latest.Revision}`)];
}

/** @param {health.App[]} list */
const appTable = list => table('apps', list.map(app => ({...app, ID: app.Services[0].ID})), {
  App: app => link(app.Name, app.Stack ? 'apps' : 'services', app.Name),
  State: app => stateBadge(app),
  Address: app => addresses(app.Services),
  Tasks: app => tasks(app.Services),
  'Last deploy': lastDeploy,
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
    return found ? appPage(found, tab, service) : removedAppPage(name, tab);
  });
}
