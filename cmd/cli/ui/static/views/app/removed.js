// The page of an app that has no services. Its history, file, variables, volumes and backups outlast a removal.

import {url} from '../../api.js';
import {badge, button, heading, load, note, tabs} from '../../parts.js';
import {me} from '../../store.js';
import {canRollBack, rollBack} from '../deploys.js';
import {removedDataTab} from './data.js';
import {editFile} from './editor.js';
import {fileTab} from './file.js';
import {historyTab} from './history.js';
import {variablesTab} from './variables.js';

/**
 * @param {string} stack
 * @param {string} [tab]
 */
export function removedAppPage(stack, tab) {
  return load(url`/api/skein/deploys?stack=${stack}`, (/** @type {project.Deploy[]} */ deploys) => {
    if (!deploys.length) return [heading(stack), note('warn', 'There is no such stack, or you may not see it.')];

    const mayDeploy = me().mayDeploy(stack);
    return [
      heading(stack, {
        status: badge('no services'),
        about: 'This app was removed, or has never started.',
        actions: me().mayChangeStack(stack) && [
          button('Edit file', () => editFile(stack)),
          canRollBack(stack) && button('Bring back', () => rollBack({Stack: stack}), 'primary'),
        ],
      }),
      tabs(['apps', stack], tab, {
        History: () => historyTab(stack),
        File: mayDeploy && (() => fileTab(stack)),
        Variables: mayDeploy && (() => variablesTab(stack, {isRemoved: true})),
        Data: () => removedDataTab(stack),
      }),
    ];
  });
}
