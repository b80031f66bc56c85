// Changes of a service. Each shows its plan first.

import {getExact, post, url} from '../api.js';
import {dialog, field, notify} from '../dialog.js';
import {imageName} from '../format.js';
import {planStep} from './plan.js';
import {stackOf} from './tasks.js';

/** @typedef {(version: number) => Promise<swarm.ServiceUpdateResponse>} Send writes a change of that version of a service */

/**
 * @param {string} id
 * @returns {Promise<docker.Service>}
 */
const inspect = id => getExact(url`/api/services/${id}`);
const maxTries = 5;

/**
 * A service's version moves with its rollout too. The plan holds for as long as the spec is the one that it was made from.
 * @param {docker.Service} planned
 * @param {Send} send
 */
async function write(planned, send) {
  for (let tries = 1; ; tries++) {
    const now = await inspect(planned.ID);
    if (JSON.stringify(now.Spec) !== JSON.stringify(planned.Spec)) throw new Error('the service has changed meanwhile: nothing was done; cancel and begin again');
    try {
      return await send(now.Version.Index);
    } catch (error) {
      if (tries === maxTries || error.code !== 'out-of-sequence') throw error;
    }
  }
}

/**
 * @param {docker.Service} service
 * @param {swarm.ServiceSpec} spec
 * @param {string} verb
 * @param {{warnings?: string[], send?: Send}} [options]
 */
function propose(service, spec, verb, {warnings, send = version => post(url`/api/services/${service.ID}/update?version=${version}`, spec)} = {}) {
  return planStep(post(url`/api/skein/updates/${service.ID}/plan`, spec), verb, async () => {
    const warned = (await write(service, send))?.Warnings?.join(' ');
    notify(warned || `The managers are changing ${spec.Name}.`, warned ? 'warn' : 'good');
  }, {warnings});
}

/**
 * This does not hold for scaling: a deploy keeps the number of replicas unless the file has one.
 * @param {docker.Service} s
 */
const undone = s => (stackOf(s) ? [`The next deploy of stack ${stackOf(s)} takes this back: change its file too.`] : []);

/** @param {docker.Service} s */
const unjudged = s => (stackOf(s) ? ["Like 'service update', this is not rolled back if the site answers with errors. A change of the app's file or variables is."] : []);

/**
 * @param {string} verb
 * @param {docker.Service} service
 * @param {(current: docker.Service) => Step | Promise<Step>} first
 */
const open = (verb, {ID, Spec}, first) => dialog(`${verb} ${Spec.Name}`, async () => first(await inspect(ID)));

/**
 * @param {swarm.ServiceSpec} spec
 * @param {swarm.TaskSpec} change
 */
const withTemplate = (spec, change) => ({...spec, TaskTemplate: {...spec.TaskTemplate, ...change}});

/** @param {docker.Service} service */
export const scale = service => open('Scale', service, s => ({
  body: field('Replicas', 'replicas', {type: 'number', min: 0, required: true, value: s.Spec.Mode.Replicated.Replicas}),
  verb: 'Show plan',
  submit({replicas}) {
    // Neither of these would change the spec, and the managers take an unchanged one for the retry of a paused update.
    if (s.Spec.Labels?.['skein.autoscale.max']) throw new Error(`${s.Spec.Name} is autoscaled: change its labels skein.autoscale.min and skein.autoscale.max`);
    if (replicas.valueAsNumber === s.Spec.Mode.Replicated.Replicas) throw new Error(`${s.Spec.Name} has that number of replicas already`);

    return propose(s, {...s.Spec, Mode: {Replicated: {Replicas: replicas.valueAsNumber}}}, 'Scale');
  },
}));

/** @param {docker.Service} service */
export const addRoute = service => open('Add a route to', service, s => ({
  body: [
    field('Address', 'address', {required: true, placeholder: 'shop.example.com', hint: 'HOST or HOST/PATH. Its name must lead to a node.'}),
    field('Port of the tasks', 'port', {type: 'number', min: 1, max: 65535, required: true}),
  ],
  verb: 'Show plan',
  submit({address, port}) {
    let n = 0;
    while (s.Spec.Labels?.[`skein.routes.${n}.host`]) n++;
    const Labels = {...s.Spec.Labels, [`skein.routes.${n}.host`]: address.value.trim(), [`skein.routes.${n}.port`]: port.value};
    return propose(s, {...s.Spec, Labels}, 'Add', {warnings: undone(s)});
  },
}));

/** @param {docker.Service} service */
export const restart = service => open('Restart', service, s =>
  propose(s, withTemplate(s.Spec, {ForceUpdate: (s.Spec.TaskTemplate.ForceUpdate ?? 0) + 1}), 'Restart'));

/** @param {docker.Service} service */
export const update = service => open('Update', service, s => {
  const {ContainerSpec: old, Placement} = s.Spec.TaskTemplate;
  const {simple = [], multiline = []} = Object.groupBy(old.Env ?? [], entry => (/[\r\n]/.test(entry) ? 'multiline' : 'simple'));
  const shownImage = /:[^/]*@/.test(old.Image) ? imageName(old.Image) : old.Image;
  return {
    body: [
      field('Image', 'image', {required: true, value: shownImage}),
      field('Look the tag up again, even if it is the same', 'resolve', {type: 'checkbox'}),
      field('Environment', 'env', {rows: 5, value: simple.join('\n'), hint: `NAME=VALUE, one a line.${multiline.length ? ' Values of several lines are kept, and not shown.' : ''}`}),
    ],
    verb: 'Show plan',
    async submit({image, resolve, env}) {
      const name = image.value.trim();
      /** @type {PinnedImage} */
      const pinned = name !== shownImage || resolve.checked ? await post(url`/pin?image=${name}`) : old;
      const Env = env.value === env.defaultValue ? old.Env : [...multiline, ...env.value.split('\n').filter(line => !/^\s*(#|$)/.test(line)).map(line => line.replace(/^export +/, ''))];
      const spec = withTemplate(s.Spec, {
        ContainerSpec: {...old, Image: pinned.Image, Env},
        Placement: pinned.Platforms ? {...Placement, Platforms: pinned.Platforms} : Placement,
      });
      return propose(s, spec, 'Update', {warnings: [...pinned.Warnings ?? [], ...undone(s), ...unjudged(s)]});
    },
  };
});

/** @param {docker.Service} service */
export const rollBack = service => open('Roll back', service, s =>
  propose(s, s.PreviousSpec, 'Roll back', {send: version => post(url`/api/services/${s.ID}/update?version=${version}&rollback=previous`, s.Spec)}));

/**
 * @param {docker.Service} service
 * @param {number} To
 */
export const rollBackTo = (service, To) => open('Roll back', service, async s => {
  /** @type {{Spec: swarm.ServiceSpec}[]} */
  const [revision] = await getExact(url`/api/skein/services/${s.ID}/revisions?number=${To}`);
  return propose(s, revision.Spec, 'Roll back', {send: Version => post(url`/api/skein/services/${s.ID}/rollback`, {To, Version})});
});
