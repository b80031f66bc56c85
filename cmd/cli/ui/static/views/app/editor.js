// Deploying a stack from Compose files that are edited or pasted in the browser.

import {exact, get, post, request} from '../../api.js';
import {dialog, field} from '../../dialog.js';
import {h} from '../../dom.js';
import {plain} from '../../format.js';
import {button, muted, note, output, time} from '../../parts.js';
import {go} from '../../route.js';
import {atStake, consentBox, planStep} from '../plan.js';
import {discardDraft, draftOf, keepDraft} from './drafts.js';
import {origin} from './file.js';
import {recordPath, stackPath} from './model.js';

/** @typedef {import('./drafts.js').Draft} Draft */

const profilesVariable = 'COMPOSE_PROFILES';
const defaultName = 'compose.yaml';
const variablesHint = 'NAME=VALUE, one a line, as in .env. Those that are set in the Variables tab win.';

/**
 * Before the cluster kept records, it kept the last file from the web UI, with only the names of its variables.
 * @param {string} stack
 * @returns {Promise<(project.Source & {Variables?: string[]}) | undefined>}
 */
async function deployedSource(stack) {
  const source = /** @type {project.Record} */ (await get(recordPath(stack))).Source;
  if (source?.Files) return source;
  /** @type {account.StackFile} */
  const {Text, Profiles, Deploy, Author, Saved, Variables} = await get(`${stackPath(stack)}/file`);
  if (!Text) return undefined;
  /** @type {project.Stack} */
  const {Latest} = await get(stackPath(stack));
  return {
    Files: [{Name: defaultName, Text}],
    Profiles: Profiles ? [Profiles] : [],
    Time: Saved,
    Outdated: Deploy !== Latest,
    Deploy, Author, Variables,
  };
}

/**
 * Deploys are compared by their files, because a rollback brings the same files back as another deploy.
 * @param {project.SourceFile[]} files
 */
const contentOf = files => JSON.stringify(files.map(({Name, Text}) => [Name, Text.replaceAll('\r\n', '\n')]));

/**
 * Reports whether the deployed files are not those that a draft began with, has sent, or has now.
 * @param {Draft} draft
 * @param {project.Source} [source]
 */
function isOvertaken(draft, source) {
  if (!source || [draft.basis, draft.sent].includes(contentOf(source.Files))) return false;

  // A pasted text is called compose.yaml, whatever name its file had.
  const withoutNames = (/** @type {project.SourceFile[]} */ files) => contentOf(files.map(file => ({...file, Name: ''})));
  return withoutNames(draft.files) !== withoutNames(source.Files);
}

/** @param {project.Source} source */
const overtakenNote = source => [
  note('warn', h('span', `This text is not based on the files of ${source.Deploy}, which were deployed `, time(source.Time), '. It would take their changes back.')),
  h('details', h('summary.muted', `The files of ${source.Deploy}`), source.Files.map(file => output(plain(file.Name), plain(file.Text)))),
];

/**
 * @param {string} stack
 * @param {project.Source & {Variables?: string[]}} [source]
 * @returns {Draft}
 */
function unedited(stack, source) {
  const variables = [...source?.Variables ?? []];
  if (source?.Profiles?.length) variables.push(`${profilesVariable}=${source.Profiles.join()}`);

  return {
    stack,
    files: source?.Files ?? [{Name: defaultName, Text: ''}],
    variables: variables.join('\n'),
    basis: source && contentOf(source.Files),
  };
}

/**
 * @param {string} stack
 * @param {Draft} draft
 */
function draftNote(stack, draft) {
  /** @param {PointEvent} event */
  function discard(event) {
    discardDraft(stack);
    event.target.closest('dialog').close();
    editFile(stack);
  }

  const text = ['This is your draft, last changed ', time(draft.changed), '.', draft.deploy && ` It was sent as deploy ${draft.deploy}, which has not succeeded.`];
  return note('busy offer', h('span', text), button('Discard draft', discard));
}

/** @param {number} index */
const fieldName = index => (index ? `text${index}` : 'text');

/**
 * Keeps the numbers beside the lines of the text area that comes before the gutter. Errors name lines by them.
 * @param {HTMLElement} gutter
 */
