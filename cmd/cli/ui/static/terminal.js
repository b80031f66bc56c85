// A terminal in a container: xterm where the build has it, otherwise a line at a time.

import {connect, session, url} from './api.js';
import {h, loadStyle, patch} from './dom.js';
import {plain, sentence} from './format.js';
import {button, checkbox, empty, select} from './parts.js';
import {state} from './route.js';
import {redraw} from './store.js';

/**
 * @typedef {object} View what the terminal keeps between two draws
 * @property {number} attempt counts the clicks on Connect
 * @property {boolean} simple
 * @property {string} status
 * @property {string} [chosen] the container that is chosen in the form
 * @property {string} [target] the container of the open terminal
 * @property {string} [command]
 */

/**
 * @typedef {{Rows: number, Columns: number}} Size
 * @typedef {(message: Size | {Text: string}) => void} Send
 * @typedef {{term: string, size: () => Size, write: (bytes: Uint8Array) => void, focus: () => void}} Screen
 */

const maxText = 200_000; // characters that the simple form keeps

/**
 * targets are [container, name] of those that run. An open terminal stays when its container leaves them.
 * @param {string[][]} targets
 */
export function terminal(targets) {
  /** @type {View} */
  const view = state('terminal', {attempt: 0, simple: !session.Libraries, status: ''});
  if (!targets.length && !view.attempt) return empty('A terminal needs a running container.');
  /** @param {FormEvent} e */
  const onsubmit = e => {
    e.preventDefault();
    const [target] = targets.find(([id]) => id === view.chosen) ?? targets[0];
    Object.assign(view, {attempt: view.attempt + 1, target, command: e.target.elements.command.value});
    redraw();
  };
  return [
    h('form.tools', {onsubmit},
      targets.length > 1 && select('Task', targets, view.chosen, id => (view.chosen = id)),
      h('input', {name: 'command', 'aria-label': 'Command', value: 'sh', required: true, autocapitalize: 'off'}),
      h('button.primary', {disabled: !targets.length}, 'Connect'),
      session.Libraries && checkbox('Line by line', view.simple, simple => (view.simple = simple))),
    view.attempt ? h('div.stack', {key: `run ${view.attempt}`, mount: (element, signal) => run(element, signal, view)}) : empty('Connect runs the command in the container.'),
    h('p.muted', {role: 'status'}, view.status),
  ];
}

/**
 * @param {HTMLElement} element
 * @param {AbortSignal} signal
 * @param {View} view
 */
async function run(element, signal, view) {
  /** @param {string} status */
  const report = status => signal.aborted || ((view.status = status), redraw());
  /** @type {ReturnType<typeof connect> | undefined} */
  let connection;
  /** @type {Send} */
  const send = message => connection?.socket.readyState === WebSocket.OPEN && connection.socket.send(JSON.stringify(message));
  report('Connecting…');
  const openScreen = view.simple ? simpleScreen : fullScreen;
  let screen;
  try {
    screen = await openScreen(element, send, signal);
  } catch (error) {
    report(`Cannot load the terminal: ${error.message}`);
    return;
  }
  if (signal.aborted) return;
  connection = connect(url`/terminal/${view.target}?command=${view.command}&term=${screen.term}`, signal, screen.write);
  connection.socket.onopen = () => {
    send(screen.size());
    screen.focus();
    report(view.simple ? 'Connected.' : 'Connected. Shift+Tab leaves the terminal.');
  };
  report(sentence((await connection.ended) || 'the command has ended.'));
}

/**
 * xterm makes style elements while it opens, and has no option for their nonce.
 * @param {() => void} work
 */
function withStyleNonce(work) {
  const {nonce} = document.getElementById('style');
  document.createElement = (/** @type {string} */ tag) => Object.assign(Document.prototype.createElement.call(document, tag), tag === 'style' && {nonce});
  try {
    work();
  } finally {
    delete document.createElement;
  }
}

/**
 * @param {HTMLElement} element
 * @param {Send} send
 * @param {AbortSignal} signal
 * @returns {Promise<Screen>}
 */
async function fullScreen(element, send, signal) {
  const [{Terminal}, {FitAddon}] = await Promise.all([import('./lib/xterm.mjs'), import('./lib/addon-fit.mjs'), loadStyle('/static/lib/xterm.css')]);
  signal.throwIfAborted();
  patch(element, h('div.output.screen', h('div')));
  const {fontFamily, backgroundColor: background, color: foreground} = getComputedStyle(element.firstElementChild);
  // Links that a container prints open nothing.
  const xterm = new Terminal({fontFamily, fontSize: 13, theme: {background, foreground}, screenReaderMode: true, minimumContrastRatio: 4.5, linkHandler: {activate() {}}});
  const fit = new FitAddon();
  const size = () => ({Rows: xterm.rows, Columns: xterm.cols});
  xterm.loadAddon(fit);
  withStyleNonce(() => xterm.open(/** @type {HTMLElement} */ (element.firstChild.firstChild)));
  fit.fit();
  xterm.attachCustomKeyEventHandler(e => {
    if (e.key === 'Tab' && !e.shiftKey) e.preventDefault(); // completion; for screen readers xterm would let the focus go
    return !(e.key === 'Tab' && e.shiftKey);
  });
  xterm.onData(Text => send({Text}));
  xterm.onResize(() => send(size()));
  const observer = new ResizeObserver(() => fit.fit());
  observer.observe(element);
  signal.addEventListener('abort', () => (observer.disconnect(), xterm.dispose()));
  return {term: 'xterm-256color', size, write: bytes => xterm.write(bytes), focus: () => xterm.focus()};
}

/**
 * @param {HTMLElement} element
 * @param {Send} send
 * @returns {Promise<Screen>}
 */
async function simpleScreen(element, send) {
  /** @param {FormEvent} e */
  const onsubmit = e => {
    e.preventDefault();
    send({Text: `${input.value}\r`});
    input.value = '';
  };
  patch(element,
    h('pre.output.screen', {tabindex: 0, role: 'log', 'aria-label': 'Terminal output'}),
    h('form.tools', {onsubmit},
      h('input.wide', {'aria-label': 'Terminal input', autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false'}),
      h('button', 'Send'), button('Ctrl-C', () => send({Text: '\x03'})), button('Ctrl-D', () => send({Text: '\x04'}))));
  const [box, input, decoder] = [element.firstElementChild, element.querySelector('input'), new TextDecoder()];
  let length = 0;
  /** @param {Uint8Array} bytes */
  function write(bytes) {
    const text = plain(decoder.decode(bytes, {stream: true}));
    box.append(text);
    length += text.length;
    while (length > maxText) {
      length -= box.firstChild.nodeValue.length;
      box.firstChild.remove();
    }
    box.scrollTop = box.scrollHeight;
  }
  return {term: 'dumb', size: () => ({Rows: 40, Columns: Math.floor(box.clientWidth / 8.5)}), write, focus: () => input.focus()};
}
