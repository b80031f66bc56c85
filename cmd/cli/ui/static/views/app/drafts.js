// The editor's text, from the first keystroke until it is deployed or discarded.
// It may hold credentials, so it stays in the tab's sessionStorage, which a logout clears.

import {get, url} from '../../api.js';
import {notify} from '../../dialog.js';
import {me, read} from '../../store.js';

/**
 * @typedef {object} Draft
 * @property {string} stack as it was typed, for a new one
 * @property {project.SourceFile[]} files
 * @property {string} variables the text of an env file
 * @property {string} [basis] the content of the deployed files that it began with
 * @property {string} [sent] the content of the files that it has last deployed
 * @property {string} [deploy] the deploy that has exactly this text
 * @property {number} [changed] when it was kept
 */

const prefix = () => `draft ${JSON.stringify(me().name)} `;

/** @param {string} stack empty for the editor of a new one */
const keyOf = stack => prefix() + stack;

const ownKeys = () => Object.keys(sessionStorage).filter(key => key.startsWith(prefix()));

/**
 * @param {string} key
 * @returns {Draft | null}
 */
const stored = key => JSON.parse(sessionStorage.getItem(key));

/** @param {Draft} draft */
const deployPath = draft => url`/api/skein/deploys/${draft.deploy}`;

/**
 * @param {string} stack
 * @param {Draft} draft
 */
export function keepDraft(stack, draft) {
  try {
    sessionStorage.setItem(keyOf(stack), JSON.stringify({...draft, changed: Date.now()}));
  } catch {
    notify('The browser has no room for a draft. Copy your text before you close the editor.', 'warn');
  }
}

/** @param {string} stack */
export const discardDraft = stack => sessionStorage.removeItem(keyOf(stack));

/**
 * @param {string} stack
 * @returns {Promise<Draft | null>}
 */
export async function draftOf(stack) {
  const draft = stored(keyOf(stack));
  if (draft?.deploy) {
    try {
      /** @type {project.Deploy} */
      const {State} = await get(deployPath(draft));
      if (State === 'succeeded') discardDraftsOf(draft.stack, draft.deploy);
    } catch {
      // Without an answer the draft stays, which loses nothing.
    }
  }
  return stored(keyOf(stack));
}

/**
 * The editor for new stacks may still have an earlier attempt at the same stack, which goes too.
 * @param {string} stack
 * @param {string} deploy one that has succeeded
 */
function discardDraftsOf(stack, deploy) {
  if (stored(keyOf(stack))?.deploy === deploy) discardDraft(stack);

  const ofNew = stored(keyOf(''));
  if (ofNew?.deploy && ofNew.stack === stack) discardDraft('');
}

// Follows the deploys that drafts were sent as, whichever view is shown.
export function discardDeployedDrafts() {
  for (const draft of ownKeys().map(stored).filter(d => d.deploy)) {
    const deploy = /** @type {project.Deploy | undefined} */ (read(deployPath(draft)).data);
    if (deploy?.State === 'succeeded') discardDraftsOf(draft.stack, draft.deploy);
  }
}
