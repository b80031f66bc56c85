// The answers of skein why and doctor. They may ask nodes, so each is asked once, at a click.

import {get, session, url} from '../api.js';
import {dialog} from '../dialog.js';
import {h} from '../dom.js';
import {plain} from '../format.js';
import {badge, button, lines, linkTo, muted, note, output} from '../parts.js';

/** @param {checkup.Finding} finding */
const finding = ({Fix: fix = {}, ...f}) => h('div.change',
  h('div.title', badge(f.Severity, f.Severity === 'problem' ? 'bad' : 'warn'), linkTo(f.Object.split(' ')[0], f.Object.split(' ')[1], f.Object)),
  h('b', plain(f.Cause)),
  lines(f.Details?.map(plain)),
  f.Logs && output('Last lines of the task', plain(f.Logs.join('\n'))),
  fix.Command && h('details', {open: !session.Team}, h('summary', 'On the command line'),
    muted('To fix it, ', fix.Needs && `set ${fix.Needs.join(', ')} and `, 'run', fix.Node && ` as root on ${fix.Node}`, ':'),
    output('Command', plain(fix.Command))),
  fix.Note && muted(plain(fix.Note)));

/**
 * @param {string} kind
 * @param {string} id
 */
export const why = (kind, id) => button('Why?', () => dialog(`The state of this ${kind}`, async () => {
  /** @type {checkup.Answer} */
  const {Name, Kind, State, Findings, Checked} = await get(url`/api/skein/why?name=${kind}/${id}`);
  return {body: [h('p', `${Name || Kind}: ${plain(State)}`), Findings?.length ? Findings.map(finding) : note('good', 'No problem found.', lines(Checked?.map(what => `Checked: ${plain(what)}`)))]};
}));

export const doctor = () => button('Check all', () => dialog('The state of the cluster', async () => {
  const {Findings} = await get('/api/skein/doctor?offline=true');
  return {body: [!Findings.some(f => f.Severity === 'problem') && note('good', 'No problem found.'), Findings.map(finding)]};
}));
