// The managers' plan for a change, and the cause of a failed one.

import {h} from '../dom.js';
import {count, plain, sentence, shortID} from '../format.js';
import {badge, code, facts, lines, link, note, output} from '../parts.js';

/** @param {string} text */
const shortDigest = text => text.replace(/(@sha256:\w{12})\w{52}/, '$1…');

/** @param {project.Field[]} [fields] */
export const fieldChanges = fields => (fields ?? []).map(f =>
  h('div.diff', h('span.muted', {title: f.Path}, f.Title ?? f.Path.replace(/^TaskTemplate\.(ContainerSpec\.)?/, '')),
    f.Old && h('del', '− ', shortDigest(f.Old)), f.New && h('ins', '+ ', shortDigest(f.New))));

/** @param {project.TaskChange} t */
function taskChange(t) {
  const where = t.Action === 'move' ? `from ${t.From} to ${t.To}` : `on ${t.To ?? t.From}`;
  return t.Unfit ? note('bad', `No node takes ${count(t.Count, 'task')}: ${t.Unfit}`) : h('div', `${sentence(t.Action)} ${count(t.Count, 'task')} ${where}`);
}

/**
 * Only the changes of stacks have a summary. The plan of a single service's update has just its fields.
 * @param {project.Change} change
 */
function differences({Summary, Fields}) {
  if (!Summary?.length) return fieldChanges(Fields);
  return [
    h('ul', Summary.map(line => h('li', plain(line)))),
    Fields?.length > 0 && h('details', h('summary.muted', 'Changed fields'), fieldChanges(Fields)),
  ];
}

/** @param {project.Change} c */
const drawChange = c => h('div.change',
  h('div.title', h('b', `${sentence(c.Kind)} ${c.Name}`), badge(c.Action, c.Action === 'remove' && 'bad')),
  c.Image && facts({Image: code(shortDigest(c.Image)), 'Public ports': lines(c.Ports), Routes: lines(c.Routes)}),
  differences(c),
  (c.Tasks ?? []).map(taskChange));

/** @param {project.Change[]} list */
export function changes(list) {
  const {shown = [], internal} = Object.groupBy(list, c => (c.Internal ? 'internal' : 'shown'));
  return [
    shown.map(drawChange),
    internal && h('details',
      h('summary.muted', count(internal.length, 'internal change')),
      h('div.stack', internal.map(drawChange))),
  ];
}

/**
 * The gravest comes first. A severity that a later version has added is shown before them all.
 * @type {Record<string, {tone: string, label?: string}>}
 */
const severities = {
  refuses: {tone: 'bad', label: 'Refused: '},
  exposes: {tone: 'bad', label: 'Exposed: '},
  warning: {tone: 'warn'},
  note: {tone: 'busy'},
};

/**
 * Returns all that there is to read before a plan is applied, each text once and the gravest first.
 * @param {project.Plan} plan
 * @param {string[]} warnings those of the client
 * @returns {{text: string, tone: string, label?: string}[]}
 */
function rankedNotices({Notices = [], Warnings = [], Volumes = []}, warnings) {
  const stays = (/** @type {volume.Planned} */ v) => v.WasMounted && (v.Effect === 'kept' || v.Effect === 'bound');
  const ofVolumes = Volumes.filter(v => !stays(v) && (v.Effect !== 'kept' || v.Note)).map(plannedVolume);
  const texts = new Set([...warnings, ...Notices.map(notice => notice.Text), ...Warnings, ...ofVolumes]);
  for (const notice of Notices.filter(n => n.Routine)) texts.delete(notice.Text);
  /** @param {string} text */
  const noticeOf = text => Notices.find(notice => notice.Text === text);
  /** @param {string} text */
  const severityOf = text => (noticeOf(text)?.Refuses ? 'refuses' : noticeOf(text)?.Severity ?? 'warning');
  /** @param {string} text */
  const rank = text => Object.keys(severities).indexOf(severityOf(text));
  const ranked = [...texts].sort((a, b) => rank(a) - rank(b));
  return ranked.map(text => ({text, tone: 'bad', ...severities[severityOf(text)]}));
}

