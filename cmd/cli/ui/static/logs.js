// Follows and searches the log of a container, a task or all tasks of some services.

import {batched, h, patch} from './dom.js';
import {count, sentence} from './format.js';
import {readLog} from './logreader.js';
import {button, checkbox, search, select} from './parts.js';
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
const clock = new Intl.DateTimeFormat('en-GB', {timeStyle: 'medium'});

/**
 * @param {string} text
 * @param {string} wanted
 */
function marked(text, wanted) {
  const at = wanted ? text.toLowerCase().indexOf(wanted) : -1;
  return at < 0 ? text : [text.slice(0, at), h('mark', text.slice(at, at + wanted.length)), text.slice(at + wanted.length)];
}

/**
 * @param {string | string[]} path several logs are merged in order of time
 * @param {object} [options]
 * @param {Map<string, string>} [options.tasks] the names of the services' tasks, by id
 * @param {string} [options.run] a new run follows the log anew
 * @param {Content} [options.tools] more controls
 */
export function logs(path, {tasks, run, tools} = {}) {
  /** @type {View} */
  const view = state('logs', {wanted: '', follow: true, attempt: 0, tail: tasks?.size > 100 ? '10' : '200'});
  /** @param {Partial<View>} to */
  const change = to => (Object.assign(view, to), redraw());
  view.tasks = tasks;
  view.draw?.();
  const tails = ['10', '200', '2000', '20000'].map(n => [n, `Last ${count(Number(n), 'line')}${tasks ? ' of each task' : ''}`]);
  return [
    h('div.tools',
      search('Search logs', view.wanted, wanted => change({wanted})),
      tools,
      select('Lines', tails, view.tail, tail => change({tail})),
      checkbox('Follow', view.follow, follow => {
        change({follow});
        view.read();
      }),
      button('Reload', () => change({attempt: view.attempt + 1}))),
    h('div.stack', {key: [path, run, view.tail, view.attempt].join(), mount: (element, signal) => show(element, signal, [path].flat(), view)}),
  ];
}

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

      endings.set(path, isLost ? 'The connection was lost. The log continues when it is back.' : sentence(error));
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
  const failure = [...endings.values()].find(Boolean);
  if (failure) return failure;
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
  /** @param {Line} line */
  const source = line => (view.tasks && line.Task ? view.tasks.get(line.Task) ?? line.Task.slice(0, 12) : '');
  const wanted = view.wanted.toLowerCase();
  const found = wanted ? lines.filter(line => `${source(line)} ${line.Text}`.toLowerCase().includes(wanted)) : lines;
  const shown = found.toSorted((a, b) => Number(a.Stamp > b.Stamp) - Number(a.Stamp < b.Stamp)).slice(-maxShown);

  const box = element.firstElementChild;
  const atEnd = !box || box.scrollHeight - box.scrollTop - box.clientHeight < 40;
  patch(element,
    h('div.output.log', {tabindex: 0, role: 'log', 'aria-live': 'off', 'aria-label': 'Log'}, shown.map(line =>
      h('div', {key: line.key},
        h('time', {title: line.Stamp}, (line.clock ??= clock.format(Date.parse(line.Stamp)))), ' ',
        source(line) && h('b', {class: `hue${line.Task.charCodeAt(9) % 5}`}, source(line), ' '), marked(line.Text, wanted)))),
    h('p.muted', wanted && `${found.length} of `, count(lines.length, 'line'), found.length > maxShown && `; the last ${maxShown} are shown`, '. ', ending));
  if (atEnd) element.firstElementChild.scrollTop = element.firstElementChild.scrollHeight;
}
