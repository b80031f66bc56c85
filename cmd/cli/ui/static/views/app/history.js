// Every change of an app with its author, and the way back.

import {url} from '../../api.js';
import {h} from '../../dom.js';
import {plain, sentence} from '../../format.js';
import {button, link, load, muted, time} from '../../parts.js';
import {me} from '../../store.js';
import {table} from '../../table.js';
import {canRollBack, commitLabel, deployBadge, rollBack} from '../deploys.js';
import {deployedBy} from '../tasks.js';

/** @param {string} stack */
export function historyTab(stack) {
  return load(url`/api/skein/deploys?stack=${stack}&variables=true`, (/** @type {project.Deploy[]} */ changes) => {
    const mayRollBack = me().mayChangeStack(stack);
    /** @param {project.Deploy} change */
    const isTarget = ({State, Revision}) => State === 'succeeded' && Revision > 0 && canRollBack(stack, Revision);
    const tools = mayRollBack && canRollBack(stack) && [
      button('Roll back', () => rollBack({Stack: stack})),
      muted('You see the plan first. Variables that were set, and rotated secrets, stay.'),
    ];
    return table('changes', changes.map(change => ({...change, ID: change.ID || change.Started})), {
      Revision: r => (r.Revision ? link(r.ID, 'deploys', r.ID) : muted('no deploy')),
      State: deployBadge,
      Change: describe,
      Commit: changes.some(change => change.Commit) && (r => r.Commit && commitLabel(r.Commit)),
      Author: deployedBy,
      Started: r => time(r.Started),
      Actions: mayRollBack && changes.some(isTarget) && (r => isTarget(r) && button(`Roll back to ${r.Revision}`, () => rollBack(r))),
    }, {tools, none: 'No change is recorded yet.'});
  });
}

/** @param {project.Deploy} revision */
function describe({Source, Message, Cause}) {
  return [sentence(plain(Message || Source)), Cause && h('div.muted', plain(Cause.Message))];
}