/** @param {{text: string, tone: string, label?: string}} notice */
const drawNotice = ({text, tone, label}) => note(tone, label ? [h('b', label), plain(text)] : sentence(plain(text)));

/** @param {volume.Planned} v */
const plannedVolume = v => `volume ${v.Name}: ${v.Effect}${v.Nodes ? ` on ${v.Nodes.join(', ')}` : ''}${v.Note ? `; ${v.Note}` : ''}`;

/**
 * Returns the names that a person must allow before the managers apply a plan.
 * @param {project.Plan} plan
 */
export const atStake = ({Notices = []}) => [...new Set(Notices.filter(n => n.Allow).map(n => n.Allow))];

/**
 * The browser submits no form until such a box is ticked.
 * @param {string} name of the field
 * @param {...Content} text
 */
export const consentBox = (name, ...text) => h('label.check', h('input', {type: 'checkbox', name, required: true}), h('span', text));

/**
 * What allowing a name does, by the code of its refusal. "Allow shop_data" could be read as "keep it".
 * @type {Record<string, string>}
 */
const effects = {
  'replaced-storage': 'Go on without the data in',
  'removed-data': 'Leave behind the data of',
  'deleted-backups': 'Delete older backups of',
};

/** @param {project.PlanNotice[]} notices */
function allowBoxes(notices) {
  /** @param {project.PlanNotice} notice */
  const effectOf = notice => effects[notice.Code] ?? 'Accept the risk named above for';
  const distinct = new Map(notices.filter(n => n.Allow).map(n => [`${effectOf(n)} ${n.Allow}`, n]));
  return [...distinct.values()].map(n => consentBox('allow', `${effectOf(n)} `, code(plain(n.Allow))));
}

/**
 * The step of a dialog that shows a plan, which is a promise.
 * @param {Promise<project.Plan>} planning
 * @param {string} verb
 * @param {(plan: project.Plan) => Promise<unknown>} submit
 * @param {{warnings?: string[], none?: string}} [options]
 * @returns {Promise<Step>}
 */
export async function planStep(planning, verb, submit, {warnings = [], none = 'Nothing would change.'} = {}) {
  const plan = await planning;
  const notices = rankedNotices(plan, warnings);
  const isRefused = plan.Notices?.some(n => n.Refuses);
  const givesOtherData = plan.Notices?.some(n => n.Code === 'other-data');
  const danger = isRefused || plan.Changes?.some(c => c.Tasks?.some(t => t.Unfit));
  return {
    body: [
      h('p.muted', 'The plan of the managers. Nothing has changed yet.'),
      notices.map(drawNotice),
      plan.Changes?.length ? changes(plan.Changes) : h('p', none),
      plan.Rollout && h('p.muted', `Rollout: ${plain(plan.Rollout)}`),
      allowBoxes(plan.Notices ?? []),
      givesOtherData && consentBox('otherData', 'Switch to the other data'),
    ],
    verb: danger ? `${verb} anyway` : verb,
    danger: danger || givesOtherData || plan.Changes?.some(c => c.Kind === 'service' && c.Action === 'remove'),
    submit: async () => void (await submit(plan)),
  };
}

/** @param {project.Cause} [c] */
export function cause(c) {
  return c && h('section.card.cause', {key: 'cause'},
    h('h2', 'Cause'),
    h('p', plain(c.Message)),
    facts({
      Service: c.Service && link(c.Service, 'services', c.Service),
      Task: c.Task && link(shortID(c.Task), 'task', c.Task),
      Node: c.Node && link(c.Node, 'nodes', c.Node),
      'Exit code': c.ExitCode,
      'No log': c.LogsError,
      'Last error in the log': c.EarlierError && plain(c.EarlierError),
    }),
    c.Logs && output('Last lines of the task', plain(c.Logs.join('\n'))));
}
