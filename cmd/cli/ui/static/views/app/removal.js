// Removing a stack.

import {get, request, url} from '../../api.js';
import {dialog, notify, removalStep} from '../../dialog.js';
import {h} from '../../dom.js';
import {plain} from '../../format.js';
import {facts, lines} from '../../parts.js';
import {go} from '../../route.js';
import {stackLabel} from '../tasks.js';
import {stackPath} from './model.js';

/** @param {string} stack */
export function removeStack(stack) {
  const filters = JSON.stringify({label: {[`${stackLabel}=${stack}`]: true}});
  dialog(`Remove ${stack}?`, async () => {
    /** @type {project.Stack} */
    const state = await get(stackPath(stack) + url`?removing=${stack}`);
    const kept = state.SecretsKept ?? [];
    const parts = await Promise.all(['Services', 'Secrets', 'Configs', 'Networks'].map(async kind => {
      /** @type {{Name?: string, Spec?: {Name: string}}[]} */
      const objects = await get(url`/api/${kind.toLowerCase()}?filters=${filters}`);
      const names = objects.map(object => (object.Spec ?? object).Name ?? '');
      return [kind, lines(names.filter(name => kind !== 'Secrets' || !kept.includes(name)))];
    }));
    const consequence = [
      facts(Object.fromEntries(parts)),
      h('p', 'These are removed. Volumes, variables, rotated secrets, the file and the history stay.'),
    ];
    return removalStep(stack, consequence, async () => {
      await remove(stack);
      notify(`Removed ${stack}.`);
      go('apps');
    });
  });
}

/**
 * Throws unless all of the stack is gone.
 * @param {string} stack
 */
async function remove(stack) {
  const answer = await request('DELETE', stackPath(stack));
  /** @type {endpoint.StackRemoval} */
  const {Left} = await answer.json();
  if (Left?.length) throw new Error(Left.map(o => `${o.Kind} ${o.Name} is left: ${plain(o.Problem)}`).join('\n'));
}
