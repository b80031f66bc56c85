// Follows and searches the log of a container, a task or all tasks of some services.

import {batched, h, patch} from './dom.js';
import {count, plain, sentence} from './format.js';
import {maxLength, readLog} from './logreader.js';
import {dateAndClock, describeReach, searchLogs} from './logsearch.js';
import {button, checkbox, empty, failure, search, select, withNodeNames} from './parts.js';
import {state} from './route.js';
import {redraw} from './store.js';

/**
 * @typedef {object} View what the log keeps between two draws
 * @property {string} wanted the text that is searched for
 * @property {boolean} follow
 * @property {number} attempt counts the clicks on Reload
 * @property {string} tail
 * @property {Map<string, string>} [tasks]
 * @property {() => void} [draw]
 * @property {() => void} [read] ends the present read, and begins one that obeys follow
 */

/** @typedef {import('./logreader.js').Line} Line */

const maxShown = 1000;
const retryPause = 1000; // ms
const typingPause = 400; // ms: a search asks all nodes, so it does not begin at each key
const leadIn = 200; // characters of a long line that are shown before its match
const clock = new Intl.DateTimeFormat('en-GB', {timeStyle: 'medium'});

/**
 * @param {string} text
 * @param {string} wanted
 */
function marked(text, wanted) {
  const at = wanted ? text.toLowerCase().indexOf(wanted) : -1;
  return at < 0 ? text : [text.slice(0, at), h('mark', text.slice(at, at + wanted.length)), text.slice(at + wanted.length)];
}

const cutMark = () => h('b', {title: `The line has more than ${count(maxLength, 'character')}. "skein logs" prints all of it.`}, ' […] ');

/**
 * @param {string | string[]} path several logs are merged in order of time
 * @param {object} [options]
 * @param {Map<string, string>} [options.tasks] the names of the services' tasks, by id
 * @param {string} [options.run] a new run follows the log anew
 * @param {Content} [options.tools] more controls
 * @param {import('./logsearch.js').Scope} [options.scope] Nodes search only the logs of tasks. Without it, the loaded lines are filtered.
 */
export function logs(path, {tasks, run, tools, scope} = {}) {
  /** @type {View} */
  const view = state('logs', {wanted: '', follow: true, attempt: 0, tail: tasks?.size > 100 ? '10' : '200'});
  /** @param {Partial<View>} to */
  const change = to => (Object.assign(view, to), redraw());
  view.tasks = tasks;
  view.draw?.();
  const tails = ['10', '200', '2000', '20000'].map(n => [n, `Last ${count(Number(n), 'line')}${tasks ? ' of each task' : ''}`]);
  const asksNodes = Boolean(scope && view.wanted);
  return [
    h('div.tools',
      search('Search logs', view.wanted, wanted => change({wanted})),
      tools,
      !asksNodes && select('Lines', tails, view.tail, tail => change({tail})),
      !asksNodes && checkbox('Follow', view.follow, follow => {
        change({follow});
        view.read();
      }),
      button(asksNodes ? 'Search again' : 'Reload', () => change({attempt: view.attempt + 1}))),
    asksNodes ?
      h('div.stack', {key: JSON.stringify([scope, view.wanted, view.attempt]), mount: (element, signal) => showMatches(element, signal, scope, view)}) :
      h('div.stack', {key: [path, run, view.tail, view.attempt].join(), mount: (element, signal) => show(element, signal, [path].flat(), view)}),
  ];
}

/**
 * @param {HTMLElement} element
 * @param {AbortSignal} mounted
 * @param {import('./logsearch.js').Scope} scope
 * @param {View} view
 */
async function showMatches(element, mounted, scope, view) {
  view.draw = undefined;
  patch(element, empty('Asking the nodes…'));
  await new Promise(resolve => setTimeout(resolve, typingPause));
  if (mounted.aborted) return;

  try {
    const result = await searchLogs(scope, view.wanted, mounted);
    patch(element, logBox(result.Items.map(match => matchRow(match, view))), describeReach(result));
    element.firstElementChild.scrollTop = element.firstElementChild.scrollHeight;
  } catch (error) {
    patch(element, failure(error));
  }
}

/**
 * @param {logspb.Line} match
 * @param {View} view
 */
