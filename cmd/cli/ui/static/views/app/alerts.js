// The alerts of an app, which its deployers can silence.

import {post, request, url} from '../../api.js';
import {action, dialog, field, notify} from '../../dialog.js';
import {h} from '../../dom.js';
import {plain} from '../../format.js';
import {badge, button, card, optional, time} from '../../parts.js';
import {me} from '../../store.js';
import {table} from '../../table.js';
import {withHostnames} from '../tasks.js';

const silencesPath = '/api/skein/silences';
const nanosecondsPerHour = 3600e9;
const hourOptions = [[1, '1 hour'], [4, '4 hours'], [24, '1 day'], [168, '1 week']];

/** @param {string} stack */
export function alertsCard(stack) {
  const alerts = optional('/api/skein/alerts?all=true').filter(a => a.Stack === stack && a.State === 'firing');
  if (!alerts.length) return null;
  const mayDeploy = me().mayDeploy(stack);
  const silences = mayDeploy ? optional(silencesPath) : [];
  /** @param {alert.Alert} alert */
  const silenceOf = alert => silences.find(s => s.Object === alert.Object && s.Kind === alert.Kind);
  return card('Alerts', table('alerts of the app', alerts, {
    Alert: a => `${a.Kind}: ${plain(a.Object)}`,
    State: a => (a.Silenced ? badge('silenced', 'warn') : badge('firing', 'bad')),
    Since: a => time(a.FiredAt),
    Silence: alerts.some(silenceOf) && (a => describe(silenceOf(a))),
    Actions: mayDeploy && (a => (a.Silenced ? endButton(silenceOf(a)) : button('Silence', () => askToSilence(a)))),
  }));
}

/** @param {alert.Silence} [silence] */
const describe = silence => silence && [`by ${withHostnames(silence.Author)}, ends `, time(silence.Until)];

/** @param {alert.Silence} [silence] missing if a wider silence covers the alert, which must not end with it */
function endButton(silence) {
  return silence && action('End silence', () => request('DELETE', url`/api/skein/silences/${silence.ID}`));
}

/** @param {alert.Alert} alert */
function askToSilence(alert) {
  dialog(`Silence ${alert.Kind} of ${alert.Object}`, () => ({
    body: [
      h('p', plain(alert.Message)),
      field('For', 'hours', {options: hourOptions, hint: 'Receivers are not notified during that time.'}),
    ],
    verb: 'Silence',
    async submit({hours}) {
      await post(silencesPath, {Object: alert.Object, Kind: alert.Kind, For: Number(hours.value) * nanosecondsPerHour});
      notify(`Silenced for ${hours.selectedOptions[0].text}.`);
    },
  }));
}
