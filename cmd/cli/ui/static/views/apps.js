// Stacks and single services, with the leader's judgement of their health.

import {h} from '../dom.js';
import {number, plain, sortBy, sum} from '../format.js';
import {badge, button, card, heading, lines, link, load, note, optional, time} from '../parts.js';
import {me} from '../store.js';
import {table} from '../table.js';
import {deployTable} from './deploys.js';
import {editFile, removeStack} from './stack.js';
import {why} from './why.js';

export const appsPath = '/api/skein/apps';

const indexes = new WeakMap(); // a table asks for each of its rows

// The judgement of a service; none if the managers are too old for it.
export function judgement(id) {
  const list = optional(appsPath);
  if (!indexes.has(list)) indexes.set(list, new Map(list.flatMap(app => app.Services.map(s => [s.ID, s]))));
  return indexes.get(list).get(id);
}

// A route that has a certificate redirects to HTTPS by itself.
const address = r => (r.Host.includes('*') ? r.Name : h('a', {href: `http://${r.Name}`, target: '_blank', rel: 'noreferrer'}, r.Name));
const addresses = services => lines(optional('/api/skein/routes').filter(r => services.some(s => s.ID === r.ServiceID)).map(address));
const tasks = services => `${number(sum(services, s => s.Running))}/${number(sum(services, s => s.Wanted))}`;
const reasons = services => services.flatMap(s => s.Reasons?.map(r => link(`${s.Name}: ${plain(r.Text)}`, 'services', s.Name)) ?? []);

export const worstFirst = list => sortBy(list, app => `${['down', 'degraded', 'healthy'].indexOf(app.State)} ${app.Name}`);

export const appTable = list => table('apps', list.map(app => ({...app, ID: app.Services[0].ID})), {
  App: app => link(app.Name, app.Stack ? 'apps' : 'services', app.Name),
  Health: app => badge(app.State),
  Address: app => addresses(app.Services),
  Tasks: app => tasks(app.Services),
  Deployed: app => time(app.Deploy?.Started),
  Cause: list.some(app => app.State !== 'healthy') && (app => lines(reasons(app.Services).slice(0, 2))),
}, {none: 'No apps yet.'});

const stack = app => [
  heading(app.Name, {status: badge(app.State), actions: [
    why('stack', app.Name),
    me().mayDeploy(app.Name) && [button('Remove', () => removeStack(app.Name)), button('Edit file', () => editFile(app.Name), 'primary')],
  ]}),
  app.State !== 'healthy' && note(app.State === 'down' ? 'bad' : 'warn', lines(reasons(app.Services))),
  card('Services', table('services of the app', app.Services, {
    Service: s => link(s.Name, 'services', s.Name),
    Health: s => badge(s.State),
    Address: s => addresses([s]),
    Tasks: s => tasks([s]),
    'Recent requests': ({Traffic: t}) => t && `${number(t.Requests)}, ${number(t.Errors)} failed`,
    'Last backup': s => time(s.LastBackup),
  })),
  card('Deploys', load('/api/skein/deploys', list => deployTable(list.filter(d => d.Stack === app.Name)))),
];

export function apps(name) {
  const actions = me().deploysAny && button('Deploy a file', () => editFile(), 'primary');
  if (!name) return [heading('Apps', {actions}), load(appsPath, list => appTable(worstFirst(list)))];
  return load(appsPath, list => {
    const found = list.find(app => app.Stack === name);
    return found ? stack(found) : [heading(name), note('warn', 'There is no such stack, or you may not see it.')];
  });
}
