// Secrets and configs. The daemon gives no client the value of a secret.

import {post, url} from '../api.js';
import {dialog, field, notify} from '../dialog.js';
import {count, sortBy} from '../format.js';
import {badge, button, card, heading, lines, link, load, optional, time} from '../parts.js';
import {me} from '../store.js';
import {table} from '../table.js';
import {servicesPath, stackLabel, stackOf, withHostnames} from './tasks.js';

/**
 * @param {string} [kind] "secrets" or "configs"
 * @param {string} [name]
 */
export const secrets = (kind, name) => (name ? versions(kind, name) : [
  heading('Secrets and configs', {about: 'Values are never shown.', actions: me().deploysAny && button('Add a secret', add, 'primary')}),
  card('Secrets', list('secrets', c => c?.Secrets?.map(r => r.SecretID))),
  card('Configs', list('configs', c => c?.Configs?.map(r => r.ConfigID))),
]);

/**
 * The managers keep each uploaded file of a project as a secret. To its user it is none.
 * @param {docker.Secret} secret
 */
export const isProjectFile = secret => Boolean(secret.Spec.Labels?.['io.skein.stack.file']);

/** @param {docker.Secret[]} all */
const listed = all => sortBy(all.filter(o => !isProjectFile(o)), o => o.Spec.Name);

/** @param {string} text */
const base64 = text => btoa(Array.from(new TextEncoder().encode(text), byte => String.fromCharCode(byte)).join(''));

const add = () => dialog('Add a secret', () => ({
  body: [
    field('Stack', 'stack', {required: !me().admin}),
    field('Name', 'secret', {required: true, hint: 'In a stack it becomes STACK_NAME. A file takes it with {external: true, name: STACK_NAME}.'}),
    field('Value', 'value', {rows: 4, hint: 'Exactly as typed, also a line break at its end.'}),
  ],
  verb: 'Add',
  async submit(fields) {
    const [stack, name] = [fields.stack.value.trim(), fields.secret.value.trim()];
    const Name = stack && !name.startsWith(`${stack}_`) ? `${stack}_${name}` : name;
    await post('/api/secrets/create', {Name, Labels: stack ? {[stackLabel]: stack} : {}, Data: base64(fields.value.value)});
    notify(`Added the secret ${Name}.`);
  },
}));

/**
 * @param {'secrets' | 'configs'} kind
 * @param {(container?: swarm.ContainerSpec) => string[] | undefined} usedIDs
 */
const list = (kind, usedIDs) => load([`/api/${kind}`, servicesPath], (all, services) => table(kind, listed(all), {
  Name: o => link(o.Spec.Name, 'secrets', kind, o.Spec.Name),
  'Used by': o => lines(services.filter(s => usedIDs(s.Spec.TaskTemplate.ContainerSpec)?.includes(o.ID)).map(s => link(s.Spec.Name, 'services', s.Spec.Name))),
  Created: o => time(o.CreatedAt),
  Changed: o => time(o.UpdatedAt),
}));

/** @param {string} name of a secret */
const rotate = name => dialog(`Rotate ${name}`, () => ({
  body: field('New value', 'value', {rows: 4, required: true, hint: 'Its services get it at once, exactly as typed.'}),
  verb: 'Rotate',
  async submit({value}) {
    /** @type {rotation.Result} */
    const {Version, Paused} = await post(url`/api/skein/secrets/${name}/update`, {Data: base64(value.value)});
    if (Paused) notify(`The old value stays in services whose update is paused: ${Paused.join(', ')}.`, 'warn');
    else notify(`${name} is at version ${Version}.`);
  },
}));

/** @param {string} name of a secret */
function rotateButton(name) {
  const secret = optional('/api/secrets').find(s => s.Spec.Name === name);
  return secret && me().mayRotate(stackOf(secret), secret.ID) && button('Rotate', () => rotate(name), 'primary');
}

/**
 * @param {string} kind "secrets" or "configs"
 * @param {string} name
 */
const versions = (kind, name) => [
  heading(name, {actions: kind === 'secrets' && rotateButton(name)}),
  load(url`/api/skein/${kind}/${name}/versions`, (/** @type {rotation.Entry[]} */ all) => table('versions', all, {
    Version: v => [v.Version, ' ', v.Current && badge('current')],
    Created: v => time(v.CreatedAt),
    Author: v => withHostnames(v.Author),
    'Used by': v => lines(v.UsedBy?.map(u => [link(u.Service, 'services', u.Service), `: ${count(u.Tasks, 'task')}`, u.Behind && `, ${u.Behind} behind`])),
  })),
];
