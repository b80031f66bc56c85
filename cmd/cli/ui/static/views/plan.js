// The managers' plan for a change, and the cause of a failed one.

import {h} from '../dom.js';
import {count, plain, sentence} from '../format.js';
import {badge, facts, link, note, output} from '../parts.js';

const shortDigest = text => text.replace(/(@sha256:\w{12})\w{52}/, '$1…');

export const fieldChanges = fields => (fields ?? []).map(f =>
  h('div.diff', h('span.muted', {title: f.Path}, f.Path.replace(/^TaskTemplate\.(ContainerSpec\.)?/, '')),
    f.Old && h('del', '− ', shortDigest(f.Old)), f.New && h('ins', '+ ', shortDigest(f.New))));

function taskChange(t) {
  const where = t.Action === 'move' ? `from ${t.From} to ${t.To}` : `on ${t.To ?? t.From}`;
  return t.Unfit ? note('bad', `No node takes ${count(t.Count, 'task')}: ${t.Unfit}`) : h('div', `${sentence(t.Action)} ${count(t.Count, 'task')} ${where}`);
}

export const changes = list => list.map(c =>
  h('div.change', h('div.title', h('b', `${sentence(c.Kind)} ${c.Name}`), badge(c.Action, c.Action === 'remove' && 'bad')), fieldChanges(c.Fields), (c.Tasks ?? []).map(taskChange)));

const plannedVolume = v => `volume ${v.Name}: ${v.Effect}${v.Nodes ? ` on ${v.Nodes.join(', ')}` : ''}${v.Note ? `; ${v.Note}` : ''}`;

// The step of a dialog that shows a plan, which is a promise. An older cluster makes none, and the change is still possible.
export async function planStep(planning, verb, submit, {warnings = [], none = 'Nothing would change.'} = {}) {
  const plan = await planning.catch(error => {
    if (error.status === 501 || error.message.includes('feature level')) return {Warnings: [`There is no plan: ${error.message}`]};
    throw error;
  });
  const danger = plan.Changes?.some(c => c.Tasks?.some(t => t.Unfit));
  return {
    body: [
      plan.Changes && h('p.muted', 'The plan of the managers. Nothing has changed yet.'),
      plan.Changes && (plan.Changes.length ? changes(plan.Changes) : h('p', none)),
      [...warnings, ...(plan.Warnings ?? []), ...(plan.Volumes ?? []).filter(v => v.Effect !== 'kept' || v.Note).map(plannedVolume)].map(text => note('warn', sentence(text))),
    ],
    verb: danger ? `${verb} anyway` : verb,
    danger: danger || plan.Changes?.some(c => c.Kind === 'service' && c.Action === 'remove'),
    submit: async () => void (await submit(plan)),
  };
}

export function cause(c) {
  return c && h('section.card.cause', {key: 'cause'},
    h('h2', 'Cause'),
    h('p', plain(c.Message)),
    facts({
      Service: c.Service && link(c.Service, 'services', c.Service),
      Task: c.Task && link(c.Task, 'task', c.Task),
      Node: c.Node && link(c.Node, 'nodes', c.Node),
      'Exit code': c.ExitCode,
      'No log': c.LogsError,
    }),
    c.Logs && output('Last lines of the task', plain(c.Logs.join('\n'))));
}
