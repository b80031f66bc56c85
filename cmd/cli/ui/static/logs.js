// Follows and searches the log of a container, a task or all tasks of some services.

import {byLine, connect} from './api.js';
import {batched, h, patch} from './dom.js';
import {count, plain, sentence} from './format.js';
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
 * @property {number} [received] counts the lines
 * @property {number} [until] the key of the last line that is shown while the log is not followed
 */

/** @typedef {{key: number, stamp?: string, time: number, task?: string, text: string, clock?: string}} Line */

const maxKept = 50_000; // lines that a search covers
const maxShown = 1000;
const maxLength = 4000; // characters of a line
const clock = new Intl.DateTimeFormat('en-GB', {timeStyle: 'medium'});

/**
 * Without a terminal, Docker puts eight bytes before each piece: its stream, and in the last four its length.
 * @param {(payload: Uint8Array, stream: number) => void} onPayload
 * @returns {(bytes: Uint8Array) => void}
 */
function byFrame(onPayload) {
  /** @type {number[]} */
  let header = [];
  let left = 0;
  return bytes => {
    for (let at = 0; at < bytes.length; ) {
      if (header.length < 8) {
        if (header.push(bytes[at++]) === 8) left = header.slice(4).reduce((n, byte) => n * 256 + byte);
        continue;
      }
      const payload = bytes.subarray(at, at + left);
      onPayload(payload, header[0]);
      at += payload.length;
      if ((left -= payload.length) === 0) header = [];
    }
  };
}

/**
 * Lines begin with their time, so a first byte below 4 is that of a frame.
 * @param {(line: string) => void} onLine
 * @returns {(bytes: Uint8Array) => void}
 */
function byLogLine(onLine) {
  const [out, err] = [byLine(onLine), byLine(onLine)];
  /** @type {(bytes: Uint8Array) => void} */
  let take;
  return bytes => (take ??= bytes[0] < 4 ? byFrame((payload, stream) => (stream === 1 ? out : err)(payload)) : out)(bytes);
}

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
      checkbox('Follow', view.follow, follow => change({follow, until: view.received})),
      button('Reload', () => change({attempt: view.attempt + 1}))),
    h('div.stack', {key: [path, run, view.tail, view.attempt].join(), mount: (element, signal) => follow(element, signal, path, view)}),
  ];
}

/**
 * @param {HTMLElement} element
 * @param {AbortSignal} signal
 * @param {string | string[]} path
 * @param {View} view
 */
async function follow(element, signal, path, view) {
  /** @type {Line[]} */
  const lines = [];
  /** @param {Line} line */
  const source = line => view.tasks?.get(line.task) ?? line.task?.slice(0, 12) ?? '';
  let ending = '';
  const draw = batched(() => {
    const wanted = view.wanted.toLowerCase();
    const seen = view.follow ? lines : lines.filter(line => line.key <= view.until);
    const found = wanted ? seen.filter(line => `${source(line)} ${line.text}`.toLowerCase().includes(wanted)) : seen;
    const box = element.firstElementChild;
    const atEnd = !box || box.scrollHeight - box.scrollTop - box.clientHeight < 40;
    patch(element,
      h('div.output.log', {tabindex: 0, role: 'log', 'aria-live': 'off', 'aria-label': 'Log'}, found.sort((a, b) => a.time - b.time).slice(-maxShown).map(line =>
        h('div', {key: line.key},
          h('time', {title: line.stamp}, (line.clock ??= clock.format(line.time))), ' ',
          line.task && h('b', {class: `hue${line.task.charCodeAt(9) % 5}`}, source(line), ' '), marked(line.text, wanted)))),
      h('p.muted', wanted && `${found.length} of `, count(seen.length, 'line'), found.length > maxShown && `; the last ${maxShown} are shown`, '. ', ending));
    if (atEnd) element.firstElementChild.scrollTop = element.firstElementChild.scrollHeight;
  });
  Object.assign(view, {draw, received: 0, until: Infinity});
  draw();
  const query = `stdout=1&stderr=1&timestamps=1&follow=1&details=${Boolean(view.tasks)}&tail=${view.tail}`;
  /** @param {string} text */
  const addLine = text => {
    const [prefix = '', stamp, task] = text.match(/^(\d{4}-\S+) (?:\S*com\.docker\.swarm\.task\.id=(\w+)\S* )?/) ?? [];
    lines.push({key: ++view.received, stamp, time: Date.parse(stamp) || Date.now(), task: view.tasks && task, text: plain(text.substr(prefix.length, maxLength))});
    if (lines.length > maxKept * 1.1) lines.splice(0, lines.length - maxKept);
    if (view.follow || view.until === Infinity) draw();
  };
  await Promise.all([path].flat().map(async one => {
    // The failure of one log is shown at once, while the others go on.
    const error = await connect(`${one}?${query}`, signal, byLogLine(addLine)).ended;
    ending ||= sentence(error);
    draw();
  }));
  ending ||= 'The log has ended.';
  draw();
}