function matchRow({Time, Task, Text}, view) {
  const wanted = view.wanted.toLowerCase();
  const text = plain(Text);
  const at = text.toLowerCase().indexOf(wanted);
  const from = at + wanted.length > maxLength ? at - leadIn : 0;

  // The name of a task ends with its ID. The nodes also keep the logs of tasks that are no longer listed.
  const dot = Task.lastIndexOf('.');
  const id = Task.slice(dot + 1);
  return h('div',
    h('time', {title: Time}, dateAndClock.format(Date.parse(Time))), ' ',
    view.tasks && taskLabel(id, view.tasks.get(id) ?? Task.slice(0, dot)),
    from > 0 && cutMark(), marked(text.slice(from, from + maxLength), wanted), text.length > from + maxLength && cutMark());
}

/** @param {Content[]} rows */
const logBox = rows => h('div.output.log', {tabindex: 0, role: 'log', 'aria-live': 'off', 'aria-label': 'Log'}, rows);

/**
 * @param {string} id
 * @param {string} name
 */
const taskLabel = (id, name) => h('b', {class: `hue${id.charCodeAt(9) % 5}`}, name, ' ');

/**
 * @param {HTMLElement} element
 * @param {AbortSignal} mounted
 * @param {string[]} paths
 * @param {View} view
 */
function show(element, mounted, paths, view) {
  /** @type {import('./logreader.js').Kept} */
  const kept = {lines: [], received: 0};
  /** @type {Map<string, string>} by path; a log that is being read has none */
  const endings = new Map();
  const draw = batched(() => drawLines(element, kept.lines, view, summarize(endings, paths, view)));

  /**
   * @param {string} path
   * @param {AbortSignal} signal
   */
  async function keepReading(path, signal) {
    const onLine = () => {
      endings.delete(path);
      draw();
    };

    while (!signal.aborted) {
      const {isLost, error} = await readLog(path, kept, {tail: view.tail, follow: view.follow, signal, onLine});
      if (signal.aborted) return;

      endings.set(path, isLost ? 'The connection was lost. The log continues when it is back.' : sentence(withNodeNames(error)));
      draw();
      if (!isLost) return;
      await new Promise(resolve => setTimeout(resolve, retryPause));
    }
  }

  let reading = new AbortController();
  mounted.addEventListener('abort', () => reading.abort());
  view.draw = draw;
  view.read = () => {
    reading.abort();
    reading = new AbortController();
    endings.clear();
    for (const path of paths) keepReading(path, reading.signal);
    draw();
  };
  view.read();
}

/**
 * The failure of one log is shown at once, while the others go on.
 * @param {Map<string, string>} endings
 * @param {string[]} paths
 * @param {View} view
 */
function summarize(endings, paths, view) {
  const problem = [...endings.values()].find(Boolean);
  if (problem) return problem;
  if (endings.size < paths.length) return '';
  return view.follow ? 'The log has ended.' : 'Tick Follow to see new lines.';
}

/**
 * @param {HTMLElement} element
 * @param {Line[]} lines
 * @param {View} view
 * @param {string} ending
 */
function drawLines(element, lines, view, ending) {
  const wanted = view.wanted.toLowerCase();
  const found = wanted ? lines.filter(line => line.Text.toLowerCase().includes(wanted)) : lines;
  const shown = found.toSorted((a, b) => Number(a.Stamp > b.Stamp) - Number(a.Stamp < b.Stamp)).slice(-maxShown);

  const box = element.firstElementChild;
  const atEnd = !box || box.scrollHeight - box.scrollTop - box.clientHeight < 40;
  patch(element,
    logBox(shown.map(line => h('div', {key: line.key},
      h('time', {title: line.Stamp}, (line.clock ??= clock.format(Date.parse(line.Stamp)))), ' ',
      view.tasks && line.Task && taskLabel(line.Task, view.tasks.get(line.Task) ?? line.Task.slice(0, 12)),
      marked(line.IsNotice ? withNodeNames(line.Text) : line.Text, wanted), line.IsCut && cutMark()))),
    h('p.muted', wanted && `${found.length} of `, count(lines.length, 'line'), found.length > maxShown && `; the last ${maxShown} are shown`, '. ',
      wanted && describeFilter(lines), ending));
  if (atEnd) element.firstElementChild.scrollTop = element.firstElementChild.scrollHeight;
}

/** @param {Line[]} lines */
function describeFilter(lines) {
  const first = lines.find(line => !line.IsNotice);
  return first && [
    `Only the loaded lines were searched, back to ${dateAndClock.format(Date.parse(first.Stamp))}`,
    lines.some(line => line.IsCut) && ', and long ones up to their cut',
    '. Choose more lines to look further back. ',
  ];
}
