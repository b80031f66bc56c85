// Secrets and configs. The daemon gives no client the value of a secret.

import {url} from '../api.js';
import {count, sortBy} from '../format.js';
import {badge, card, heading, lines, link, load, time} from '../parts.js';
import {table} from '../table.js';
import {servicesPath, withHostnames} from './tasks.js';

export const secrets = (kind, name) => (name ? versions(kind, name) : [
  heading('Secrets and configs', {about: 'Values are never shown.'}),
  card('Secrets', list('secrets', c => c?.Secrets?.map(r => r.SecretID))),
  card('Configs', list('configs', c => c?.Configs?.map(r => r.ConfigID))),
]);

const list = (kind, usedIDs) => load([`/api/${kind}`, servicesPath], (all, services) => table(kind, sortBy(all, o => o.Spec.Name), {
  Name: o => link(o.Spec.Name, 'secrets', kind, o.Spec.Name),
  'Used by': o => lines(services.filter(s => usedIDs(s.Spec.TaskTemplate.ContainerSpec)?.includes(o.ID)).map(s => link(s.Spec.Name, 'services', s.Spec.Name))),
  Created: o => time(o.CreatedAt),
  Changed: o => time(o.UpdatedAt),
}));

const versions = (kind, name) => [
  heading(name),
  load(url`/api/skein/${kind}/${name}/versions`, all => table('versions', all, {
    Version: v => [v.Version, ' ', v.Current && badge('current')],
    Created: v => time(v.CreatedAt),
    Author: v => withHostnames(v.Author),
    'Used by': v => lines(v.UsedBy?.map(u => [link(u.Service, 'services', u.Service), `: ${count(u.Tasks, 'task')}`, u.Behind && `, ${u.Behind} behind`])),
  })),
];
