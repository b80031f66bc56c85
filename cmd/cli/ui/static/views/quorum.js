// All that the page can say while the managers have no quorum.

import {count} from '../format.js';
import {badge, card, heading, muted, note} from '../parts.js';
import {table} from '../table.js';

/** @param {number} status */
function verdict(status) {
  if (!status) return badge('no answer', 'bad');
  if (status === 401 || status === 403) return badge('closed to this check', 'warn'); // perhaps by the proxy, without asking the app
  return status < 500 || status === 501 ? badge('answers', 'good') : badge('fails', 'bad'); // 501: it does not know HEAD
}

/**
 * @param {Standing} standing
 * @param {Content} actions
 */
export function noQuorum({Reached, Missing, Sites, MoreSites}, actions) {
  const managers = [...Missing ?? [], ...Reached ?? []];
  return [
    heading('The cluster has no quorum', {actions}),
    note('bad', `It needs ${Math.floor(managers.length / 2) + 1} of its ${count(managers.length, 'manager')}. Until then tasks run on, but nothing can be deployed `,
      'or moved. Bring the missing managers back: this page then goes on by itself.'),
    card('Managers', table('managers', managers, {
      Manager: name => name,
      State: name => (Missing?.includes(name) ? badge('missing', 'bad') : badge('answers', 'good')),
    })),
    card('Sites', table('sites', Sites ?? [], {Site: s => s.Name, State: s => verdict(s.Status), Status: s => s.Status || ''}),
      muted('Asked through the manager that serves this page.', MoreSites > 0 && ` ${MoreSites} more were not asked.`)),
  ];
}
