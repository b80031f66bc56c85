import {post, url} from '../api.js';
import {confirmed, dialog} from '../dialog.js';
import {h} from '../dom.js';
import {duration, plain} from '../format.js';
import {badge, button, card, code, empty, heading, link, load, meter, note, optional, output, tabs, time} from '../parts.js';
import {go} from '../route.js';
import {me, read} from '../store.js';
import {table} from '../table.js';
import {editFile} from './app/editor.js';
import {appsPath, stackPath} from './app/model.js';
import {cause, changes, planStep} from './plan.js';
import {deployedBy} from './tasks.js';

/** @param {{State?: string}} step a deploy, or one of its services */
const stateBadge = ({State}) => badge(State === 'running' ? 'deploying' : State);

/** @typedef {{Stack?: string, Revision?: number, State?: string}} DeployState */

/**
 * A deploy's own record does not say that it is stuck. The health report of its app does.
 * @param {DeployState} deploy
 * @returns {string | undefined} what it waits for
 */
function whyStuck({Stack, Revision, State}) {
  if (State !== 'running') return undefined;
  return optional(appsPath).find(app => app.Stack === Stack && app.Deploy?.Revision === Revision)?.Deploy.Stuck;
}

/** @param {DeployState} deploy */
export const deployBadge = deploy => (whyStuck(deploy) ? badge('stuck', 'warn') : stateBadge(deploy));

/** @param {string} [reason] */
export const stuckNote = reason => reason && note('warn', `The deploy is stuck: ${plain(reason)}`);

/** @param {project.Deploy} d */
const isLatest = d => /** @type {project.Stack} */ (optional(url`/api/skein/stacks/${d.Stack}`)).Latest === d.ID;

/**
 * Names a Git commit as the command line does, with its subject.
 * @param {project.Commit} commit
 */
export const commitLabel = ({ID = '', Subject = '', Dirty}) => [code(plain(ID.slice(0, 7)) + (Dirty ? '-dirty' : '')), ` ${plain(Subject)}`];

/** @param {project.Deploy} d */
const took = d => d.Ended && d.Ended !== d.Started && duration(Date.parse(d.Ended) - Date.parse(d.Started));

/**
 * @param {project.Deploy[]} list
 * @param {{brief?: boolean}} [options]
 */
export const deployTable = (list, {brief} = {}) => table('deploys', list, {
  Deploy: d => link(d.ID, 'deploys', d.ID),
  State: deployBadge,
  Started: d => time(d.Started),
  Took: !brief && took,
  Author: !brief && deployedBy,
  Message: d => plain(d.Cause?.Message ?? d.Message ?? ''),
}, {none: ['No deploys yet. ', code('skein deploy'), ' starts one from a Compose file.']});

/**
 * @param {string} [id]
 * @param {string} [tab]
 */
export const deploys = (id, tab) => (id
  ? load(url`/api/skein/deploys/${id}`, (/** @type {project.Deploy} */ d) => deploy(d, tab))
  : [heading('Deploys'), load('/api/skein/deploys', deployTable)]);

/**
 * Returns whether the managers have somewhere to roll a stack back to: a given revision, or else the last good one.
 * @param {string} stack
 * @param {number} [revision]
 */
export function canRollBack(stack, revision) {
  /** @type {{data?: project.Stack}} */
  const {data} = read(`${stackPath(stack)}?rollback=true`);
  if (!data || data.Stopped) return false;
  return revision ? Boolean(data.Rollback.Good?.includes(revision)) : data.Rollback.Default > 0;
}

/**
 * Without a revision it is to the last good one.
 * @param {project.Deploy} target
 */
export function rollBack({Stack, Revision: To}) {
  const path = url`/api/skein/stacks/${Stack}/rollback`;
  dialog(`Roll ${Stack} back${To ? ` to revision ${To}` : ''}`, () =>
    planStep(post(`${path}?plan=1`, {To}), 'Roll back', async plan => {
      /** @type {project.Deploy} */
      const started = await post(path, {To, Plan: plan.Digest});
      go('deploys', started.ID);
    }));
}

/**
 * @param {project.Deploy} d
 * @param {string} [tab]
 */
function deploy(d, tab) {
  const mine = me().mayDeploy(d.Stack);
  return [
    heading(`Deploy ${d.ID}`, {
      status: h('span', {role: 'status'}, deployBadge(d)),
      about: [
        link(d.Stack, 'apps', d.Stack), ' · started ', time(d.Started), d.Author && ` by ${deployedBy(d)}`, took(d) && ` · took ${took(d)}`,
        d.Commit && [' · ', commitLabel(d.Commit)], d.Message && ` · ${d.Message}`,
      ],
      // A lock keeps further deploys out, and lets the running one be stopped.
      actions: (d.State === 'running' ? me().hasAllGrants(d.Stack) : me().mayChangeStack(d.Stack)) && [
        d.State === 'running' && confirmed('Stop', `deploy ${d.ID}`, 'It is cancelled, and ends as a failed deploy does.', () => post(url`/api/skein/deploys/${d.ID}/cancel`)),
        d.State === 'succeeded' && canRollBack(d.Stack, d.Revision) && button('Roll back to this', () => rollBack(d)),
        d.State === 'failed' && isLatest(d) && canRollBack(d.Stack) && button('Roll back', () => rollBack({Stack: d.Stack})),
        d.Cause && isLatest(d) && button('Edit file', () => editFile(d.Stack)),
      ],
    }),
    stuckNote(whyStuck(d)),
    cause(d.Cause),
    d.Warnings?.map(text => note('warn', text)),
    tabs(['deploys', d.ID], tab, {
      Progress: () => [
        table('services', d.Services ?? [], {
          Service: s => link(s.Name, 'services', s.Name),
          State: s => (d.Ended && s.State === 'waiting' ? badge('not started') : stateBadge(s)),
          Change: s => s.Action ?? 'none',
          Tasks: s => h('span.measure', meter('Ready tasks', s.Ready, s.Wanted), `${s.Ready}/${s.Wanted}`),
          Detail: s => plain(s.Detail ?? ''),
        }),
        d.Events && card('Steps', output('Steps', d.Events.map(e => `${new Date(e.Time).toLocaleTimeString('en-GB')} ${plain(e.Message)}\n`))),
      ],
      Changes: mine && (() => load(url`/api/skein/stacks/${d.Stack}/diff?to=${d.Revision}&planned=true`,
        (/** @type {project.Change[]} */ list) => (list.length ? changes(list) : empty('This deploy found the stack as it should be.')))),
    }),
  ];
}
