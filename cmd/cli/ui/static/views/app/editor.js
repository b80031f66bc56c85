// Deploying a stack from Compose files that are edited or pasted in the browser.

import {exact, get, post, request} from '../../api.js';
import {dialog, field} from '../../dialog.js';
import {plain} from '../../format.js';
import {muted, note} from '../../parts.js';
import {go} from '../../route.js';
import {atStake, planStep} from '../plan.js';
import {parseVariables} from './dotenv.js';
import {origin} from './file.js';
import {recordPath, stackPath} from './model.js';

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

/** @param {string} [stack] missing for a new one */
export function editFile(stack) {
  dialog(stack ? `Edit the file of ${stack}` : 'Deploy a Compose file', async () => {
    const source = stack && await deployedSource(stack);
    const files = source?.Files ?? [{Name: defaultName, Text: ''}];
    const variables = [...source?.Variables ?? []];
    if (source?.Profiles?.length) variables.push(`${profilesVariable}=${source.Profiles.join()}`);
    /** @param {number} index */
    const fieldName = index => (index ? `text${index}` : 'text');
    return {
      body: [
        !stack && field('Stack', 'stack', {required: true, placeholder: 'shop'}),
        stack && (source ? origin(source) : note('warn', 'No file is recorded yet. Paste the file of the stack.')),
        files.map((file, i) => field(plain(file.Name), fieldName(i), {rows: i ? 8 : 16, value: file.Text})),
        source && muted('Built images, project files and secrets stay as deployed. ',
          'Make the same change in your repository, or its next deploy takes it back.'),
        field('Variables', 'variables', {rows: 2, value: variables.join('\n'), hint: variablesHint}),
        field('Roll back by itself if the deploy fails', 'rollback', {type: 'checkbox', checked: true}),
      ],
      verb: 'Show plan',
      submit: fields => propose({
        stack: stack ?? fields.stack.value.trim(),
        files: files.map(({Name}, i) => ({Name, Text: fields[fieldName(i)].value})),
        variables: parseVariables(fields.variables.value),
        rollback: fields.rollback.checked,
        basis: source?.Deploy,
      }),
    };
  });
}

/**
 * @typedef {object} Edit
 * @property {string} stack
 * @property {{Name: string, Text: string}[]} files
 * @property {Record<string, string>} variables
 * @property {boolean} rollback whether a failed deploy is rolled back
 * @property {string} [basis] the deploy whose files the editor was opened with
 */

/** @param {Edit} edit */
async function propose(edit) {
  const path = stackPath(edit.stack);
  const Variables = Object.entries(edit.variables).map(pair => pair.join('='));
  const answer = await request('POST', '/compose', {Stack: edit.stack, Files: edit.files, Variables});
  /** @type {{Project: project.Project, Notes?: string, Query: string}} */
  const {Project, Notes, Query} = await exact(answer);
  const warnings = Notes ? plain(Notes).split('\n') : [];
  const current = edit.basis && await deployedSource(edit.stack);
  if (current && current.Deploy !== edit.basis) {
    warnings.unshift(`${current.Author} has deployed ${current.Deploy} meanwhile. This edit may take it back.`);
  }
  const Key = crypto.randomUUID(); // a second click after a lost answer finds the same deploy
  return planStep(post(`${path}/plan?${Query}`, Project), 'Deploy', async plan => {
    const options = {Plan: plan.Digest, NoRollback: !edit.rollback, Key, Message: 'file from the web UI'};
    const query = new URLSearchParams(Query);
    for (const name of atStake(plan)) query.append('allow', name);
    /** @type {project.Deploy} */
    const {ID} = await post(`${path}/apply?${query}`, {...Project, ...options});
    go('deploys', ID);
  }, {warnings});
}