function numberLines(gutter) {
  const area = /** @type {HTMLTextAreaElement} */ (gutter.previousElementSibling);
  const follow = () => (gutter.scrollTop = area.scrollTop);
  function count() {
    gutter.textContent = area.value.split('\n').map((_, i) => i + 1).join('\n');
    follow();
  }

  area.addEventListener('input', count);
  area.addEventListener('scroll', follow);
  count();
}

/**
 * @param {project.SourceFile} file
 * @param {number} index
 */
const fileField = ({Name, Text}, index) => h('label.field', h('span', plain(Name)), h('div.numbered',
  h('textarea', {name: fieldName(index), rows: index ? 8 : 16, spellcheck: 'false', autocapitalize: 'off', autocomplete: 'off'}, Text),
  h('div.gutter', {'aria-hidden': 'true', mount: numberLines})));

/** @param {string} [stack] empty for a new one */
export function editFile(stack = '') {
  dialog(stack ? `Edit the file of ${stack}` : 'Deploy a Compose file', async () => {
    const source = stack ? await deployedSource(stack) : undefined;
    const original = unedited(stack, source);
    const kept = await draftOf(stack);
    const shown = kept ?? original;

    /**
     * @param {Fields} fields
     * @returns {Draft}
     */
    const typed = fields => ({
      ...shown,
      stack: stack || fields.stack.value.trim(),
      files: shown.files.map(({Name}, i) => ({Name, Text: fields[fieldName(i)].value})),
      variables: fields.variables.value,
      deploy: undefined,
    });

    /** @param {Fields} fields */
    function changed(fields) {
      const draft = typed(fields);
      const isUnedited = contentOf(draft.files) === contentOf(original.files) && draft.variables === original.variables;
      if (isUnedited) discardDraft(stack);
      else keepDraft(stack, draft);
    }

    return {
      body: [
        kept && draftNote(stack, kept),
        kept && isOvertaken(kept, source) && overtakenNote(source),
        !stack && field('Stack', 'stack', {value: shown.stack, hint: 'By default, the name: at the top of the file.'}),
        stack && !kept && (source ? origin(source) : note('warn', 'No file is recorded yet. Paste the file of the stack.')),
        kept && source?.Outdated && origin(source),
        shown.files.map(fileField),
        source && muted('Built images, project files and secrets stay as deployed. ',
          'Make the same change in your repository, or its next deploy takes it back.'),
        field('Variables', 'variables', {rows: 2, value: shown.variables, hint: variablesHint}),
        field('Roll back by itself if the deploy fails', 'rollback', {type: 'checkbox', checked: true}),
      ],
      verb: 'Show plan',
      changed,
      submit: fields => propose(typed(fields), {isNew: !stack, rollback: fields.rollback.checked}),
    };
  });
}

/**
 * @param {Draft} draft
 * @param {{isNew: boolean, rollback: boolean}} options rollback: whether a failed deploy is rolled back
 */
async function propose(draft, {isNew, rollback}) {
  const answer = await request('POST', '/compose', {Stack: draft.stack, Files: draft.files, Env: draft.variables});
  /** @type {{Stack: string, Project: project.Project, Notes?: string, Query: string}} */
  const {Stack: stack, Project, Notes, Query} = await exact(answer);
  const path = stackPath(stack);
  const warnings = Notes ? plain(Notes).split('\n') : [];

  const Key = crypto.randomUUID(); // a second click after a lost answer finds the same deploy
  const step = await planStep(post(`${path}/plan?${Query}`, Project), 'Deploy', async plan => {
    const options = {Plan: plan.Digest, NoRollback: !rollback, Key, Message: 'file from the web UI'};
    const query = new URLSearchParams(Query);
    for (const name of atStake(plan)) query.append('allow', name);
    /** @type {project.Deploy} */
    const {ID} = await post(`${path}/apply?${query}`, {...Project, ...options});

    // After a failure, both "Edit file" and "Deploy a file" must find the text of a new stack.
    const sent = {...draft, stack, deploy: ID, sent: contentOf(draft.files), basis: current ? contentOf(current.Files) : draft.basis};
    keepDraft(stack, sent);
    if (isNew) keepDraft('', sent);
    go('deploys', ID);
  }, {warnings});

  // This is read after the plan. The managers refuse the plan if a deploy comes later still.
  const current = await deployedSource(stack);
  if (!isOvertaken(draft, current)) return step;
  return {...step, body: [overtakenNote(current), step.body, consentBox('replace', `Replace the files of ${current.Deploy}`)]};
}
