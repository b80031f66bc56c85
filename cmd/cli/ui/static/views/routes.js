import {post, url} from '../api.js';
import {action} from '../dialog.js';
import {h} from '../dom.js';
import {badge, card, heading, lines, link, load, time} from '../parts.js';
import {me} from '../store.js';
import {table} from '../table.js';

export const routesPath = '/api/skein/routes';

/**
 * A route that has a certificate redirects to HTTPS by itself.
 * @param {string} address HOST, HOST:PORT or HOST/PATH
 */
export function siteLink(address) {
  if (address.includes('*')) return address;
  return h('a', {href: `http://${address}`, target: '_blank', rel: 'noreferrer'}, address);
}

/** @param {route.Status} r */
const condition = r => (r.Maintenance ? 'maintenance' : r.Problems ? 'degraded' : r.Tasks || r.Redirect ? 'healthy' : 'no tasks');

export const routes = () => [
  heading('Routes and certificates'),
  card('Routes', load(routesPath, list => table('routes', list, {
    Route: r => r.Name,
    State: r => [badge(condition(r)), r.MaintenanceOf && ` of ${r.MaintenanceOf}`],
    Service: r => [link(r.Service, 'services', r.Service), r.Port && `:${r.Port}`, r.Redirect && `, redirects to ${r.Redirect}`],
    Tasks: r => [r.Tasks, r.Split && `, ${r.Split.Percent} % to the new version`],
    HTTPS: r => r.HTTPS,
    Problems: r => lines(r.Problems),
  }, {none: ['No routes. Add one to a ', link('service', 'services'), '.']}))),
  card('Certificates', load('/api/skein/certificates', list => table('certificates', list, {
    Certificate: c => c.Name,
    State: c => badge(c.State),
    Issuer: c => c.Issuer,
    Expires: c => time(c.NotAfter),
    Reason: c => c.Reason,
    Actions: c => me().admin && c.Source === 'acme' && c.State !== 'missing' &&
      action('Renew', () => post(url`/api/skein/certificates/${c.Name}/renew`), `Ordering a certificate for ${c.Name}.`),
  }))),
];
