// Deploying a stack from a Compose file that is typed or pasted, and removing one.

import {exact, get, post, request, url} from '../api.js';
import {dialog, field, notify} from '../dialog.js';
import {h} from '../dom.js';
import {plain} from '../format.js';
import {facts, lines, note, time} from '../parts.js';
import {go} from '../route.js';
import {planStep} from './plan.js';
import {stackLabel, withHostnames} from './tasks.js';

const profiles = 'COMPOSE_PROFILES';
const stackPath = name => url`/api/skein/stacks/${name}`;

// A line of a .env file. Its value is taken as it stands, but for quotes around it.
const variable = line => line.trim().replace(/^export +/, '').replace(/^([^=]*=)(["'])(.*)\2$/, '$1$3');

function origin(file, latest) {
  if (!file.Text) return note('warn', 'The cluster keeps only files that were deployed on this page. Paste the file of the stack.');
  const sent = ['Sent ', time(file.Saved), ` by ${withHostnames(file.Author)}, as deploy ${file.Deploy}.`];
  return file.Deploy === latest ? h('p.muted', sent) : note('warn', sent, ` Deploy ${latest} has come since: this file may take its changes back.`);
}

export const editFile = name => dialog(name ? `Edit the file of ${name}` : 'Deploy a Compose file', async () => {
  const [file, {Latest}] = name ? await Promise.all([get(`${stackPath(name)}/file`), get(stackPath(name))]) : [{}, {}];
  const variables = [...file.Variables ?? [], ...(file.Profiles ? [`${profiles}=${file.Profiles}`] : [])];
  return {
    body: [
      name ? origin(file, Latest) : field('Stack', 'stack', {required: true, placeholder: 'shop'}),
      field('Compose file', 'text', {rows: 14, value: file.Text, hint: 'It is kept, and all who may deploy the stack can read it.'}),
      field('Variables', 'variables', {rows: 2, value: variables.join('\n'), hint: `NAME=VALUE, one a line. Values are not kept with the file, except that of ${profiles}.`}),
      field('Roll back by itself if the deploy fails', 'rollback', {type: 'checkbox', checked: true}),
    ],
    verb: 'Show plan',
    submit: fields => propose(name ?? fields.stack.value.trim(), fields),
  };
});

async function propose(Stack, {text: {value: Text}, variables, rollback}) {
  const path = stackPath(Stack);
  const Variables = variables.value.split('\n').map(variable).filter(line => line && !line.startsWith('#'));
  const {Project, Notes} = await request('POST', '/compose', {Stack, Text, Variables}).then(exact);
  const Key = crypto.randomUUID(); // a second click after a lost answer finds the same deploy
  return planStep(post(`${path}/plan`, Project), 'Deploy', async plan => {
    const {ID} = await post(`${path}/apply`, {...Project, Plan: plan.Digest, NoRollback: !rollback.checked, Key});
    await post(`${path}/file`, {
      Text,
      Deploy: ID,
      Variables: Variables.map(line => line.split('=')[0]).filter(name => name !== profiles),
      Profiles: Variables.findLast(line => line.startsWith(`${profiles}=`))?.slice(profiles.length + 1),
    }).catch(error => notify(`The deploy has begun, but its file was not kept: ${error.message}`, 'warn'));
    go('deploys', ID);
  }, {warnings: Notes ? plain(Notes).split('\n') : []});
}

// In the order of skein stack rm.
const kinds = ['Services', 'Secrets', 'Configs', 'Networks'];

export const removeStack = name => dialog(`Remove ${name}?`, async () => {
  const filters = JSON.stringify({label: {[`${stackLabel}=${name}`]: true}});
  const parts = await Promise.all(kinds.map(async kind => [kind, await get(url`/api/${kind.toLowerCase()}?filters=${filters}`)]));
  return {
    body: [
      facts(Object.fromEntries(parts.map(([kind, list]) => [kind, lines(list.map(o => (o.Spec ?? o).Name))]))),
      h('p', 'These are deleted, and so is the file that the page has kept. Volumes stay.'),
      field('Name of the stack', 'again', {required: true}),
    ],
    verb: 'Remove',
    danger: true,
    async submit({again}) {
      if (again.value.trim() !== name) throw new Error(`type ${name} to remove it`);
      for (const [kind, list] of parts) {
        for (const o of list) await request('DELETE', url`/api/${kind.toLowerCase()}/${o.ID ?? o.Id}`).catch(error => error.status === 404 || Promise.reject(error));
      }
      await post(`${stackPath(name)}/file`, {}).catch(error => error.status === 501 || Promise.reject(error)); // an older cluster keeps none
      notify(`Removed ${name}.`);
      go('apps');
    },
  };
});
