// The variables of an app, for production and for its previews. Values reach the browser only at a click on "Show".

import {get, post} from '../../api.js';
import {dialog, field, notify} from '../../dialog.js';
import {h} from '../../dom.js';
import {plain, sentence} from '../../format.js';
import {badge, button, code, empty, load, muted, output, time} from '../../parts.js';
import {go} from '../../route.js';
import {me} from '../../store.js';
import {table} from '../../table.js';
import {withHostnames} from '../tasks.js';
import {recordPath, shortName, stackPath} from './model.js';

/**
 * @typedef {object} Scope one of an app's two sets of variables
 * @property {string} stack
 * @property {'production' | 'previews'} name
 * @property {'Variables' | 'Previews'} list the field of the record that has them
 * @property {string} effect what a change does
 */

/** @type {Omit<Scope, 'stack'>[]} */
const scopes = [
  {name: 'production', list: 'Variables', effect: 'A change is rolled out at once, and taken back if that fails.'},
  {name: 'previews', list: 'Previews', effect: 'Each preview gets a change with its next deploy.'},
];

const effectWhenRemoved = 'The app is removed. These are kept for its next deploy.';

/**
 * @param {string} stack
 * @param {{isRemoved?: boolean}} [options]
 */
export function variablesTab(stack, {isRemoved = false} = {}) {
  if (!me().mayDeploy(stack)) return empty('Variables need the role ', code(`deploy:${stack}`), '.');

  /** @param {Omit<Scope, 'stack'>} scope */
  const effectOf = scope => (isRemoved && scope.name === 'production' ? effectWhenRemoved : scope.effect);
  /** @param {project.Record} record */
  const draw = record => scopes.map(scope => scopeCard({...scope, stack, effect: effectOf(scope)}, record[scope.list] ?? []));
  return load(recordPath(stack), draw);
}

/**
 * @param {Scope} scope
 * @param {project.Variable[]} variables
 */
function scopeCard(scope, variables) {
  /** @param {project.Variable} variable */
  const isFromFolder = variable => variable.Origin === 'folder';
  const mayChange = me().mayChangeStack(scope.stack);
  return h('section.card', {'aria-label': sentence(scope.name)},
    h('div.heading',
      h('div', h('h2', sentence(scope.name)), h('p.muted', scope.effect)),
      mayChange && button('Add variables', () => askToAdd(scope))),
    table(`variables for ${scope.name}`, variables, {
      Name: v => code(v.Name),
      'Used by': scope.name === 'production' && (v => usedBy(scope.stack, v)),
      From: v => (isFromFolder(v) ? muted('the last deploy') : withHostnames(v.Author)),
      Changed: v => time(v.Changed),
      Actions: v => [
        mayChange && !isFromFolder(v) && button('Unset', () => askToUnset(scope, v)),
        button('Show', () => showValue(scope, v.Name)),
        mayChange && button('Change', () => askToChange(scope, v)),
      ],
    }));
}

/**
 * @param {string} stack
 * @param {project.Variable} variable
 */
function usedBy(stack, {UsedBy = [], Pending = []}) {
  /** @param {string[]} names */
  const list = names => names.map(name => shortName(stack, name)).join(', ');
  return [list(UsedBy), Pending.length > 0 && h('div', badge('needs a deploy', 'warn'), ` ${list(Pending)}`)];
}

/** @type {(scope: Scope, name: string) => void} */
const showValue = (scope, name) => dialog(`${name} for ${scope.name}`, async () => {
  /** @type {project.Record} */
  const record = await get(`${recordPath(scope.stack)}?show-credentials=true`);
  const variable = record[scope.list]?.find(v => v.Name === name);
  if (!variable) throw new Error(`${name} has been unset meanwhile`);
  return {body: variable.Value ? output('Value', variable.Value) : empty('The value is empty.')};
});

/** @type {(scope: Scope) => void} */
const askToAdd = scope => dialog(`Add variables for ${scope.name}`, () => changeStep(scope, {
  body: field('Variables', 'variables', {rows: 5, required: true, hint: 'NAME=VALUE, one a line, as in .env. Put a value with $ in single quotes.'}),
  verb: 'Save',
  async changeOf({variables}) {
    /** @type {ImportedVariables} */
    const {Values, Warnings} = await post('/env', {Stack: scope.stack, Env: variables.value});
    return {Set: Values, warnings: Warnings};
  },
}));

/** @type {(scope: Scope, variable: project.Variable) => void} */
const askToChange = (scope, {Name: name, IsCredential}) => dialog(`Change ${name} for ${scope.name}`, () => changeStep(scope, {
  body: field('New value', 'value', {rows: 3, hint: `Exactly as typed, with any line breaks.${IsCredential ? '' : ' It may be empty.'}`}),
  verb: 'Save',
  changeOf: ({value}) => ({Set: {[name]: value.value}, Explicit: true}),
}));

/** @type {(scope: Scope, variable: project.Variable) => void} */
const askToUnset = (scope, {Name: name, IfUnset = []}) => dialog(`Unset ${name} for ${scope.name}?`, () => changeStep(scope, {
  body: [
    h('p', 'Its value is deleted.'),
    IfUnset.length > 0 && [h('p', 'The Compose files still use it:'), h('ul', IfUnset.map(effect => h('li', effect)))],
  ],
  verb: 'Unset',
  danger: true,
  changeOf: () => ({Unset: [name]}),
}));

/** @typedef {project.VariableChange & {warnings?: string[]}} Change */

/**
 * The step of a dialog that sends a change, and leads to its verdict.
 * @param {Scope} scope
 * @param {Step & {changeOf: (fields: Fields) => Change | Promise<Change>}} step
 * @returns {Step}
 */
function changeStep(scope, {body, verb, danger, changeOf}) {
  /** @param {Fields} fields */
  async function submit(fields) {
    const {warnings: ofReading = [], ...change} = await changeOf(fields);
    /** @type {project.VariableOutcome} */
    const {Deploy, Warnings = []} = await post(`${stackPath(scope.stack)}/variables`, {...change, Previews: scope.name === 'previews'});

    const warnings = [...ofReading, ...Warnings];
    if (warnings.length) notify(warnings.map(text => sentence(plain(text))).join('. '), 'warn');
    else if (!Deploy) notify('Saved. Nothing that runs has changed.');
    if (Deploy) go('deploys', Deploy.ID);
  }
  return {body: [body, muted(scope.effect)], verb, danger, submit};
}
