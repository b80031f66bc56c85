// Stopping an app, and starting it again. The leader does the work, and the app's health shows how far it has come.

import {post} from '../../api.js';
import {action, dialog, notify} from '../../dialog.js';
import {h} from '../../dom.js';
import {plain, sentence} from '../../format.js';
import {badge, button, note, time} from '../../parts.js';
import {withHostnames} from '../tasks.js';
import {stackPath} from './model.js';

/**
 * A stopped app whose data is in danger keeps that state beside the word.
 * @param {{State?: string, Stopped?: project.Stop | boolean}} judged an app or a service
 */
export function stateBadge({State, Stopped}) {
  if (!Stopped) return badge(State);
  return [badge('stopped'), State !== 'healthy' && [' ', badge(State)]];
}

/** @param {health.App} app */
export const stoppedBy = ({Stopped: stop}) => stop && ['Stopped ', time(stop.Since), ` by ${plain(withHostnames(stop.By))}`];

/** @param {string} stack */
export const startButton = stack => action('Start', () => post(`${stackPath(stack)}/start`), `Starting ${stack}.`, 'primary');

/** @param {string} stack */
export const stopButton = stack => button('Stop', () => askToStop(stack));

/** @param {string} stack */
function askToStop(stack) {
  dialog(`Stop ${stack}?`, () => ({
    body: [
      h('p', 'Its tasks end, and its routes show the maintenance page until somebody starts it.'),
      h('p', 'Volumes, settings and logs stay. Files outside volumes do not come back.'),
    ],
    verb: 'Stop',
    danger: true,
    async submit() {
      /** @type {project.StopProgress} */
      const {Warnings = []} = await post(`${stackPath(stack)}/stop`);
      notify(`Stopping ${stack}.`);

      if (!Warnings.length) return undefined;
      return {body: [h('p', `Stopping ${stack}.`), Warnings.map(text => note('warn', sentence(plain(text))))]};
    },
  }));
}
