// A real OpenID provider, which believes whatever address is typed into its form.

import {once} from 'node:events';
import http from 'node:http';
import Provider from 'oidc-provider';

export async function startProvider(port, client) {
  const provider = new Provider(`http://127.0.0.1:${port}`, {
    clients: [client],
    pkce: {required: () => true},
    claims: {email: ['email', 'email_verified']},
    cookies: {keys: ['of a test']},
    ttl: {AccessToken: 600, AuthorizationCode: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600},
    features: {devInteractions: {enabled: false}}, // their pages load fonts from elsewhere
    findAccount: (_, id) => ({accountId: id, claims: () => ({sub: id, email: id, email_verified: !id.startsWith('unverified')})}),
  });
  const serve = provider.callback();
  const server = http.createServer(async (request, answer) => {
    if (!request.url.startsWith('/interaction/')) return serve(request, answer);
    const accountId = new URL(request.url, provider.issuer).searchParams.get('address');
    if (!accountId) return answer.setHeader('Content-Type', 'text/html').end('<main><form><input name=address><button>Go on</button></form></main>');
    const grant = new provider.Grant({accountId, clientId: client.client_id});
    grant.addOIDCScope('openid email');
    await provider.interactionFinished(request, answer, {login: {accountId}, consent: {grantId: await grant.save()}});
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return provider.issuer;
}
