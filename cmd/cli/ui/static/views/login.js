// Logging in, and who has.

import {post, request, session, url} from '../api.js';
import {action, confirmed} from '../dialog.js';
import {h} from '../dom.js';
import {sentence} from '../format.js';
import {code, heading, load, time} from '../parts.js';
import {table} from '../table.js';

/**
 * Takes what logs in out of the address, and so out of the browser's history.
 * @returns {Proof | null}
 */
export function takeProof() {
  const Token = location.hash.match(/^#login=(.*)/)?.[1];
  if (Token) {
    history.replaceState(null, '', '/#/');
    return {Token};
  }
  if (location.pathname !== '/oidc') return null;
  const query = new URLSearchParams(location.search);
  history.replaceState(null, '', `/${sessionStorage.getItem('place') ?? ''}`);
  return query.get('code') ? {Code: query.get('code'), State: query.get('state')} : {refusal: 'the provider has not logged you in'};
}

async function goToProvider() {
  sessionStorage.setItem('place', location.hash);
  location.assign(/** @type {account.Link} */ (await post('/login/begin')).URL);
}

export const login = () => [
  h('h1', 'Log in'),
  h('p', sentence(session.ended), '.'),
  session.Provider && action(`Log in with ${session.Provider}`, goToProvider, '', 'primary'),
  h('p.muted', session.Team ? ['An admin makes a link that logs in once with ', code('skein page link'), '.'] : [code('skein ui'), ' prints an address that logs in once.']),
];

export const sessions = () => [
  heading('Sessions', {about: 'Who is logged in, and the links that are not used yet.'}),
  load('/api/skein/tokens', list => table('sessions', list.filter(t => ['session', 'link'].includes(t.Kind)), {
    User: t => t.User,
    Kind: t => t.Kind,
    Created: t => time(t.CreatedAt),
    Expires: t => time(t.ExpiresAt),
    Actions: t => confirmed('Revoke', `this ${t.Kind} of ${t.User}`, 'It ends at once. To keep somebody out for good, remove the user.',
      () => request('DELETE', url`/api/skein/tokens/${t.ID}`)),
  })),
];
