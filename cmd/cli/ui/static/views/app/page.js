// The page of one app: its heading, and a tab for each kind of work.

import {h} from '../../dom.js';
import {plain} from '../../format.js';
import {button, heading, link, note, optional, tabs, time} from '../../parts.js';
import {me} from '../../store.js';
import {commitLabel, stuckNote} from '../deploys.js';
import {deployedBy, withHostnames} from '../tasks.js';
import {why} from '../why.js';
import {backUpButton, dataTab} from './data.js';
import {editFile} from './editor.js';
import {fileTab} from './file.js';
import {historyTab} from './history.js';
import {logsTab} from './logs.js';
import {stackPath} from './model.js';
import {overviewTab} from './overview.js';
import {previewsPath, previewsTab, removePreviewButton} from './previews.js';
import {removeStack} from './removal.js';
import {requestsTab} from './requests.js';
import {startButton, stateBadge, stopButton, stoppedBy} from './stop.js';
import {terminalTab} from './terminal.js';
import {variablesTab} from './variables.js';

/**
 * @param {health.App} app
 * @param {string} [tab]
 * @param {string} [service] the one that the tab is about
 */
export function appPage(app, tab, service) {
  const mayDeploy = me().mayDeploy(app.Name);
  const mayChange = me().mayChangeStack(app.Name);
  const hasAllGrants = me().hasAllGrants(app.Name);
  const preview = optional(previewsPath).find(p => p.Stack === app.Name);
  const productionActions = mayDeploy && [
    backUpButton(app.Name),
    app.Stopped ? hasAllGrants && startButton(app.Name) : mayChange && stopButton(app.Name),
    me().mayRemove(app.Name) && button('Remove', () => removeStack(app.Name)),
    mayChange && button('Edit file', () => editFile(app.Name), 'primary'),
  ];
  return [
    heading(app.Name, {
      status: stateBadge(app),
      about: summary(app, preview),
      actions: [why('stack', app.Name), preview ? removePreviewButton(preview) : productionActions],
    }),
    app.Stopped && note('warn', h('span', stoppedBy(app), '.')),
    mayDeploy && !hasAllGrants && note('warn', 'A service of this app needs a grant that you lack, so you can change only its other services.'),
    lockNote(app.Name),
    stuckNote(app.Deploy?.Stuck),
    tabs(['apps', app.Name], tab, {
      Overview: () => overviewTab(app),
      Logs: () => logsTab(app),
      Requests: mayDeploy && (() => requestsTab(app.Name)),
      Terminal: mayDeploy && me().isPossible(app.Name, 'change-service') && (() => terminalTab(app, service)),
      Variables: !preview && (() => variablesTab(app.Name)),
      File: mayDeploy && (() => fileTab(app.Name)),
      History: () => historyTab(app.Name),
      Previews: !preview && (() => previewsTab(app.Name)),
      Data: !preview && (() => dataTab(app.Name)),
    }),
  ];
}

/**
 * @param {health.App} app
 * @param {preview.Preview} [preview] set if the app is one
 */
function summary({Name, Deploy: latest}, preview) {
  /** @type {project.Stack} */
  const {Commit: commit} = optional(stackPath(Name));
  return [
    preview && ['Preview of ', link(preview.Of, 'apps', preview.Of, 'previews'), ' · '],
    latest && [
      link(`Revision ${latest.Revision}`, 'deploys', `${Name}.${latest.Revision}`),
      ` ${latest.State === 'running' ? 'started' : latest.State} `, time(latest.Started),
      latest.Author && ` · ${deployedBy(latest)}`,
    ],
    commit && [' · live: ', commitLabel(commit)],
  ];
}

/** @param {string} stack */
function lockNote(stack) {
  /** @type {project.Stack} */
  const {Lock: lock} = optional(stackPath(stack));
  return lock && note('warn', `Locked by ${withHostnames(lock.Author)} `, time(lock.Time), `: ${plain(lock.Message)}`);
}
